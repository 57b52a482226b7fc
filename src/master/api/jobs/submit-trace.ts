// Passes the client's trace context to the job and all its attempts. If tracing is enabled in this process,
// the submit becomes a child span of the client's, and the job carries that span's context.

import type { Span } from "@opentelemetry/api";
import { parentOf, remoteContext, startSpan, tracing } from "../../../lib/tracing.ts";
import type { JobSpec } from "../../../protocol/model.ts";
import { formatTraceparent, parseTraceparent } from "../../../protocol/headers/traceparent.ts";

/** The raw `traceparent` header. */
export type TraceHeader = string | readonly string[] | undefined;

export interface TracedSpec {
  readonly spec: JobSpec;
  readonly span: Span | undefined;
}

/** Returns the spec with this request's trace context, if any. An earlier context is always removed. */
export function traceSubmit(header: TraceHeader, plain: JobSpec, job: string): TracedSpec {
  const api = tracing();
  if (header === undefined && !api && plain.traceparent === undefined) {
    return { spec: plain, span: undefined };
  }
  const { traceparent: _, ...spec } = plain;
  const sent = parseTraceparent(typeof header === "string" ? header : undefined);
  if (!api) return { spec: withParent(spec, sent), span: undefined };
  const attributes = {
    "skein.job.id": job,
    "skein.task.name": spec.task,
    "skein.queue": spec.queue,
  };
  const options = { kind: api.SpanKind.SERVER, attributes };
  const span = startSpan(api, "skein.submit", options, remoteContext(api, sent));
  return { spec: withParent(spec, parentOf(api, span) ?? sent), span };
}

function withParent(spec: JobSpec, parent: ReturnType<typeof parseTraceparent>): JobSpec {
  return parent ? { ...spec, traceparent: formatTraceparent(parent) } : spec;
}
