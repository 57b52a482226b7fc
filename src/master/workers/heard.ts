// Maps a master's sessions to the workers in the state.

import type { State } from "../../core/state.ts";
import type { Session } from "./session-ports.ts";

/** Returns those of the workers that were heard on any session since that time. */
export function heardSince(
  since: number,
  sessions: Iterable<Session>,
  state: State,
  workers: readonly number[],
): number[] {
  const heard = [...sessions].filter(({ heardAt }) => heardAt >= since);
  const ids = new Set(heard.map(({ hello }) => hello?.id ?? ""));
  return workers.filter((worker) => ids.has(state.workers.get(worker)?.info.id ?? ""));
}

/** The worker's number, or 0 if this incarnation is not the registered one. */
export function numberOf(state: State, id: string, incarnation: string): number {
  const known = state.workers.get(state.workerNumbers.get(id) ?? 0);
  return known?.info.incarnation === incarnation ? known.number : 0;
}

/** A worker whose session ended before its registration was answered must not be forgotten. */
export function workersBut(watched: ReadonlyMap<number, unknown>, { workers }: State): number[] {
  const left = [...workers.values()].filter(({ number, state }) => {
    return state !== "lost" && state !== "gone" && !watched.has(number);
  });
  return left.map(({ number }) => number);
}

/** At this weight a full batch has about 16,000 tasks, which take about 50 ms. */
const lostTaskBytes = 256;

/**
 * The weight of a worker's loss in a turn. Turns are measured in bytes, and a loss makes all of the worker's
 * tasks ready again. The weight is 0 if `livesOn` is the worker's current incarnation.
 */
export function lossBytes({ workers }: State, worker: number, livesOn = ""): number {
  const lost = workers.get(worker);
  if (!lost || lost.info.incarnation === livesOn) return 0;
  return (lost.activeCount + lost.aheadCount) * lostTaskBytes;
}
