// Divides the processes that a worker's limit on open files allows. A parent that sleeps keeps its process, so awake
// attempts must leave some for the children that they may wait for. The leader and the worker's agent both use this
// file, so they agree on what can start.

import { limits } from "../limits.ts";

/** How many slots may be awake while `free` processes are not kept by sleepers or replicas. */
export function awakeSlotsMax(free: number): number {
  return free <= 0 ? 0 : Math.max(1, Math.floor((free * 2) / 3));
}

/**
 * How many slots may hold sleeping parents that are alike (F8). They take at most half of the processes that awake slots
 * leave.
 */
export function asleepSlotsMax(processesMax = Infinity): number {
  return Math.min(limits.asleepMax, Math.ceil(processesMax / 6));
}
