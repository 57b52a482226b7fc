// Finds ready tasks that will never start without intervention, so that users can be warned. Placement does
// not use this. There may be 10,000 classes, so the search has a budget.

import { drillQueue } from "../../protocol/model/drills.ts";
import type { Job, State, TaskClass } from "../state.ts";
import { couldEverRun } from "../placement/filters.ts";
import { present } from "../invariants.ts";
import { isTooLarge, liveWorkers, roomEver } from "./gangs.ts";
import { frontOf, jobsIn } from "../wait-queue.ts";
import { anyIsSelective, shapeAmong } from "../placement/takes.ts";
import { blockingLoss } from "../lost-commits/exposure.ts";

/** Workers that cannot start anything: worker number → reason. */
type UnhealthyWorkers = ReadonlyMap<number, string>;

/** Ready tasks with equal needs, across all queues. */
export interface StuckTasks {
  /** The oldest job found. */
  readonly job: Job;
  readonly jobs: number;
  readonly tasks: number;
}

/** The most classes visited, and the most worker checks made, in one call. */
const classesMax = 50_000;
const checksMax = 50_000;

/** Whether the job's queue is paused, a commit loss holds it back, or no worker can take its tasks. */
export function isStuck(state: State, job: Job, unhealthy: UnhealthyWorkers): boolean {
  if (blockingLoss(state, job)) return true;
  const { paused } = present(state.queues.get(job.spec.queue), "queue");
  const workers = liveWorkers(state, unhealthy);
  if (job.gang) return paused || isTooLarge(state, job, roomEver(state, job, workers));
  return paused || !workers.some((worker) => couldEverRun(state, job, worker));
}

/** The tasks in unpaused queues that no worker can take, largest group first. */
export function stuckTasks(state: State, unhealthy: UnhealthyWorkers): readonly StuckTasks[] {
  const workers = liveWorkers(state, unhealthy);
  const found = new Map<string, StuckTasks | null>();
  const isSelective = anyIsSelective(workers);
  let checks = checksMax;
  let classes = classesMax;
  for (const own of state.classes.values()) {
    if (classes-- === 0) break;
    const job = frontOf(own);
    // A service explains its own replicas.
    if (!job || job.spec.serves || state.queues.get(own.queue)?.paused === true) continue;
    // A drill has tasks without a worker if it was killed. Its job is then cancelled (K1).
    if (own.queue === drillQueue) continue;
    if (job.gang) {
      if ((checks -= workers.length) < 0) continue;
      found.set(own.key, stuckGangs(state, own, roomEver(state, job, workers)));
      continue;
    }
    const shape = shapeAmong(isSelective, own);
    const known = found.get(shape);
    if (known === null) continue;
    if (known === undefined) {
      if (checks <= 0) continue;
      const isTaken = workers.some((worker) => {
        checks--;
        return couldEverRun(state, job, worker);
      });
      found.set(shape, isTaken ? null : countOf(own, job));
    } else found.set(shape, sumOf(known, countOf(own, job)));
  }
  return [...found.values()]
    .filter((one) => one !== null)
    .toSorted((a, b) => b.tasks - a.tasks || a.job.number - b.job.number);
}

/** The gangs of a class that are larger than the cluster or their limits. Smaller gangs overtake them. */
function stuckGangs(state: State, own: TaskClass, room: number): StuckTasks | null {
  const jobs = [...jobsIn(own)];
  const stuck = jobs.filter((job) => isTooLarge(state, job, room));
  const tasks = stuck.reduce((sum, job) => sum + job.tasks.count, 0);
  return stuck[0] ? { job: stuck[0], jobs: stuck.length, tasks } : null;
}

function countOf({ size, ready }: TaskClass, job: Job): StuckTasks {
  return { job, jobs: size, tasks: ready };
}

function sumOf(a: StuckTasks, b: StuckTasks): StuckTasks {
  const job = a.job.number < b.job.number ? a.job : b.job;
  return { job, jobs: a.jobs + b.jobs, tasks: a.tasks + b.tasks };
}
