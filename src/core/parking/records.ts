// Changes a job's `parking`, and keeps the counts, the memory, the digest and the job's class in step with that.
// Only `apply` may call these functions.

import { regroup } from "../classes.ts";
import { present } from "../invariants.ts";
import { countPhase } from "../jobs/phases.ts";
import { pairs, type Loose } from "../plain.ts";
import type { Job, State } from "../state.ts";
import { sumParking, sumRefusals } from "../sums.ts";
import { bytesOfParking, bytesOfRefusals, parkedIn } from "./parking.ts";
import type { Cause, Parking, Refusals } from "./parking.ts";

/** Parks a task that is in backoff. */
export function setRefusals(
  state: State,
  job: Job,
  task: number,
  { refusals, cause }: { readonly refusals: Refusals; readonly cause: Cause },
): void {
  if (!job.parking) {
    job.parking = { byTask: new Map(), onTrial: new Set(), trialOn: "", cause };
    count(state, job, 1);
  }
  changeParking(state, job, (parking) => {
    parking.cause = cause;
    parking.byTask.set(task, refusals);
  });
  state.bytes += bytesOfRefusals(refusals);
  sumRefusals(job, task, refusals, 1);
}

/** Called when the task is released or ends, and when an attempt of it has ended in any way. */
export function forgetRefusals(state: State, job: Job, task: number): void {
  const refusals = job.parking?.byTask.get(task);
  if (!refusals) return;
  state.bytes -= bytesOfRefusals(refusals);
  sumRefusals(job, task, refusals, -1);
  changeParking(state, job, ({ byTask, onTrial }) => {
    byTask.delete(task);
    onTrial.delete(task);
  });
}

export function changeParking(state: State, job: Job, change: (parking: Parking) => void): void {
  const parking = present(job.parking, "the parking of a job");
  const queue = present(state.queues.get(job.spec.queue), "queue");
  countPhase(job, -1);
  count(state, job, -1);
  queue.parked -= parkedIn(job);
  change(parking);
  if (parking.onTrial.size === 0) parking.trialOn = "";
  if (parking.byTask.size === 0) job.parking = undefined;
  queue.parked += parkedIn(job);
  count(state, job, 1);
  countPhase(job, 1);
  index(state, job);
  regroup(state, job);
  state.touched.jobs.add(job.number);
}

function count(state: State, job: Job, sign: 1 | -1): void {
  if (!job.parking) return;
  state.bytes += sign * bytesOfParking(job.parking);
  sumParking(job, job.parking, sign);
}

function index({ parking: { byName, due } }: State, job: Job): void {
  const jobs = byName.get(job.spec.task) ?? new Set();
  for (const set of [jobs, due]) {
    if (job.parking) set.add(job);
    else set.delete(job);
  }
  if (jobs.size > 0) byName.set(job.spec.task, jobs);
  else byName.delete(job.spec.task);
}

/** The snapshot's hash was verified before. */
export function decodeParking({ byTask, onTrial, trialOn, cause }: Loose): Parking {
  const sets = { byTask: new Map(pairs(byTask)), onTrial: new Set(onTrial as number[]) };
  return { ...sets, trialOn, cause } as Parking;
}

export function deriveParking(state: State, job: Job): void {
  present(state.queues.get(job.spec.queue), "queue").parked += parkedIn(job);
  index(state, job);
}
