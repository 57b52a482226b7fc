// Which workers of the state are behind the sessions of a master.

import type { State } from "../../core/state.ts";
import type { Session } from "./session-ports.ts";

/** Of these workers those that any session was heard of since then (L8). */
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

/** The worker that this life is; 0 when another life of it is registered, or none. */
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

/** A batch full of them are about 16,000 tasks, which take some 50 ms. */
const lostTaskBytes = 256;

/**
 * What the loss of a worker weighs in a turn: turns are measured in bytes, and all its tasks become ready again (K7).
 * Nothing while it `livesOn` in this incarnation.
 */
export function lossBytes({ workers }: State, worker: number, livesOn = ""): number {
  const lost = workers.get(worker);
  if (!lost || lost.info.incarnation === livesOn) return 0;
  return (lost.activeCount + lost.aheadCount) * lostTaskBytes;
}
