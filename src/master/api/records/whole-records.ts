// Reads the records of a task from the archive, and refuses to answer with some of them missing (Q7).

import { SkeinError } from "../../../protocol/errors.ts";
import type { StepRecord } from "../../../protocol/model.ts";
import { rangesText } from "../../storage/store-error.ts";
import type { Master } from "../../wiring/parts.ts";

/** The records after `after`, of which the state knows those up to `count`. @throws SkeinError `archive_gone` */
export async function wholeRecords(
  { archive }: Master,
  { job, task }: { readonly job: number; readonly task: number },
  { after, count }: { readonly after: number; readonly count: number },
): Promise<StepRecord[]> {
  const rows = await archive.steps(job, task, after);
  if (after + rows.length < count || rows.some(({ n }, i) => n !== after + i + 1)) {
    const why = archive.lacks.length > 0 ? ` It lacks batches ${rangesText(archive.lacks)}.` : "";
    throw new SkeinError("archive_gone", `The leader's archive lacks steps of this task.${why}`, {
      hint: "Let a master with a whole archive lead: `skein master step-down`. Or cancel the job.",
    });
  }
  return rows.map(({ type, name, value }) => ({ type, name, value }));
}

/** The count of an ended task's records is gone, so only its attempts show that the last ones may be missing. */
export async function mayLackLast(
  { archive }: Master,
  job: number,
  task: number,
): Promise<boolean> {
  if (archive.lacks.length === 0) return false;
  const { outcome, attempts } = await archive.task(job, task);
  return !outcome || attempts.length < outcome.attempt - 1;
}
