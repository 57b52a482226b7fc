// Creates an attempt's tracing span inside the slot.
//
// If tracing is enabled in this process (by lib/tracing.ts or the user's module), the attempt gets a span that is
// active while the task runs. It continues the trace of the job's submit, or begins one if there was none, as for a
// scheduled job. Without tracing, the task gets the submit's context.

import { silentLog } from "../../../lib/log.ts";
import { startExport, type TraceExporter } from "../../../lib/tracing.ts";
import { remoteContext, startSpan, parentOf, tracing } from "../../../lib/tracing.ts";
import { endReason, type TaskError } from "../../../protocol/model.ts";
import { formatTraceparent, parseTraceparent } from "../../../protocol/headers/traceparent.ts";
import type { SlotJob } from "../common/wire.ts";

export interface AttemptTrace {
  /** The context for the task's code to propagate. */
  readonly traceparent: string;
  /** Runs `code` with the attempt's span active. */
  run<T>(code: () => T): T;
  /** `value` is the JSON of the result or the error. */
  end(reason: number, value?: string): void;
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
  const api = tracing();
  if (!api) return withoutSpan(traceparent);
  const parent = remoteContext(api, parseTraceparent(traceparent));
  const attributes = {
    "skein.job.id": job.job,
    "skein.task.name": job.name,
    "skein.task.id": task,
    "skein.attempt": attempt,
    "skein.worker.id": job.worker,
    "messaging.system": "skein",
    "messaging.operation.name": "process",
    "messaging.operation.type": "process",
    "messaging.destination.name": job.queue,
    "messaging.message.id": job.job,
    "messaging.client.id": job.worker,
  };
  const options = { kind: api.SpanKind.CONSUMER, attributes };
  const span = startSpan(api, "skein.attempt", options, parent);
  const own = parentOf(api, span);
  if (!own) return withoutSpan(traceparent);
  const active = api.trace.setSpan(parent, span);
  return {
    traceparent: formatTraceparent(own),
    run: (code) => api.context.with(active, code),
    end(code, value) {
      const { name, state, text } = endReason(code);
      if (name === "parked") span.addEvent("parked");
      else if (state !== "succeeded" && name !== "suspended") {
        span.setAttribute("error.type", name);
        span.setStatus({ code: api.SpanStatusCode.ERROR, message: text });
        if (value && span.isRecording()) span.recordException(exceptionOf(value));
      }
      span.end();
    },
  };
}

function withoutSpan(traceparent: string | undefined): AttemptTrace | undefined {
  return traceparent === undefined ? undefined : { traceparent, run: (code) => code(), end() {} };
}

/** The SDK would prefer an error's `code` to its name as the type. */
function exceptionOf(json: string) {
  // This slot wrote the text.
  const { name, message, stack } = JSON.parse(json) as TaskError;
  return { name, message, ...(stack !== undefined && { stack }) };
}
