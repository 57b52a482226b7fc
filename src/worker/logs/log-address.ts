// Names an attempt's log, in memory and on the disk.

import { join } from "node:path";
import { jobIdPattern, type JobId, type TaskNumber } from "../../protocol/ids.ts";

export interface AttemptAddress {
  readonly job: JobId;
  readonly task: TaskNumber;
  readonly attempt: number;
  /** The log keeps only its newest output. */
  readonly rolls?: true;
}

/** Whether the address is safe to use in a path. */
export function isAddress({ job, task, attempt }: AttemptAddress): boolean {
  return jobIdPattern.test(job) && Number.isInteger(task) && Number.isInteger(attempt);
}

/** Most logs are those of small jobs. Their key needs no new string, whose hash would have to be computed. */
export function keyOf({ job, task, attempt }: AttemptAddress): string {
  return task === 0 && attempt === 1 ? job : `${job}/${task}.${attempt}`;
}

/** The file that the log has once it is long. */
export function logFile(folder: string, { job, task, attempt }: AttemptAddress): string {
  return join(folder, job, `${task}.${attempt}.log`);
}
