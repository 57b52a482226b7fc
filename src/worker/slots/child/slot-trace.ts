// Creates an attempt's tracing span inside the slot. A job without a traceparent has no span and no overhead.
//
// The job carries the trace context of its submit. If tracing is enabled in this process (by lib/tracing.ts
// or the user's module), the attempt becomes a child span that is active while the task runs. Otherwise the
// task gets the submit's context.

import { silentLog } from "../../../lib/log.ts";
import { startExport, type TraceExporter } from "../../../lib/tracing.ts";
import { remoteContext, startSpan, parentOf, tracing } from "../../../lib/tracing.ts";
import { endReason } from "../../../protocol/model.ts";
import { formatTraceparent, parseTraceparent } from "../../../protocol/headers/traceparent.ts";
import type { SlotJob } from "../common/wire.ts";

export interface AttemptTrace {
  /** The context for the task's code to propagate. */
  readonly traceparent: string;
  /** Runs `code` with the attempt's span active. */
  run<T>(code: () => T): T;
  end(reason: number): void;
}

let exporter: TraceExporter | undefined;

/**
 * Registers Skein's provider, if the environment asks for one. A process can have only one provider, so in an app this
 * is called only after the first `setup`, when the app has had the chance to register its own.
 */
export function exportTraces(): void {
  // The worker has already logged any tracing problem.
  exporter ??= startExport("skein-slot", silentLog);
}

export async function flushTraces(): Promise<void> {
  await exporter?.flush();
}

export function traceAttempt(
  job: SlotJob,
  { task, attempt }: { readonly task: number; readonly attempt: number },
): AttemptTrace | undefined {
  const { traceparent } = job;
  if (traceparent === undefined) return undefined;
  const api = tracing();
  if (!api) return { traceparent, run: (code) => code(), end() {} };
  const parent = remoteContext(api, parseTraceparent(traceparent));
  const attributes = {
    "skein.job.id": job.job,
    "skein.task.name": job.name,
    "skein.task.id": task,
    "skein.attempt": attempt,
    "skein.worker.id": job.worker,
  };
  const options = { kind: api.SpanKind.CONSUMER, attributes };
  const span = startSpan(api, "skein.attempt", options, parent);
  const own = parentOf(api, span);
  const active = api.trace.setSpan(parent, span);
  return {
    traceparent: own ? formatTraceparent(own) : traceparent,
    run: (code) => api.context.with(active, code),
    end(code) {
      const { name, state, text } = endReason(code);
      if (state !== "succeeded" && name !== "suspended") {
        span.setAttribute("error.type", name);
        span.setStatus({ code: api.SpanStatusCode.ERROR, message: text });
      }
      span.end();
    },
  };
}
