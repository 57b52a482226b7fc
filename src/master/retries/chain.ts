// Follows a child through its retries (Q14). Every job has at most one, so its runs form a chain.

import { SkeinError } from "../../protocol/errors.ts";
import type { StepRecord } from "../../protocol/model/steps.ts";
import { jobWithId } from "../lineage/load.ts";
import type { JobJson } from "../storage/archive/job-json.ts";
import type { Master } from "../wiring/parts.ts";
import { fromStartHint } from "../records/retry-copy.ts";

/** A job as the archive has it. The counts of an unfinished one are those of its creation. */
export type Run = JobJson;

/** The child and its retries, oldest first. @throws SkeinError `archive_gone` */
export async function runsOf(
  master: Master,
  { name, value: id }: Pick<StepRecord, "name" | "value">,
): Promise<[Run, ...Run[]]> {
  const find = async (job: string) => {
    const run = await jobWithId(master.archive, job);
    if (run) return run;
    const message = `Job ${job}, which ran step ${JSON.stringify(name)}, is no longer retained, so the step's progress is unknown.`;
    throw new SkeinError("archive_gone", message, { hint: fromStartHint });
  };
  let last = await find(id);
  const runs: [Run, ...Run[]] = [last];
  while (last.retriedBy !== undefined) {
    const next = await find(last.retriedBy);
    if (isIncomplete(last, next)) break;
    runs.push((last = next));
  }
  return runs;
}

type Counted = Pick<Run, "ended" | "tasks"> & {
  readonly counts: Pick<Run["counts"], "succeeded">;
};

/** A retry that ended before it had all its tasks does not count, or the others could never run. */
export function isIncomplete(job: Counted, retry: Counted): boolean {
  return retry.ended !== null && retry.tasks < job.tasks - job.counts.succeeded;
}

/** Returns undefined if a run is gone. The plan refuses a retry that needs such a child. */
export async function lastRunOf(master: Master, child: StepRecord): Promise<Run | undefined> {
  try {
    return (await runsOf(master, child)).at(-1);
  } catch (error) {
    if (error instanceof SkeinError && error.code === "archive_gone") return undefined;
    throw error;
  }
}
