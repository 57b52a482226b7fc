// Finds a job's tasks by state with a fast byte search, because a match may come after millions of other
// tasks.

import type { Columns } from "../../../core/state.ts";
import { taskState } from "../../../protocol/model.ts";

export class StateSearch {
  readonly #tasks: Columns;
  /** The next known position of each wanted state byte. */
  readonly #places = new Map<number, number>();

  constructor(tasks: Columns, states: readonly number[]) {
    this.#tasks = tasks;
    for (const state of states) {
      if (tasks.counts[state] === 0) continue;
      this.#places.set(state, -1);
      if (state >= taskState.succeeded && tasks.terminating > 0) {
        this.#places.set(state | taskState.terminating, -1);
      }
    }
  }

  /** Returns the first matching task at or after `from`, or the task count if there is none. */
  next(from: number): number {
    const { state, count } = this.#tasks;
    if (this.#places.has(state[from] ?? 0)) return Math.min(from, count);
    let first = count;
    for (const [byte, known] of this.#places) {
      let place = known;
      if (place < from) {
        place = state.indexOf(byte, from);
        if (place < 0) place = count;
        this.#places.set(byte, place);
      }
      first = Math.min(first, place);
    }
    return first;
  }
}

/** Yields the assigned tasks at or after `from`, in order. */
export function* assignedFrom(tasks: Columns, from: number): Generator<number> {
  const search = new StateSearch(tasks, [taskState.assigned]);
  for (let task = search.next(from); task < tasks.count; task = search.next(task + 1)) yield task;
}
