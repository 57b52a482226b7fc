// Says why the retry of an ended job would be refused, or could harm a successor. Whatever suggests a retry asks here
// first. The checks are those of the retry itself, except for those that read the records of every task.

import { wholeSpec } from "../../../../core/jobs/kinds.ts";
import { checkRetry } from "../../../../core/undos/retries.ts";
import { asError } from "../../../../lib/as-error.ts";
import { incompleteJob, SkeinError } from "../../../../protocol/errors.ts";
import type { JobView } from "../../../../protocol/views.ts";
import { readState } from "../../../deciding/loop/propose.ts";
import { ancestorsOf } from "../../../storage/archive/job-ancestors.ts";
import type { ApiContext } from "../../http/handler.ts";
import { seeJob } from "../lookup.ts";
import { specOfRow } from "../view.ts";
import { refusalIfUndoOwed } from "./owed-undos.ts";
import { checkParents } from "./runs.ts";
import { checkNotReversed, refusalIfSuperseded } from "./superseded.ts";

/** The dashboard polls a job, so the records of a large one are left to the retry itself. */
const tasksReadMax = 100;

type RetryWarning = Pick<JobView, "retryWarning" | "retryRefused">;

export async function retryWarningOf(context: ApiContext, job: JobView): Promise<RetryWarning> {
  const { number, id, state, retriedBy } = job;
  if (state !== "failed" && state !== "cancelled") return {};
  if (retriedBy !== undefined)
    return { retryWarning: `Job ${id} has already been retried by job ${retriedBy}.` };
  if (job.incomplete)
    return { retryWarning: incompleteJob("conflict", job).message, retryRefused: true };
  const { master } = context;
  try {
    const source = { number, id, spec: await seeJob(context, number, wholeSpec, specOfRow) };
    const ancestors = await ancestorsOf(master.archive, source.spec);
    await checkNotReversed(master, source, ancestors);
    await checkParents(master, source);
    const refusal =
      (await readState(master, (now) => checkRetry(now, { ...source.spec, retryOf: id }))) ??
      (await refusalIfUndoOwed(master, source, tasksReadMax));
    const superseded = await refusalIfSuperseded(master, source, ancestors);
    const retryWarning = [refusal, superseded].flatMap((one) => one?.message ?? []).join(" ");
    return retryWarning === "" ? {} : { retryWarning, ...(refusal && { retryRefused: true }) };
  } catch (error) {
    if (error instanceof SkeinError && error.code === "conflict")
      return { retryWarning: error.message, retryRefused: true };
    // The job is worth showing even if the archive is in trouble.
    return {
      retryWarning: `Skein cannot check whether a retry is safe: ${asError(error).message}`,
    };
  }
}
