// Says why the retry of an ended job would be refused, or what it risks. Whatever suggests a retry asks here first.

import { asError } from "../../../../lib/as-error.ts";
import { incompleteJob } from "../../../../protocol/errors.ts";
import type { JobView } from "../../../../protocol/views.ts";
import { verdict } from "../../../lineage/verdict.ts";
import type { ApiContext } from "../../http/handler.ts";
import { storedJob } from "../lookup.ts";
import { loadForRetry } from "./findings.ts";

/** The dashboard polls a job, so the rest of a large lineage is left to the retry itself. */
const jobsReadMax = 100;

type RetryWarning = Pick<JobView, "retryWarning" | "retryRefused">;

export async function retryWarningOf(context: ApiContext, job: JobView): Promise<RetryWarning> {
  const { number, id, state, retriedBy } = job;
  if (state !== "failed" && state !== "cancelled") return {};
  if (retriedBy !== undefined)
    return { retryWarning: `Job ${id} has already been retried by job ${retriedBy}.` };
  if (job.incomplete)
    return { retryWarning: incompleteJob("conflict", job).message, retryRefused: true };
  try {
    const stored = await storedJob(context, number);
    const lineage = await loadForRetry(context.master, stored, jobsReadMax);
    const { refusal, warnings } = verdict(lineage, {
      kind: "retry",
      startsOver: false,
      isBulk: false,
    });
    if (refusal)
      return { retryWarning: [refusal.message, ...warnings].join(" "), retryRefused: true };
    return warnings.length > 0 ? { retryWarning: warnings.join(" ") } : {};
  } catch (error) {
    // The job is worth showing even if the archive is in trouble.
    return {
      retryWarning: `Skein cannot check whether a retry is safe: ${asError(error).message}`,
    };
  }
}
