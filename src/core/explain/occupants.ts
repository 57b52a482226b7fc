// Examines the attempts that occupy the permits for which a ready task waits. An estimate must not count on a permit
// whose attempt may hang, or on one that higher priorities keep taking.

import { classFor } from "../classes.ts";
import { sinceOf } from "../columns.ts";
import { isAsleep } from "../flows/families.ts";
import { competeOn } from "../hosted/permits.ts";
import { tasksOn } from "../on-worker.ts";
import type { Job, State, Worker } from "../state.ts";
import type { TasksAhead } from "./tasks-ahead.ts";

export interface Occupant {
  readonly job: Job;
  readonly since: number;
  readonly isAsleep: boolean;
}

export interface Situation {
  readonly ahead: TasksAhead;
  readonly suitable: readonly Worker[];
  readonly time: number;
}

/** A class that was served this recently still gets its turns. */
const overtakenAfterMs = 10_000;

export function occupantsOf(state: State, waiting: Job, worker: Worker): Occupant[] {
  return tasksOn(state, worker).flatMap(({ job: number, first, count }) => {
    const job = state.jobs.get(number);
    if (!job || !competeOn(worker, waiting, job)) return [];
    return Array.from({ length: count }, (_, i) => ({
      job,
      since: sinceOf(job, first + i),
      isAsleep: isAsleep(job, first + i),
    }));
  });
}

/** Whether higher priorities have taken permits since the job's class last got one. Nobody knows how many more will arrive. */
export function isOvertaken(state: State, job: Job, { suitable, time }: Situation): boolean {
  const { headSince, queue, priority } = classFor(state, job);
  if (time - headSince < overtakenAfterMs) return false;
  const overtakes = ({ job: { spec }, since }: Occupant) =>
    spec.queue === queue && spec.priority > priority && since > headSince;
  return suitable.some((worker) => occupantsOf(state, job, worker).some(overtakes));
}
