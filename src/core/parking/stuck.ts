// Finds the parked job that blocks a job until someone intervenes, so that the waiting caller can be notified (Q34).

import { parentOf } from "../flows/families.ts";
import { phaseOf } from "../jobs/phases.ts";
import { isPacked } from "../packing/scanned.ts";
import type { Job, State } from "../state.ts";
import { stepsOf } from "../steps/steps.ts";
import { isRefusedByAll } from "./trials.ts";

/** Returns the job itself, or a descendant if the job waits for nothing but stuck children. */
export function stuckJobOf(state: State, number: number): Job | undefined {
  const job = state.parking.byName.size > 0 ? state.jobs.peek(number) : undefined;
  if (!job || isPacked(job) || job.ended !== "" || job.stopping !== null) return undefined;
  if (phaseOf(job) === "parked") return isRefusedByAll(state, job) ? job : undefined;
  let stuck: Job | undefined;
  for (const child of job.tasks.count === 1 ? awaitedBy(job) : []) {
    stuck = stuckJobOf(state, child);
    if (!stuck) return undefined;
  }
  return stuck;
}

/** A wait for anything but a child has the number 0. */
function awaitedBy(job: Job): Iterable<number> {
  const steps = stepsOf(job, 0);
  if (steps?.isSuspended) return steps.waits.map(({ child }) => child);
  return job.flow?.families.get(0)?.waits ?? [];
}

/** The jobs that may have become stuck because attempts of these have ended. */
export function withAncestors(state: State, numbers: Iterable<number>): Set<number> {
  const all = new Set(numbers);
  for (const number of all) {
    const job = state.jobs.peek(number);
    const parent = job && parentOf(state, job);
    if (parent) all.add(parent.number);
  }
  return all;
}
