// Tracks the `once` steps whose starts the leader has withheld because of a loss (X31). Such a call stays open like a
// wait, so other branches continue, and the attempt suspends when nothing else is left.

import { isRelease } from "../../../protocol/model/steps.ts";
import type { StepLog } from "./step-log.ts";
import type { Call } from "./step-call.ts";

export class WithheldSteps {
  readonly #log: StepLog;
  /** The number of settled calls, as of the last sleep or event that reached the function. */
  #lastWait = 0;
  readonly calls = new Set<Call>();

  constructor(log: StepLog) {
    this.#log = log;
  }

  noteSettled({ request: { type } }: Call, settled: number): void {
    if (type === "sleep" || type === "wait") this.#lastWait = settled;
  }

  /** Removes and returns the calls that may ask for their start again. */
  takeReleased(): Call[] {
    const last = this.#log.records.findLast(isRelease)?.n ?? 0;
    const released = [...this.calls].filter(({ withheldAfter = 0 }) => withheldAfter < last);
    for (const call of released) this.calls.delete(call);
    return released;
  }

  /** The running steps that contain one. They cannot finish, so they are abandoned, and run again later. */
  enclosingAmong(running: ReadonlySet<Call>): Set<Call> {
    const found = new Set<Call>();
    for (const call of this.calls)
      for (let step = call.parent; step; step = step.parent) if (running.has(step)) found.add(step);
    return found;
  }

  /** Whether the task may end without them, because each has lost a race against a sleep or an event. */
  get haveLost(): boolean {
    return [...this.calls].every(({ settledBefore }) => settledBefore < this.#lastWait);
  }
}

export function droppedText({ name }: Call): string {
  return `The task ended while a loss of batches held back its step ${JSON.stringify(name)}. The step will not begin, but it may have run in the lost batches.`;
}
