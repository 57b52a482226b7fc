// The event queue of a replay: the actions that are scheduled in virtual time, and those that wait for a job.

import { Heap } from "../../../core/placement/heap.ts";
import type { Turn } from "../../../core/turn.ts";
import type { JobId } from "../../../protocol/ids.ts";

type Act = (turn: Turn) => void;

interface Planned {
  readonly time: number;
  /** Actions with the same time keep their order, so a replay always gives the same numbers. */
  readonly order: number;
  readonly act: Act;
}

export class ReplayScheduler {
  readonly #planned = new Heap<Planned>([], (a, b) =>
    a.time === b.time ? a.order < b.order : a.time < b.time,
  );
  #order = 0;

  /** The core counts whole milliseconds. Infinity means that nothing is planned. */
  get nextTime(): number {
    return Math.ceil(this.#planned.first?.time ?? Infinity);
  }

  /** A time that has passed means the next turn. */
  at(time: number, act: Act): void {
    this.#planned.push({ time, order: this.#order++, act });
  }

  /** Performs all actions that are due, including those that are scheduled while it runs. */
  perform(turn: Turn): void {
    while (this.nextTime <= turn.time) this.#planned.pop()?.act(turn);
  }
}

/** Something that happens once to each job, such as its end. */
export class Milestones {
  readonly #times = new Map<JobId, number>();
  readonly #waiting = new Map<JobId, ((time: number) => void)[]>();

  has(id: JobId): boolean {
    return this.#times.has(id);
  }

  reach(id: JobId, time: number): void {
    if (this.has(id)) return;
    this.#times.set(id, time);
    for (const then of this.#waiting.get(id) ?? []) then(time);
    this.#waiting.delete(id);
  }

  /** Calls `then` when all of the jobs have reached it, with the time at which the last one did. */
  after(ids: readonly JobId[], then: (time: number) => void): void {
    let [left, latest] = [ids.length + 1, -Infinity];
    const reached = (time: number) => {
      latest = Math.max(latest, time);
      if (--left === 0) then(latest);
    };
    for (const id of ids) {
      const [time, waiting] = [this.#times.get(id), this.#waiting.get(id)];
      if (time !== undefined) reached(time);
      else if (waiting) waiting.push(reached);
      else this.#waiting.set(id, [reached]);
    }
    reached(-Infinity);
  }
}
