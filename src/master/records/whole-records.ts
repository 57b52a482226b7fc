// Reads the records of a task from the archive, and refuses to answer with some of them missing (Q7).

import { SkeinError } from "../../protocol/errors.ts";
import type { StepRecord } from "../../protocol/model/steps.ts";
import type { JobRow } from "../storage/archive/archive.ts";
import { rangesText } from "../storage/store-error.ts";
import type { Master } from "../wiring/parts.ts";

/**
 * Returns the records after number `after`. `count` is the task's number of records according to the state.
 * @throws SkeinError `archive_gone` if any of them is missing
 */
export async function wholeRecords(
  { archive }: Master,
  { job, task }: { readonly job: number; readonly task: number },
  { after, count }: { readonly after: number; readonly count: number },
): Promise<StepRecord[]> {
  const rows = await archive.steps(job, task, after);
  if (after + rows.length < count || rows.some(({ n }, i) => n !== after + i + 1)) {
    const why =
      archive.lacks.length > 0 ? ` It is missing batches ${rangesText(archive.lacks)}.` : "";
    throw new SkeinError(
      "archive_gone",
      `The leader's archive is missing some of this task's steps.${why}`,
      {
        hint: "`skein status` says whether the archive can be repaired. If not, cancel the job.",
      },
    );
  }
  return rows.map(({ n: _n, wall: _wall, ...record }) => record);
}

/**
 * Whether the archive may be missing the last records of an ended task. The state no longer has their count, so the only
 * evidence is a missing outcome or attempt.
 */
export async function mayLackLast(
  { archive }: Master,
  job: number,
  task: number,
): Promise<boolean> {
  if (archive.lacks.length === 0) return false;
  const { outcome, attempts } = await archive.task(job, task);
  return !outcome || attempts.length < outcome.attempt - 1;
}

/**
 * Whether the job may have existed during batches that the archive is missing. `mayLackLast` cannot detect a lost event
 * that was the task's last record, because an event is recorded without an attempt.
 */
export async function mayHaveLivedInGap({ archive }: Master, job: JobRow): Promise<boolean> {
  const gap = archive.lacks.findLast(({ first }) => first <= (job.endedIndex ?? Infinity));
  if (!gap) return false;
  // A row does not know the batch that created its job, so the time of the first event after the gap decides.
  const { rows } = await archive.timelineAfter({ index: gap.last + 1, n: 0 }, 1);
  return !rows.some(
    (row) => row.wall < job.created || (row.kind === "job.created" && row.job === job.id),
  );
}
