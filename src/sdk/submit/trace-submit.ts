// Traces submits. If the program uses tracing, a submit is a child of the active span, and its context is
// sent with the job. Otherwise the context in TRACEPARENT is sent, if Skein or a CI system has set one.

import { parentOf, startSpan, tracing } from "../../lib/tracing.ts";
import { formatTraceparent, parseTraceparent } from "../../protocol/headers/traceparent.ts";

/** Runs `submit` with the `traceparent` that it should send. */
export function traced<T>(
  task: string,
  queue: string | undefined,
  submit: (traceparent: string | undefined) => Promise<T>,
): Promise<T> {
  const api = tracing();
  if (!api) return submit(inherited());
  const attributes = { "skein.task.name": task, "skein.queue": queue ?? "default" };
  const active = api.context.active();
  const options = { kind: api.SpanKind.PRODUCER, attributes };
  const span = startSpan(api, "skein.submit", options, active);
  const own = parentOf(api, span);
  const sent = own ? formatTraceparent(own) : inherited();
  const done = api.context.with(api.trace.setSpan(active, span), () => submit(sent));
  return done
    .catch((error: unknown) => {
      span.recordException(error as Error);
      span.setStatus({ code: api.SpanStatusCode.ERROR });
      throw error;
    })
    .finally(() => span.end());
}

export function inherited(): string | undefined {
  const parent = parseTraceparent(process.env["TRACEPARENT"]);
  return parent && formatTraceparent(parent);
}
