// What workers say keeps their work from going on: that they can start nothing, or that their results cannot be stored.
// Hints of the leader's own sessions, which nobody journals.
//
//   C1. A word counts while it is repeated, as workers do every few seconds; so none outlives its worker, its session or
//       this master's term by long.
//   C2. A worker that can start nothing is given nothing. It would give it back at once.

import type { State } from "../../core/state.ts";
import type { Clock } from "../../lib/clock.ts";
import type { UnstoredResult, WorkerLoad } from "../../protocol/messages.ts";

interface Condition {
  readonly saidAt: number;
  readonly incarnation: string;
  readonly ailing: string | undefined;
  readonly unstored: readonly UnstoredResult[];
}

export interface WaitingResult extends UnstoredResult {
  readonly worker: number;
}

/** Three times as long as workers take to repeat it. */
const wordMs = 15_000;

export class Conditions {
  readonly #clock: Clock;
  readonly #all = new Map<number, Condition>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** True when it can take work again, which nothing else would tell placement. */
  take(worker: number, incarnation: string, { ailing, unstored = [] }: WorkerLoad): boolean {
    const wasAiling = this.#all.get(worker)?.ailing !== undefined;
    if (ailing === undefined && unstored.length === 0) this.#all.delete(worker);
    else this.#all.set(worker, { saidAt: this.#clock.now(), incarnation, ailing, unstored });
    return wasAiling && ailing === undefined;
  }

  /** With those that rest for another reason: workers that are given nothing now (C2). */
  resting(others: ReadonlySet<number>): ReadonlySet<number> {
    if (this.#all.size === 0) return others;
    const since = this.#clock.now() - wordMs;
    const own = [...this.#all].filter(([, one]) => one.ailing !== undefined && one.saidAt >= since);
    return new Set([...others, ...own.map(([worker]) => worker)]);
  }

  /** Workers that can start nothing, and why. */
  ailing(state: State): ReadonlyMap<number, string> {
    const found = new Map<number, string>();
    for (const [worker, { ailing }] of this.#current(state)) {
      if (ailing !== undefined) found.set(worker, ailing);
    }
    return found;
  }

  unstored(state: State): readonly WaitingResult[] {
    return this.#current(state).flatMap(([worker, { unstored }]) =>
      unstored.map((one) => ({ ...one, worker })),
    );
  }

  /** Of the lives that workers lead now (C1). */
  #current(state: State): [number, Condition][] {
    if (this.#all.size === 0) return [];
    const since = this.#clock.now() - wordMs;
    return [...this.#all].filter(([number, { saidAt, incarnation }]) => {
      const worker = state.workers.get(number);
      const is = saidAt >= since && worker?.info.incarnation === incarnation;
      if (!is) this.#all.delete(number);
      return is && worker.state !== "lost" && worker.state !== "gone";
    });
  }
}
