// Advances the steps that wait for a try, and the calls of `ctx.stopWaiting` that end them. Such a step is between two
// tries (step-backoffs.ts), is waiting for its limits, or has had its start withheld by the leader because of lost
// commits (X31). Its call stays pending like a wait, so other branches continue, and the attempt suspends when nothing
// else is left.

import { isRetryAfter } from "../../options/retry-after.ts";
import { isRelease } from "../../protocol/model/steps.ts";
import { isFinalError } from "../outcomes/task-errors.ts";
import type { AttemptStatus } from "./attempt-status.ts";
import type { CallTable } from "./call-table.ts";
import { ambiguousStop, undecidedStep } from "./refusals.ts";
import type { Replay } from "./replay.ts";
import type { StepBackoffs } from "./step-backoffs.ts";
import { stepsAround, type Call, type CallState } from "./step-call.ts";
import type { StepErrors } from "./step-errors.ts";
import { handedOver, suspended } from "./step-halts.ts";
import type { StepLog } from "./step-log.ts";
import { nodeTimers, type FunctionEnd, type StepHost } from "./step-port.ts";
import type { StepRecorder } from "./step-recorder.ts";
import { cannotStopChild, droppedByLostCommits, droppedTries } from "./step-texts.ts";
import type { Turns } from "./turns.ts";

interface PendingTriesOptions {
  readonly host: StepHost;
  readonly log: StepLog;
  readonly calls: CallTable;
  readonly status: AttemptStatus;
  readonly turns: Turns;
  readonly errors: StepErrors;
  readonly backoffs: StepBackoffs;
  readonly recorder: StepRecorder;
}

interface Actions {
  readonly begin: (call: Call) => void;
  readonly suspend: () => void;
  readonly poll: () => void;
}

export class PendingTries {
  readonly #o: PendingTriesOptions;
  readonly #actions: Actions;
  #cancelYield: (() => void) | undefined;
  /** The number of settled calls, as of the last sleep or event that reached the function. */
  #settledAtWait = 0;
  /** Most attempts neither delay nor stop a step, and need not scan their calls. */
  #isUsed = false;
  /** The outermost steps with options. */
  readonly #stoppable = new Set<string>();
  /**
   * The plain steps and invokes that were concurrent with no other call. This is tracked only for old code, in which a
   * `stopWaiting` with such a name refers to an event.
   */
  readonly #lone = new Set<string>();

  constructor(options: PendingTriesOptions, actions: Actions) {
    this.#actions = actions;
    this.#o = options;
  }

  add(call: Call, state: "backoff" | "failed" | "withheld" | "limited" | "stopping"): void {
    this.#isUsed = true;
    this.#o.calls.move(call, state);
    if (state === "backoff" || state === "failed") call.hasRecord = true;
  }

