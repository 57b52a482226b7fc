// Says what an unfinished job is doing, and counts the jobs of each kind by that. Millions of jobs may wait, and
// the counts of a queue must not visit them.

import { jobPhases, taskState, type JobPhase } from "../../protocol/model.ts";
import { isParked } from "../columns.ts";
import { isChild, isPacked } from "../packing/scanned.ts";
import type { Kind, ScannedJob } from "../state.ts";
import { suspendedIn } from "../steps/steps.ts";

/** Returns undefined for a job that has ended. */
export function phaseOf(job: ScannedJob): JobPhase | undefined {
  return job.ended === "" ? jobPhases[placeOf(job)] : undefined;
}

/** The counts of a new kind: one per phase, and then the same for children. */
export function noPhases(): number[] {
  return [...jobPhases, ...jobPhases].map(() => 0);
}

/** Call this with -1 before anything changes that decides a job's phase or kind, and with 1 afterward. */
export function countPhase(job: ScannedJob, sign: 1 | -1): void {
  if (job.ended !== "") return;
  const place = placeOf(job) + (isChild(job) ? jobPhases.length : 0);
  const { phases } = job.kind;
  phases[place] = (phases[place] ?? 0) + sign;
}

export function jobsInPhase({ phases }: Kind, phase: JobPhase, areChildren: boolean): number {
  return phases[jobPhases.indexOf(phase) + (areChildren ? jobPhases.length : 0)] ?? 0;
}

const ready = jobPhases.indexOf("ready");
const delayed = jobPhases.indexOf("delayed");
const running = jobPhases.indexOf("running");
const suspended = jobPhases.indexOf("suspended");

/** Of several tasks, the one that is furthest along decides. */
function placeOf(job: ScannedJob): number {
  if (isPacked(job)) return isParked(job) ? suspended : delayed;
  const { counts } = job.tasks;
  if ((counts[taskState.assigned] ?? 0) > 0) return running;
  if ((counts[taskState.ready] ?? 0) > 0) return ready;
  return suspendedIn(job) > 0 ? suspended : delayed;
}
