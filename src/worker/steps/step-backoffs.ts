// Tracks the steps of an attempt that are between two tries, and says when each may be tried again (Q23).
//
// A step's function runs at most once per attempt, because its closure may hold what a try has consumed. So a step that
// fails needs a new attempt. If the function has nothing else to wait for, the error ends the attempt immediately, and the
// backoff is the task's. Otherwise the backoff is recorded as a wait of the step, whose call stays pending:
//
// - In the attempt of the try, the call is `failed`. Its error ends the attempt once the function is idle, or the backoff is over.
// - In a later attempt, which another wait may have begun early, the call is in `backoff` until that is over.

import { fieldOf } from "../../lib/untrusted.ts";
import { isRetryAfter } from "../../options/retry-after.ts";
import type { StepRetry } from "../../protocol/model.ts";
import type { BackoffAsk } from "../../protocol/model/steps.ts";
import type { CallTable } from "./call-table.ts";
import { stepsAround, type Call } from "./step-call.ts";
import type { PendingRetry, StepLog } from "./step-log.ts";
import { ownDelayOf } from "./step-options.ts";
import type { StepHost } from "./step-port.ts";

/**
 * No log has this length, so the leader concludes that the attempt has missed the end of a wait, and resumes the task
 * immediately.
 */
const retryImmediately = -1;

export class StepBackoffs {
  readonly #host: StepHost;
  readonly #log: StepLog;
  readonly #calls: CallTable;
  #areWaits: boolean | undefined;
  #hasOwnRetry = false;
  #retry: StepRetry | undefined;
  #taskTries = 0;
  #seen = retryImmediately;
  /** The position of the last sleep or event that has reached the function. */
  #lastWait = 0;

  constructor(host: StepHost, log: StepLog, calls: CallTable) {
    this.#host = host;
    this.#log = log;
    this.#calls = calls;
  }

  // ── a try has failed ───────────────────────────────────────────────────────────────────

