// Notes what a task does with its children, and how long it works in between. The time in which it waits for
// a child is left out, because in a replay it waits for that child again (X21).

import type { JobId } from "../../../protocol/ids.ts";
import type { Delay, ChildAction } from "./load.ts";

/** A trace spans interrupted attempts, because the next attempt claims their children (F2). */
export class Trace {
  readonly steps: ChildAction[] = [];
  readonly #awaited = new Set<JobId>();
  #ended = 0;
  /** The time of the last step, or of the end of the last child that it waited for. */
  #time: number;

  constructor(time: number) {
    this.#time = time;
  }

  /** The number of children that it has waited for, or still waits for. */
  get awaited(): number {
    return this.#awaited.size;
  }

  /** A new attempt may have started since the last step. */
  delay(startedTime: number, time: number): Delay {
    return { awaits: this.#ended, ms: time - Math.max(this.#time, startedTime) };
  }

  step(kind: ChildAction["kind"], child: JobId, startedTime: number, time: number): void {
    if (kind === "wait" && this.#awaited.has(child)) return;
    this.steps.push({ kind, child, ...this.delay(startedTime, time) });
    this.#time = time;
    if (kind === "wait") this.#awaited.add(child);
  }

  childEnded(child: JobId, time: number): void {
    if (!this.#awaited.has(child)) return;
    this.#ended++;
    this.#time = time;
  }
}
