// The unsettled calls of an attempt, and the order in which they settle.

import { currentScope } from "./call-scope.ts";
import { OutcomeQueue, type EndedCall } from "./outcome-queue.ts";
import type { Call, CallState } from "./step-call.ts";
import type { StepLog } from "./step-log.ts";

export class CallTable {
  readonly #log: StepLog;
  readonly #waiting = new Set<Call>();
  /** All unsettled calls, except for those in `begun`. */
  readonly waiting: ReadonlySet<Call> = this.#waiting;
  /** The number of waiting calls in each state. */
  #counts = noCalls();
  #ranks = 0;
  /** The open calls, in one queue for outermost calls and one for nested calls. */
  readonly #outer: OutcomeQueue;
  readonly #nested: OutcomeQueue;
  /** The outermost steps in call order, starting with the first that has not reached the state "open". */
  #steps: Call[] = [];
  /** The steps whose try has begun, and is not recorded yet. */
  readonly begun = new Set<Call>();
  /** The steps in `begun` whose functions are running. */
  readonly running = new Set<Call>();
  /** The names that `ctx.stopWaiting` was called with. A step among them gets no further try. */
  readonly stopped = new Set<string>();
  /** The number of calls that have had their outcome. */
  settled = 0;

  constructor(log: StepLog) {
    this.#log = log;
    this.#outer = new OutcomeQueue(log, this.waiting);
    this.#nested = new OutcomeQueue(log, this.waiting);
  }

  add(call: Call): void {
    if (this.#waiting.has(call)) return;
    this.#waiting.add(call);
    if (call.rank === undefined && call.request.type === "step" && !call.parent)
      this.#steps.push(call);
    call.rank = this.#ranks++;
    this.#enter(call);
  }

  /** Returns whether the call was waiting. */
  remove(call: Call): boolean {
    if (!this.#waiting.delete(call)) return false;
    this.#counts[call.state]--;
    this.#dropRecordedSteps();
    return true;
  }

  /** An open call stays open until it is removed. */
  move(call: Call, state: CallState): void {
    if (call.state === state) return;
    const isWaiting = this.#waiting.has(call);
    if (isWaiting) this.#counts[call.state]--;
    // The state is read-only for all other code.
    (call as { state: CallState }).state = state;
    if (isWaiting) this.#enter(call);
  }

  /** Removes all waiting calls, and keeps no reference to them. */
  clear(): void {
    this.#waiting.clear();
    this.#counts = noCalls();
    this.#steps = [];
    this.#outer.clear();
    this.#nested.clear();
  }

  #enter(call: Call): void {
    this.#counts[call.state]++;
    if (call.state === "open") (call.parent ? this.#nested : this.#outer).add(call);
  }

  /** The unsettled calls of the function itself, without nested steps and effects. */
  get outermost(): Call[] {
    return [...this.waiting, ...this.begun].filter(isOutermost);
  }

  /**
   * The first two outermost calls. If there are more, all are already marked as concurrent, and a new call need not
   * visit them.
   */
  get firstOutermost(): Call[] {
    const found: Call[] = [];
    if (this.waiting.size + this.begun.size === 0) return found;
    for (const calls of [this.waiting, this.begun])
      for (const call of calls) if (isOutermost(call) && found.push(call) === 2) return found;
    return found;
  }

  /**
   * Whether an outermost step may still be unrecorded although an outcome was delivered between it and this call.
   */
  mayHaveUnrecordedBefore({ settledBefore }: Call): boolean {
    this.#dropRecordedSteps();
    return (this.#steps[0]?.settledBefore ?? Infinity) < settledBefore;
  }

  #dropRecordedSteps(): void {
    while (this.#steps[0]?.state === "open") this.#steps.shift();
  }

  /** The number of outcomes that are known to await their turns. */
  get endedCount(): number {
    return this.#outer.size;
  }

  /** The step whose code is being executed. */
  get currentStep(): Call | undefined {
    // Only a call can be among the running ones.
    const step = (this.running.size > 0 ? currentScope()?.step : undefined) as Call | undefined;
    return step && this.running.has(step) ? step : undefined;
  }

  inState(...states: CallState[]): Call[] {
    if (states.every((state) => this.#counts[state] === 0)) return [];
    return [...this.waiting].filter(({ state }) => states.includes(state));
  }

  stepNamed(name: string): Call | undefined {
    const isNamed = (call: Call) => call.name === name && call.request.type === "step";
    return [...this.waiting, ...this.begun].find(isNamed);
  }

  /** The next outcome for a running step. */
  nextNested(): EndedCall | undefined {
    return this.#nested.first;
  }

  /** The next outcome for the function, or the first of these calls. */
  next(among?: readonly Call[]): EndedCall | undefined {
    if (!among) return this.#outer.first;
    const queue = new OutcomeQueue(this.#log, this.waiting);
    for (const call of among) if (call.state === "open") queue.add(call);
    return queue.first;
  }

  get inserted(): Call[] {
    return [...this.waiting, ...this.begun].filter(({ isInserted }) => isInserted);
  }

  /**
   * Whether a call that is still beginning has an earlier record. A poll can return a call's record before that call's
   * own request completes.
   */
  isOvertaken({ n }: Pick<EndedCall, "n">): boolean {
    if (this.#counts.new + this.begun.size === 0) return false;
    const isEarlier = ({ state, request, name }: Call) =>
      state === "new" && (this.#log.positionOf(request.type, name) ?? n) < n;
    return [...this.waiting, ...this.begun].some(isEarlier);
  }
}

function noCalls(): Record<CallState, number> {
  return { new: 0, held: 0, open: 0, failed: 0, backoff: 0, withheld: 0, limited: 0, stopping: 0 };
}

function isOutermost({ parent, request }: Call): boolean {
  return !parent && request.type !== "effect";
}