  /** Whether backoffs are recorded. The attempt's first failure decides for all, since the leader gets only one verdict. */
  areWaits(failed: Call): boolean {
    return (this.#areWaits ??= this.#needsWaits(failed));
  }

  #needsWaits(failed: Call): boolean {
    // The members of a gang are retried together.
    if (this.#host.attemptsMax === undefined) return false;
    const calls = [failed, ...stepsAround(failed), ...this.#calls.outermost];
    this.#hasOwnRetry = calls.some((call) => optionOf(call, "retry") !== undefined);
    const isWaiting = ({ request: { type }, state }: Call) =>
      state === "backoff" || (type !== "step" && type !== "child");
    return this.#hasOwnRetry || calls.some(isWaiting) || this.#log.hasOpenWait;
  }

  /** The wait for the next try. It belongs to the outermost step, through which a replay reaches a nested one. */
  askFor(call: Call, error: unknown, tries: number): BackoffAsk {
    const { name } = stepsAround(call).at(-1) ?? call;
    if (isRetryAfter(error)) return { type: "backoff", name, ms: error.afterMs };
    return { type: "backoff", name, tries, backoff: call.policy?.retry?.backoff };
  }

  /** Without recorded backoffs, the next attempt retries all failed steps, so it waits for the longest. */
  noteFailure({ name, policy }: Call, tries: number): void {
    const backoff = policy?.retry?.backoff ?? {};
    if (Object.keys(backoff).length === 0) this.#taskTries = Math.max(this.#taskTries, tries);
    if (!this.#areWaits && !policy) return;
    const retry = { step: name, tries, backoff };
    const known = this.#retry;
    if (!known || known.tries === 0 || ownDelayOf(retry) > ownDelayOf(known)) this.#retry = retry;
  }

  noteDeferral({ name }: Call): void {
    if (this.#areWaits) this.#retry ??= { step: name, tries: 0, backoff: {}, isDeferral: true };
  }

  /** The next attempt only delivers the step's recorded error, so it need not wait. */
  noteUndelivered({ name }: Call): void {
    this.#retry ??= { step: name, tries: 0, backoff: { backoffMs: 0, backoffMaxMs: 0 } };
    this.#seen = retryImmediately;
  }

  // ── the attempt fails ──────────────────────────────────────────────────────────────────

  /** Call this before the open calls are rejected. `cause` is the step whose error fails the attempt immediately. */
  noteAttemptFailure(cause: Call | undefined): void {
    if (!this.#areWaits) return;
    const own = cause && (stepsAround(cause).at(-1) ?? cause);
    const isIdle = this.#calls.outermost.every((call) => call === own || this.#onlyWaits(call));
    if (isIdle) this.#seen = this.#log.count;
  }

  #onlyWaits({ request: { type }, name, state }: Call): boolean {
    if (state === "limited") return true;
    if (type === "step") return this.#log.pendingRetry(name)?.isInBackoff === true;
    return state === "open" && this.#log.positionOf(type, name) === undefined;
  }

  /**
   * Call this if the function makes a call after it has reacted to the failure, as a branch that was busy with a read
   * does. Returns whether that branch should continue in a new attempt.
   */
  noteLateCall(): boolean {
    if (this.#hasOwnRetry) this.#seen = retryImmediately;
    return this.#hasOwnRetry;
  }

  /** What the leader must know about a failed attempt, if its steps override the task's policy. */
  get retry(): StepRetry | undefined {
    const waits = this.#areWaits && { seen: this.#seen };
    return this.#retry && { ...this.#retry, taskTries: this.#taskTries, ...waits };
  }

  // ── the next try ───────────────────────────────────────────────────────────────────────

  /** Whether a step that has failed in an earlier attempt cannot simply begin. */
  mustWait(call: Call): boolean {
    const retry = this.#retryOf(call);
    return retry !== undefined && (retry.isInBackoff || this.#log.lastWaitEnd > retry.after);
  }

  /**
   * Whether the beginning of this try must be recorded. Otherwise a replay could let a wait drop a try that was
   * interrupted.
   */
  mustRecordBeginning(call: Call): boolean {
    const retry = this.#retryOf(call);
    // A step with `once` records its start anyway.
    if (!retry || optionOf(call, "once")) return false;
    return this.#log.hasOpenWait || this.#log.lastWaitEnd > retry.after;
  }

  #retryOf({ request, parent, name }: Call): PendingRetry | undefined {
    const mayWait = request.type === "step" && !parent;
    return mayWait ? this.#log.pendingRetry(name) : undefined;
  }

  isDue({ name }: Call): boolean {
    return !this.#log.pendingRetry(name)?.isInBackoff;
  }

  /** Call this when a sleep or an event reaches the function. */
  noteWait(position: number, pending: readonly Call[]): void {
    this.#lastWait = position;
    for (const call of pending) if (!this.isDue(call)) call.timelyWait = position;
  }

  /** Whether a sleep or an event has reached the function since the step's last try. */
  isOvertaken({ name }: Call): boolean {
    return this.#lastWait > (this.#log.pendingRetry(name)?.after ?? Infinity);
  }

  /**
   * Whether a due try must let the function react to a wait first. If an attempt begins late, both a deadline and a backoff
   * may be over. The deadline then wins its race whatever the try does, so the try could only cause an effect that nobody sees.
   */
  mustYield({ name, timelyWait = 0 }: Call): boolean {
    const { lastWaitEnd, records } = this.#log;
    const retry = this.#log.pendingRetry(name);
    if (!retry || lastWaitEnd <= Math.max(retry.after, timelyWait)) return false;
    const earlier = records.slice(lastWaitEnd, this.#log.inherited);
    return retry.wasDropped || !earlier.some(({ call }) => (call?.after ?? 0) >= lastWaitEnd);
  }
}

/** A step has a `policy` only once it has begun. */
function optionOf({ request }: Call, option: "once" | "retry"): unknown {
  return request.type === "step" ? fieldOf(request.options, option) : undefined;
}
