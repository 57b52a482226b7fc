// What the checks of a state count from its columns, and how they compare it with the counters.

import type { State } from "../../src/core/state.ts";
import { timerIn, type Timer } from "../../src/core/timers.ts";

/** Where attempts are, counted from the columns. */
export interface Counted {
  /** worker → job → attempts assigned or terminating. */
  readonly onWorkers: Map<number, Map<number, number>>;
  readonly keys: Map<string, { active: number; jobs: number }>;
  readonly queues: Map<
    string,
    { jobs: number; waiting: number; assigned: number; terminating: number; asleep: number }
  >;
  readonly classes: Map<string, { ready: number; jobs: number[] }>;
  readonly payloads: Map<string, number>;
  bytes: number;
}

class Miscount extends Error {
  override readonly name = "Miscount";
}

export function same(found: number | string, expected: number | string, what: string): void {
  if (found !== expected) throw new Miscount(`${what}: it says ${found}, counted ${expected}`);
}

export function holds(condition: boolean, what: string): void {
  if (!condition) throw new Miscount(what);
}

export function timersOf({ timers }: Pick<State, "timers">): Timer[] {
  return timers.heap.flatMap((_, place) => timerIn(timers, place) ?? []);
}
