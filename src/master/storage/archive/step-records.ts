// The records of steps and events, as the archive takes and returns them.

import type { JobNumber, TaskNumber } from "../../../protocol/ids.ts";
import type { StepRecord } from "../../../protocol/model/steps.ts";

export interface StepReads {
  /** The records of a task's steps whose numbers are above `after`, in order. */
  steps(job: JobNumber, task: TaskNumber, after: number): Promise<readonly ArchivedStep[]>;
  /** The tasks of a job that have records, ascending. */
  steppedTasks(job: JobNumber): Promise<readonly TaskNumber[]>;
  /** Those of these jobs that the retry of a parent may need (needed-children.ts). With `by`, only that job's records count. */
  neededChildren(jobs: readonly JobNumber[], by?: JobNumber): Promise<readonly JobNumber[]>;
}

/** The records first … first + records.length - 1 of a task. */
export interface StepsRecorded {
  readonly kind: "steps";
  readonly job: JobNumber;
  readonly task: TaskNumber;
  readonly first: number;
  readonly records: readonly StepRecord[];
}

export interface ArchivedStep extends StepRecord {
  /** A task's records are numbered from 1. An archive that has skipped batches may have gaps. */
  readonly n: number;
  /** The wall-clock time of its batch. */
  readonly wall: number;
}

/** What these records add to the archive's size. */
export function bytesOfRecords({ records }: StepsRecorded): number {
  return records.reduce(
    (sum, { name, value, call }) =>
      sum + (call ? 128 : 48) + (call?.timing ? 48 : 0) + name.length + value.length,
    0,
  );
}
