// Finds the workers for all members of a gang (R1): in one zone if a zone has the room, and as few as possible.
// Placement, reservations and explanations count room with these same functions.

import { limits } from "../../protocol/limits.ts";
import { fitCount } from "../accounting.ts";
import { present } from "../invariants.ts";
import type { Job, State, Worker } from "../state.ts";
import { preferredCount } from "./choose.ts";
import { runningOf } from "./filters.ts";

/** Room for `count` members on one worker. */
export interface WorkerShare {
  readonly worker: Worker;
  readonly count: number;
}

export function sumOf(berths: readonly WorkerShare[]): number {
  return berths.reduce((sum, { count }) => sum + count, 0);
}

/** The room that the workers have now. */
export function freeBerths(job: Job, workers: readonly Worker[]): WorkerShare[] {
  return workers
    .filter(({ aheadCount }) => aheadCount === 0)
    .map((worker) => ({ worker, count: fitCount(worker, job, membersMax(worker)) }))
    .filter(({ count }) => count > 0);
}

/** The room that the workers will have when their tasks have ended. Replicas of services never end. */
export function fullBerths(state: State, job: Job, workers: readonly Worker[]): WorkerShare[] {
  return workers
    .map((worker) => {
      const used = state.services.size > 0 ? usedByReplicas(state, worker) : nothing;
      return {
        worker,
        count: fitCount({ ...worker, used, slotsUsed: 0, activeCount: 0 }, job, membersMax(worker)),
      };
    })
    .filter(({ count }) => count > 0);
}

const nothing = new Map<string, number>();

function usedByReplicas(state: State, worker: Worker): Map<string, number> {
  const used = new Map<string, number>();
  for (const [number, count] of worker.active) {
    const other = state.jobs.get(number);
    if (!other?.spec.serves) continue;
    for (const [name, each] of other.amounts) used.set(name, (used.get(name) ?? 0) + each * count);
  }
  return used;
}

/** A worker starts only so many processes, however little they need, and a member cannot wait for a slot. */
function membersMax({ total }: Worker): number {
  return Math.max(limits.membersPerWorkerMax, Math.floor((total.get("cpu") ?? 0) / 1_000));
}

/** Returns room for exactly the gang's size, in rank order. The given shares must add up to at least that size. */
export function chooseBerths(job: Job, all: readonly WorkerShare[]): readonly WorkerShare[] {
  const size = job.tasks.count;
  const narrow = (berths: readonly WorkerShare[], isGood: (worker: Worker) => boolean) => {
    const good = berths.filter(({ worker }) => isGood(worker));
    return sumOf(good) >= size ? good : berths;
  };
  // Workers that died under the gang are avoided if the others have the room (W9).
  const died = new Set([...job.deaths.values()].flat());
  const safe = narrow(all, ({ number }) => !died.has(number));
  const most = Math.max(...safe.map(({ worker }) => preferredCount(job, worker)));
  const berths = narrow(safe, (worker) => preferredCount(job, worker) === most);
  const inZones = zonesOf(berths)
    .filter((zone) => sumOf(zone) >= size)
    .map((zone) => fewest(zone, size));
  return inZones.toSorted((a, b) => a.length - b.length)[0] ?? fewest(berths, size);
}

function zonesOf(berths: readonly WorkerShare[]): WorkerShare[][] {
  const zones = new Map<string | undefined, WorkerShare[]>();
  for (const berth of berths) {
    const { zone } = berth.worker.info.labels;
    const others = zones.get(zone);
    if (others) others.push(berth);
    else zones.set(zone, [berth]);
  }
  return [...zones.values()];
}

/**
 * Takes the largest shares first. For the remainder it takes the smallest share that is enough, to limit fragmentation.
 */
function fewest(berths: readonly WorkerShare[], size: number): WorkerShare[] {
  const sorted = berths.toSorted((a, b) => b.count - a.count || a.worker.number - b.worker.number);
  const chosen: WorkerShare[] = [];
  let left = size;
  for (const [i, berth] of sorted.entries()) {
    if (berth.count < left) {
      chosen.push(berth);
      left -= berth.count;
      continue;
    }
    const enough = sorted.slice(i).filter(({ count }) => count >= left);
    const least = enough.find(({ count }) => count === enough.at(-1)?.count) ?? berth;
    return [...chosen, { worker: least.worker, count: left }];
  }
  return chosen;
}

/** A bound on the tasks that run at once, and how many of them do. */
export interface Allowance {
  readonly of: "queue" | "key";
  readonly name: string;
  readonly limit: number;
  readonly running: number;
}

/**
 * The limits of the job's queue and key. Rates are excluded: all members start together, and later starts wait longer
 * to compensate.
 */
export function allowancesOf(state: State, { spec }: Job): Allowance[] {
  const queue = present(state.queues.get(spec.queue), `queue ${spec.queue}`);
  const { runningMax: limit } = queue.settings;
  const found: Allowance[] = [];
  if (limit > 0) found.push({ of: "queue", name: queue.name, limit, running: runningOf(queue) });
  const name = spec.concurrency?.key ?? "";
  const use = state.concurrency.get(name);
  if (use && !spec.concurrency?.hold)
    found.push({ of: "key", name, limit: use.limit, running: use.active });
  return found;
}

export function isAllowed(state: State, job: Job): boolean {
  return allowancesOf(state, job).every(({ limit, running }) => running + job.tasks.count <= limit);
}
