// Emits the events of one incarnation's attempts. `succeeded` and `failed` wait for the thread's verdict, because a
// failed upload or an overdue step overrides what the function has returned.

import type { LogFields, LogLevel } from "../../lib/log.ts";
import { isInstance } from "../../lib/untrusted.ts";
import { TransientMap } from "../../lib/transient-map.ts";
import { errorOf } from "../../protocol/errors.ts";
import { endReason, endReasons, type TaskError } from "../../protocol/model.ts";
import { isLastAttempt, type RunnerAttempt } from "../slots/child/slot-attempt.ts";
import { errorJson } from "../outcomes/task-errors.ts";
import type { FunctionEnd } from "../steps/step-port.ts";
import type { Listeners } from "./listeners.ts";
import type { RunnerWatcher } from "./hosted-runner.ts";
import type { FinalOutcome } from "./thread-wire.ts";
import type { JobEvent } from "./types.ts";
import { asInput } from "../../values/codec.ts";
import { decodeValue } from "../../values/decode.ts";

interface Ended {
  readonly event: JobEvent;
  readonly end: FunctionEnd | undefined;
  readonly isLastAttempt: boolean;
  readonly abort: RunnerAttempt["abort"];
}

const { error, finalError, retryLater } = endReasons;
/** With these reasons, the failure is what the function has thrown. */
const thrownCodes = [error.code, finalError.code, retryLater.code];
/** With these, the job continues in another attempt, and nothing has failed. */
const silentCodes = (
  ["suspended", "parked", "drained", "givenBack", "superseded", "startsOver"] as const
).map((name) => endReasons[name].code);

export class AttemptEvents implements RunnerWatcher {
  readonly #listeners: Listeners;
  readonly #askForVerdicts: () => void;
  readonly #running = new TransientMap<
    RunnerAttempt,
    { readonly input: unknown; end?: FunctionEnd }
  >();
  /** The attempts that wait for the verdict, by `keyOf`. */
  readonly #ended = new TransientMap<string, Ended>();

  /** The thread does not report successes until `askForVerdicts` is called. */
  constructor(listeners: Listeners, askForVerdicts: () => void) {
    this.#askForVerdicts = askForVerdicts;
    this.#listeners = listeners;
  }

  started(attempt: RunnerAttempt, input: unknown): void {
    this.#running.set(attempt, { input });
    if (this.#listeners.has("started")) this.#listeners.emit("started", this.#eventOf(attempt));
  }

  progress(attempt: RunnerAttempt, percent: number, message: string | undefined): void {
    if (this.#listeners.has("progress") && this.#running.has(attempt))
      this.#listeners.emit("progress", { ...this.#eventOf(attempt), percent, message });
  }

  logged(
    attempt: RunnerAttempt | undefined,
    level: LogLevel,
    message: string,
    fields?: LogFields,
  ): void {
    if (!this.#listeners.has("log")) return;
    this.#listeners.emit("log", { ...(attempt && this.#eventOf(attempt)), level, message, fields });
  }

  problem({ job }: RunnerAttempt, text: string): void {
    this.#listeners.report("warning", `Job ${job.job} of the task ${job.name}: ${text}`);
  }

  settled(attempt: RunnerAttempt, end: FunctionEnd): void {
    const running = this.#running.get(attempt);
    if (running) running.end = end;
  }

  ended(attempt: RunnerAttempt): void {
    if (this.#listeners.has("succeeded") || this.#listeners.has("failed")) {
      this.#askForVerdicts();
      this.#ended.set(keyOf(attempt.job.job, attempt.task, attempt.attempt), {
        event: this.#eventOf(attempt),
        end: this.#running.get(attempt)?.end,
        isLastAttempt: isLastAttempt(attempt) && !attempt.steps?.needsRetry,
        abort: attempt.abort,
      });
    }
    this.#running.delete(attempt);
  }

  decided(outcomes: readonly FinalOutcome[]): void {
    for (const [job, task, attempt, code, json = "{}"] of this.#ended.size > 0 ? outcomes : []) {
      const key = keyOf(job, task, attempt);
      const ended = this.#ended.get(key);
      this.#ended.delete(key);
      if (!ended || silentCodes.includes(code)) continue;
      const { event, end, abort } = ended;
      if (code !== endReasons.succeeded.code) this.#failed(ended, code, json);
      else if (abort && isCancellation(abort.code))
        this.#failed(ended, abort.code, errorJson({ name: "Cancelled", message: abort.reason }));
      else
        this.#listeners.emit("succeeded", {
          ...event,
          result: end && "value" in end ? end.value : undefined,
        });
    }
  }

  #failed({ event, end, isLastAttempt: isLastTry }: Ended, code: number, json: string): void {
    const { name, retry, charged } = endReason(code);
    const thrown = end && "error" in end && thrownCodes.includes(code) ? end.error : undefined;
    // The worker wrote this text.
    const failure = isInstance(thrown, Error) ? thrown : errorOf(JSON.parse(json) as TaskError);
    const isLast = !retry || (charged && isLastTry);
    this.#listeners.emit("failed", { ...event, error: failure, reason: name, isLast });
  }

  #eventOf(attempt: RunnerAttempt): JobEvent {
    const { job, name, callerId, queue = "" } = attempt.job;
    const { input } = this.#running.get(attempt) ?? { input: unvalidatedInput(attempt.input) };
    return { id: callerId || job, jobId: job, task: name, queue, attempt: attempt.attempt, input };
  }
}

/** The leader has already ended such a task, and drops whatever its function returns. */
function isCancellation(code: number): boolean {
  return !endReason(code).retry && !silentCodes.includes(code);
}

function keyOf(job: string, task: number, attempt: number): string {
  return `${job}/${task}/${attempt}`;
}

/** The input of an attempt whose function was not called, perhaps because of that input. */
function unvalidatedInput(json: string): unknown {
  try {
    return decodeValue(json, undefined, asInput);
  } catch {
    return json;
  }
}
