// Decides which versions may run a pinned job (U11). The wait for a version starts when its last worker left, and not
// when a job became ready. So a rollback delays jobs by one minute in total.

import { undoneName } from "../../protocol/apps/undos.ts";
import { limits } from "../../protocol/limits.ts";
import type { Effect } from "../effect.ts";
import { notesServedTime } from "../masters/old-rules.ts";
import type { Job, State, Worker } from "../state.ts";
import { hasOlderVersion, isOlderThanJob, ownVersionText } from "./ranks.ts";
import { rankOn, versionOf, versionsRanked, versionsWith } from "./ranks.ts";

export interface VersionFloor {
  /** The lowest rank that may run the job. */
  readonly rank: number;
  /** The cluster time at which the floor drops, or Infinity while a worker supports it. */
  readonly until: number;
}

const noFloor: VersionFloor = { rank: 0, until: Infinity };

/**
 * Returns the job's own rank or, once the wait for that version is over, the rank of the newest older version. `isAble`
 * applies the permanent filters.
 */
export function versionFloor(
  state: State,
  job: Job,
  time: number,
  isAble: (state: State, job: Job, worker: Worker) => boolean,
): VersionFloor {
  const own = job.versionRank;
  if (own === undefined || !hasOlderVersion(state, job)) return noFloor;
  let floor = noFloor;
  for (const worker of state.workers.values()) {
    const rank = isServing(worker) ? Math.min(own, rankOn(state, worker)) : 0;
    if (rank > floor.rank && isAble(state, job, worker)) floor = { rank, until: Infinity };
    if (floor.rank === own) return floor;
  }
  const arrival = arrivalDeadline(state, job);
  if (arrival > time) floor = { rank: own, until: arrival };
  for (const one of versionsWith(state, job.spec.task)) {
    const until = (one.version.servedTime ?? -Infinity) + limits.versionWaitMs;
    const rank = Math.min(own, one.rank);
    const isHigher = rank > floor.rank || (rank === floor.rank && until > floor.until);
    if (until > time && isHigher) floor = { rank, until };
  }
  return floor;
}

/** The processes of a release start at different times, so a parent may run before any of them has its child's task. */
function arrivalDeadline(state: State, { versionRank, spec }: Job): number {
  const name = undoneName(spec.task) ?? spec.task;
  const own = versionsRanked(state, versionRank);
  if (!own[0] || own.some(({ byName }) => byName.has(name))) return 0;
  return own[0].seenTime + limits.versionWaitMs;
}

/**
 * A worker counts while it is silent, has yet to reach a new leader, or is shutting down, because all of those end soon.
 * A cordon may last forever, and is a way to withdraw a bad version.
 */
function isServing({ state, drainDeadline }: Worker): boolean {
  return state === "active" || state === "suspect" || (state === "draining" && drainDeadline > 0);
}

/** Called before an entry changes the worker's state or version. */
export function noteServing(state: State, worker: Worker): void {
  state.parking.areAllDue = true;
  const version = notesServedTime(state) && isServing(worker) && versionOf(state, worker);
  if (version) version.servedTime = state.time;
}

/** Called at an assignment. Workers log each fallback, but the timeline gets only the first from each version. */
export function noteFallback(state: State, job: Job, worker: Worker, effects: Effect[]): void {
  const { app } = worker.info;
  const version = isOlderThanJob(state, job, worker) && versionOf(state, worker);
  const rank = job.versionRank ?? 0;
  if (!app || !version || rank <= (version.warnedRank ?? 0)) return;
  version.warnedRank = rank;
  const fallback = { job: job.number, from: ownVersionText(state, job) };
  const note = { about: "app.changed", app: app.name, version: version.name, ...fallback } as const;
  effects.push({ kind: "note", note });
}
