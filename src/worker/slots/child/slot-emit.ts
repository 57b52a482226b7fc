// Sends the values of `ctx.emit` to the worker. They go into the attempt's log, and count toward its limit.

import { performance } from "node:perf_hooks";
import { emittedJson } from "../../../protocol/data/stream-items.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import { emittedHeadBytes, unsplitJsonBytesMax } from "../../../protocol/log-record.ts";
import { notYet } from "../steps/step-texts.ts";
import { type AttemptHost, type RunnerAttempt, warn } from "./slot-attempt.ts";
import { aliveMs, nothing } from "./slot-print.ts";

const lateText = "ctx.emit was called after its attempt had ended, so the value was dropped.";

/** Creates `ctx.emit`, which throws SkeinError `bad_input`, `too_large` or `not_yet`. */
export function createEmit(host: AttemptHost, attempt: RunnerAttempt): (value: unknown) => void {
  const { seq } = attempt;
  let sentBytes = 0;
  let aliveAt = 0;
  let hasWarned = false;
  return (value) => {
    // Values count as output, so an older master would report them as output that it has lost.
    if (attempt.job.stepsVersion !== 2) throw notYet("ctx.emit");
    const json = emittedJson(value);
    if (!attempt.job.splitsValues) checkUnsplit(json);
    const now = performance.now();
    if (!host.isRunning(attempt)) {
      if (!hasWarned) warn(host, attempt, lateText);
      hasWarned = true;
    } else if (sentBytes <= limits.logBytesMax) {
      // One value goes over the limit, so that the worker records the gap.
      const content = Buffer.from(`${attempt.steps?.currentStep?.name ?? ""}\n${json}`);
      sentBytes += emittedHeadBytes + content.length;
      host.outbox.emit(seq, content, now);
    } else if (now - aliveAt >= aliveMs) {
      // As with output, a dropped value still resets the idle timeout.
      aliveAt = now;
      host.outbox.emit(seq, nothing, now);
    }
  };
}

function checkUnsplit(json: string): void {
  if (Buffer.byteLength(json) <= unsplitJsonBytesMax) return;
  const message = "A value of ctx.emit above 64 KiB requires version 0.9.0 on masters and workers.";
  const hint =
    "Upgrade all masters, raise the feature level if it is held, and restart this worker. Until then, emit smaller values.";
  throw Object.assign(new SkeinError("too_large", message, { hint }), { final: true });
}