  #callsIn(...states: CallState[]): Call[] {
    return this.#isUsed ? this.#o.calls.inState(...states) : [];
  }

  get #steps(): Call[] {
    return this.#callsIn("failed", "backoff");
  }

  /** Whether a call waits for a record from the leader. */
  get isWaiting(): boolean {
    return this.#callsIn("failed", "backoff", "withheld", "limited").length > 0;
  }

  noteCall({ name, request, parent }: Call, others: readonly Call[]): void {
    if (request.type === "step" && request.options && !parent) this.#stoppable.add(name);
    if (!this.#o.host.allowsForeignAwaits) return;
    for (const other of others) this.#lone.delete(other.name);
    const isPlain = request.type === "step" ? !request.options : request.type === "child";
    if (isPlain && !parent && others.length === 0) this.#lone.add(name);
  }

  /** Call this when a sleep or an event reaches the function. */
  noteWait(position: number): void {
    this.#settledAtWait = this.#o.calls.settled;
    this.#o.backoffs.noteWait(position, this.#steps);
  }

  /** Returns true if the turn is over, because the attempt fails or halts for a pending step. */
  beginTurn(): boolean {
    const { end } = this.#o.status;
    if (!this.#isUsed) return false;
    this.#recordStops();
    return (
      (end !== undefined && this.#endForRetry(end)) ||
      this.#suspendForLoss() ||
      this.#awaitLimits(end)
    );
  }

  /**
   * Without its limits, a limited step would already have begun. So it still runs if the function returns without
   * awaiting it.
   */
  #awaitLimits(end: FunctionEnd | undefined): boolean {
    const { log, calls, turns } = this.#o;
    const limited = this.#callsIn("limited");
    if (limited.length === 0) return false;
    // A task that fails must not delay its retry or its undo, so it makes no more calls.
    if (end && "error" in end) {
      for (const call of limited) calls.move(call, "open");
      return false;
    }
    for (const call of limited)
      if (log.lastOfLimits(call.name)?.type !== "limit") this.#actions.begin(call);
    if (!end) return false;
    if (turns.busy > 0) this.#actions.poll();
    else this.#actions.suspend();
    return turns.busy === 0;
  }

  #endForRetry(end: FunctionEnd): boolean {
    const { log, turns, status, backoffs } = this.#o;
    // Such a step is ambiguous: if it lost a race, it must not act after its deadline, but if it is merely unawaited,
    // it must get its tries.
    const undecided = this.#steps.find((step) => backoffs.isOvertaken(step));
    if (undecided && !this.#dropsLosers(end)) {
      status.refuse(undecidedStep(undecided.name));
      return true;
    }
    this.#afterEnd(end);
    if (turns.busy > 0) return false;
    const names = this.#steps.map(({ name }) => name);
    if (this.#callsIn("held").some(({ hasRecord }) => hasRecord)) status.halt(handedOver());
    else if (names.length === 0) return false;
    else if (!this.failAttempt()) status.halt(suspended(names, { seen: log.count }));
    return true;
  }

  /** Suspends the attempt where a running step or the function's end would otherwise prevent that. */
  #suspendForLoss(): boolean {
    const { host, log, calls, status, turns } = this.#o;
    const withheld = this.#callsIn("withheld");
    if (withheld.length === 0) return false;
    const release = log.records.findLast(isRelease)?.n ?? 0;
    const released = withheld.filter(({ withheldAfter = 0 }) => withheldAfter < release);
    for (const step of released.flatMap(stepsAround)) step.try?.restartTimeout();
    for (const call of released) this.#actions.begin(call);
    if (released.length > 0) return false;
    // These steps cannot finish, so they are abandoned, and run again later.
    const enclosing = new Set(
      withheld.flatMap(stepsAround).filter((one) => calls.running.has(one)),
    );
    for (const step of enclosing) step.try?.suspendTimeout();
    if (turns.busy > enclosing.size || calls.nextNested()) return false;
    const haveLostRaces = withheld.every((call) => call.settledBefore < this.#settledAtWait);
    // Without the lost commits, these steps would have begun before the wait ended. So they still run if the function
    // returns, and are dropped only if it fails or is old code.
    if (enclosing.size === 0 && status.end && this.#dropsLosers(status.end) && haveLostRaces) {
      for (const { name } of withheld) host.warn(droppedByLostCommits(name));
      return false;
    }
    if (!status.end && (enclosing.size === 0 || calls.next())) return false;
    this.#actions.suspend();
    return true;
  }

  /**
   * Takes over a `stopWaiting` unless it is for an event. An event that was never awaited may share its name with another
   * call, and a guess could return that call's value as the event. So only a step with options can be stopped.
   * @throws SkeinError `invalid`
   */
  takeStop(stop: Call, replay: Replay): boolean {
    const { host, log, calls, status } = this.#o;
    const { name } = stop;
    const hasEvent = (log.find("event", name) ?? log.find("wait", name)) !== undefined;
    if (host.allowsForeignAwaits && (hasEvent || this.#lone.has(name))) return false;
    const isInvoke = (call: Call) => call.name === name && call.request.type === "child";
    const hasInvoke = log.find("child", name) ?? [...calls.waiting].some(isInvoke);
    if (hasInvoke && host.allowsForeignAwaits) throw cannotStopChild(name);
    const isRecorded = replay.history?.find(name)?.type === "step";
    if (!hasInvoke && !(log.finished(name) ?? calls.stepNamed(name) ?? isRecorded)) return false;
    // The options of a step that a deploy has removed are unknown.
    const mayStop = this.#stoppable.has(name) || (isRecorded && !replay.hasReached(name));
    if (host.allowsForeignAwaits || (mayStop && !hasEvent)) {
      calls.stopped.add(name);
      this.add(stop, "stopping");
    } else status.refuse(ambiguousStop(replay.renames.currentName(name), hasEvent));
    return true;
  }

  /** Records each stop whose step is not running. */
  #recordStops(): void {
    const { calls, turns, recorder } = this.#o;
    for (const stop of calls.inState("stopping")) {
      const step = calls.stepNamed(stop.name);
      if (step?.state === "new" || step?.state === "held") continue;
      // It may have run in the lost batches, so it is awaited like a running try.
      if (step?.state === "withheld") continue;
      if (step) calls.move(step, "open");
      calls.move(stop, "new");
      void turns.during(async () => {
        await recorder.recordStop(stop, step);
        calls.move(stop, "open");
      });
    }
  }

  async #drop(step: Call): Promise<void> {
    await this.#o.recorder.mark(step, "dropped");
    this.#o.host.warn(droppedTries(step.name));
  }

  /** Call this when the running function has received every outcome that it can. Returns true if it has acted. */
  advance(): boolean {
    const { host, backoffs } = this.#o;
    const due = this.#steps.filter((step) => backoffs.isDue(step));
    const ready = due.filter((step) => step.failure ?? !backoffs.mustYield(step));
    if (ready.length === due.length) this.stopYielding();
    else {
      // A branch that stays busy must not keep a step from its tries.
      const { timers = nodeTimers, quietMs } = host;
      this.#cancelYield ??= timers.after(quietMs, () => void this.retryDue());
    }
    return this.#retry(ready);
  }

  /** Call this when the function has nothing else to do, so that no try needs to yield. Returns true if any was due. */
  retryDue(): boolean {
    this.stopYielding();
    return this.#retry(this.#steps.filter((step) => this.#o.backoffs.isDue(step)));
  }

  stopYielding(): void {
    this.#cancelYield?.();
    this.#cancelYield = undefined;
  }

  /** Fails the attempt if one of these steps has failed in it. Returns whether it did. */
  failAttempt(steps: readonly Call[] = this.#steps): boolean {
    const failure = steps.find((step) => step.failure)?.failure;
    if (failure) this.#o.status.fail(failure.error);
    return failure !== undefined;
  }

  #retry(steps: readonly Call[]): boolean {
    if (this.failAttempt(steps)) return true;
    for (const step of steps) this.#actions.begin(step);
    return steps.length > 0;
  }

  /** Call this in each turn after the function has ended. The job must wait for the steps that this leaves pending. */
  #afterEnd(end: FunctionEnd): void {
    const { calls, log, backoffs, turns } = this.#o;
    for (const step of this.#steps) {
      const isDropped = backoffs.isOvertaken(step);
      if (isDropped && !log.pendingRetry(step.name)?.wasDropped)
        void turns.during(() => this.#drop(step));
      if (isDropped || this.#isRetried(end)) calls.remove(step);
    }
    this.retryDue();
  }

  /**
   * Whether steps that lost a race are dropped. A failing task loses nothing silently, and must not delay its undo. Old
   * code relies on the drop.
   */
  #dropsLosers(end: FunctionEnd): boolean {
    return "error" in end || this.#o.host.allowsForeignAwaits === true;
  }

  /** Whether the function's own error leads to another attempt. That has its own backoff, which no step may shorten. */
  #isRetried(end: FunctionEnd): boolean {
    const { host, errors } = this.#o;
    if ("value" in end || errors.isOutcome(end.error)) return false;
    return isRetryAfter(end.error) || !(host.isLast() || isFinalError(end.error, host.finalErrors));
  }
}
