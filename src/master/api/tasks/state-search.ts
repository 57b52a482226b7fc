// Finds a job's tasks by state with a fast byte search, because a match may come after millions of other
// tasks.

import type { Columns } from "../../../core/state.ts";
import { taskState } from "../../../protocol/model.ts";

export class StateSearch {
  readonly #tasks: Columns;
  /** The next known position of each wanted state byte. */
  readonly #positions = new Map<number, number>();

  constructor(tasks: Columns, states: readonly number[]) {
    this.#tasks = tasks;
    for (const state of states) {
      if (tasks.counts[state] === 0) continue;
      this.#positions.set(state, -1);
      if (state >= taskState.succeeded && tasks.terminating > 0) {
        this.#positions.set(state | taskState.terminating, -1);
      }
    }
  }

  /** Returns the first matching task at or after `from`, or the task count if there is none. */
  next(from: number): number {
    const { state, count } = this.#tasks;
    if (this.#positions.has(state[from] ?? 0)) return Math.min(from, count);
    let first = count;
    for (const [byte, known] of this.#positions) {
      let position = known;
      if (position < from) {
        position = state.indexOf(byte, from);
        if (position < 0) position = count;
        this.#positions.set(byte, position);
      }
      first = Math.min(first, position);
    }
    return first;
  }
}

/** Yields the assigned tasks at or after `from`, in order. */
export function* assignedFrom(tasks: Columns, from: number): Generator<number> {
  const search = new StateSearch(tasks, [taskState.assigned]);
  for (let task = search.next(from); task < tasks.count; task = search.next(task + 1)) yield task;
}
