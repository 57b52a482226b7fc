// Keeps smaller tasks from starving a gang (R2). After a while, one gang reserves all the room that it needs: first
// its share of the limits of its queue and key, and then workers.
//
// - Only one gang reserves at a time, and only room that would be enough. So no two gangs wait for each other.
// - The choice is made again in each turn, so a reservation ends when its workers, queue or key no longer serve.

import { limits } from "../../protocol/limits.ts";
import { servicesQueue } from "../../protocol/model/services.ts";
import { present } from "../invariants.ts";
import { keyPaceOf } from "../rates/rates.ts";
import { gangOf } from "../gangs/ends.ts";
import type { Job, State, Worker } from "../state.ts";
import { emit, type Turn } from "../turn.ts";
import { isSuitable, keeps, queueRoom } from "./filters.ts";
import { allowancesOf, chooseBerths, fullBerths, isAllowed, sumOf } from "./gang-room.ts";
import { jobsIn } from "../wait-queue.ts";

/** The most workers that one turn checks, over all gangs that might reserve. */
const checksMax = 25_000;

/** Emits `gangReserved`. Returns the time at which another gang will have waited long enough, or Infinity. */
export function reserveForGang(turn: Turn, resting: ReadonlySet<number>): number {
  const { state } = turn;
  const { gangs } = state;
  if (gangs.justFreed) {
    gangs.justFreed = false;
    return turn.time;
  }
  const { starved, nextAt } = starvedGangs(turn);
  const workers = [...state.workers.values()].filter(({ number }) => !resting.has(number));
  /** Class → the capacity that its gangs found. A younger gang of that class cannot find more. */
  const found = new Map<string, number>();
  let checks = checksMax;
  for (const job of starved) {
    if ((found.get(job.classKey) ?? Infinity) < job.tasks.count) continue;
    if ((checks -= workers.length) < 0) break;
    const usable = workers.filter((one) => isSuitable(state, job, one) && mayTake(state, job, one));
    const berths = fullBerths(state, job, usable);
    found.set(job.classKey, sumOf(berths));
    if (sumOf(berths) < job.tasks.count) continue;
    const { reserved } = gangOf(job);
    const mine = new Set(reserved);
    const held = berths.filter(({ worker: { number } }) => {
      return mine.has(number) && state.reserved.get(number) === state.classes.get(job.classKey);
    });
    // Workers would stand idle while the gang still waits for its queue or key.
    const wantsWorkers = isAllowed(state, job);
    if (wantsWorkers ? sumOf(held) >= job.tasks.count : reserved?.length === 0) return nextAt;
    const chosen = wantsWorkers ? chooseBerths(job, berths).map((one) => one.worker.number) : [];
    emit(turn, { kind: "gangReserved", v: 1, job: job.number, workers: chosen });
    return nextAt;
  }
  if (gangs.reserving !== 0) emit(turn, { kind: "gangReserved", v: 1, job: 0, workers: [] });
  return nextAt;
}

/**
 * The gangs that may reserve: the most urgent first, and then the one that has waited longest.
 * Only the oldest of each class are considered, so that a long wait queue of gangs does not slow down every turn.
 */
function starvedGangs({ state, time }: Turn): { starved: Job[]; nextAt: number } {
  const starved: Job[] = [];
  let nextAt = Infinity;
  for (const key of state.gangs.classes) {
    const { open } = present(state.classes.get(key), `class ${key}`);
    for (const job of jobsIn(open, limits.headTasksMax)) {
      const at = gangOf(job).since + limits.reserveAfterMs;
      if (at > time) nextAt = Math.min(nextAt, at);
      else if (isNext(state, job)) starved.push(job);
    }
  }
  starved.sort(
    (a, b) =>
      b.spec.priority - a.spec.priority || gangOf(a).since - gangOf(b).since || a.number - b.number,
  );
  return { starved, nextAt };
}

/** Whether placement would consider the gang now, and its limits could ever let it start. */
function isNext(state: State, job: Job): boolean {
  const queue = present(state.queues.get(job.spec.queue), "queue");
  if (job.stopping !== null || queueRoom(queue) === 0) return false;
  return allowancesOf(state, job).every(({ limit }) => job.tasks.count <= limit);
}

/** A gang takes over the reservation of a class that is less urgent, or has waited for less time. */
function mayTake(state: State, job: Job, worker: Worker): boolean {
  const other = state.reserved.get(worker.number);
  if (!other || other.reserved !== worker.number) return true;
  if (other.queue === servicesQueue) return false;
  if (!keeps(state, other) || other.priority < job.spec.priority) return true;
  return other.priority === job.spec.priority && other.headSince > gangOf(job).since;
}

/** How many of the job's tasks may start without using the queue and key capacity that the reserving gang needs. */
export function roomBesideGang(state: State, job: Job): number {
  let room = Number.MAX_SAFE_INTEGER;
  if (state.gangs.reserving === 0 || state.gangs.reserving === job.number) return room;
  const holder = present(state.jobs.get(state.gangs.reserving), "reserving gang");
  const { spec } = job;
  if (spec.priority > holder.spec.priority || spec.childOf?.keeps === true) return room;
  const sharesQueue = spec.queue === holder.spec.queue;
  const sharesKey = spec.concurrency?.key === holder.spec.concurrency?.key;
  // Each start would postpone the time at which the rate limit allows the gang to start.
  if (sharesQueue && state.queues.get(spec.queue)?.settings.rate) return 0;
  if (sharesKey && keyPaceOf(state, job)) return 0;
  for (const { of, limit, running } of allowancesOf(state, holder)) {
    if (of === "queue" ? !sharesQueue : !sharesKey) continue;
    room = Math.min(room, Math.max(0, limit - running - holder.tasks.count));
  }
  return room;
}

export function hasKeyOfGang({ jobs, gangs }: State, { spec: { concurrency } }: Job): boolean {
  return (
    concurrency !== null && concurrency.key === jobs.get(gangs.reserving)?.spec.concurrency?.key
  );
}
