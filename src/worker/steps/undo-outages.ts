// Lets an undo outlast an outage (Q36). Its steps get their usual tries, so a `catch` sees their errors as in any task.
// But if such an error ends the function, a note voids it, and the next attempt gives the step one more try.
//
// The records decide everything, so a crash, a deploy or a failover changes nothing. An error that the function has
// continued past stays, because whatever followed may have compensated for it.

import { limits } from "../../protocol/limits.ts";
import type { StepRetry } from "../../protocol/model.ts";
import { unlimitedAttempts } from "../../protocol/model/unlimited-attempts.ts";
import { isFinalError } from "../outcomes/task-errors.ts";
import { isWithinOnce, type Call } from "./step-call.ts";
import { transientAtIn, type StepErrors } from "./step-errors.ts";
import type { StepLog } from "./step-log.ts";
import type { StepHost } from "./step-port.ts";
import type { StepRecorder } from "./step-recorder.ts";

interface UndoOutagesOptions {
  readonly host: StepHost;
  readonly log: StepLog;
  readonly errors: StepErrors;
  readonly recorder: StepRecorder;
}

const backoffMinMs = 1_000;

/**
 * A number of attempts in `undoRetry` is an explicit limit by the task's author, so such an undo does not outlast
 * outages.
 */
export function outlastsOutages(
  undoRetry: { readonly attempts?: number | undefined } = {},
): boolean {
  return (undoRetry.attempts ?? unlimitedAttempts) === unlimitedAttempts;
}

export class UndoOutages {
  readonly #o: UndoOutagesOptions;
  /** Set once the attempt's error has been voided. */
  retry: StepRetry | undefined;

  constructor(options: UndoOutagesOptions) {
    this.#o = options;
  }

  /** The time to record with the error of a step's last try, if another try may succeed and is safe. */
  stampOf(call: Call, error: unknown): number | undefined {
    const { host, errors } = this.#o;
    if (!host.outageClock || call.request.type !== "step" || isWithinOnce(call)) return undefined;
    const finalErrors = [...host.finalErrors, ...(call.policy?.retry?.finalErrors ?? [])];
    if (isFinalError(error, finalErrors)) return undefined;
    const nested = errors.callBehind(error);
    const isTransient = nested === undefined || this.#failingSince(nested) !== undefined;
    return isTransient ? host.outageClock() : undefined;
  }

  /** Call this when the function has ended with an error. Returns whether the undo continues from the step behind it. */
  async resume(error: unknown): Promise<boolean> {
    const { host, log, errors, recorder } = this.#o;
    if (!host.outageClock) return false;
    const [now, step] = [host.outageClock(), errors.callBehind(error) ?? ""];
    const since = this.#failingSince(step);
    if (since === undefined) return false;
    if (isFinalError(error, host.finalErrors)) return false;
    // Each further try adds an error for every failing step, and every attempt reads them all.
    const errorBytes = log.records.reduce(
      (sum, { type, value }) => sum + (type === "exhausted" ? value.length : 0),
      0,
    );
    if (errorBytes > limits.stepBytesMax / 2) return false;
    const isDue = (name: string) =>
      now - (this.#failingSince(name) ?? -Infinity) < limits.undoOutageMs;
    if (!isDue(step)) return false;
    try {
      // Parallel steps fail together. One at a time, each would need a backoff of its own.
      await recorder.resume([...log.firstExhausted.keys()].filter(isDue));
    } catch {
      // The undo has been cancelled or has lost its attempt. The step's error matters more.
      return false;
    }
    const ms = Math.min(Math.max(now - since, backoffMinMs), limits.undoOutageBackoffMs);
    const backoff = { backoffMs: ms, backoffMaxMs: ms };
    this.retry = {
      step,
      tries: log.triesOf(step),
      backoff,
      untilWall: since + limits.undoOutageMs,
    };
    return true;
  }

  /** When the step first used up its tries. Undefined unless it has an error that may be voided. */
  #failingSince(step: string): number | undefined {
    const { log } = this.#o;
    const last = log.finished(step);
    if (last?.type !== "exhausted" || (log.find("error", step) ?? log.find("stopped", step)))
      return undefined;
    const stamp = transientAtIn(last.value);
    if (stamp === undefined) return undefined;
    return transientAtIn(log.firstExhausted.get(step)?.value ?? "") ?? stamp;
  }
}
