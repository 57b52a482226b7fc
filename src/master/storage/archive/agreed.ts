// Describes the cluster's state at the last batch on which an archive and its journal agree, so that the archive's
// thread can rewind to it.

import type { State } from "../../../core/state.ts";

export interface Agreed {
  readonly index: number;
  readonly wall: number;
  /** The number that the next job will get. */
  readonly nextJob: number;
  /** The fields of each `AgreedJob` in turn. As objects, a large backlog would not fit in memory. */
  readonly jobs: ArrayLike<number>;
}

export interface AgreedJob {
  readonly number: number;
  readonly tasks: number;
  readonly hasEnded: boolean;
}

const fieldsPerJob = 3;

export function agreedOn({ index, wall, nextJob, jobs }: State): Agreed {
  const fields = new Float64Array(jobs.size * fieldsPerJob);
  let at = 0;
  for (const { number, tasks, ended } of jobs.scan()) {
    fields.set([number, tasks.count, Number(ended !== "")], at);
    at += fieldsPerJob;
  }
  return { index, wall, nextJob, jobs: fields };
}

export function* agreedJobs({ jobs }: Agreed): Generator<AgreedJob> {
  for (let at = 0; at < jobs.length; at += fieldsPerJob)
    yield { number: jobs[at] ?? 0, tasks: jobs[at + 1] ?? 0, hasEnded: jobs[at + 2] === 1 };
}
