// Says why the retry of an ended job would be refused, or what it risks. Whatever suggests a retry asks here first.

import { asError } from "../../../../lib/as-error.ts";
import { incompleteJob } from "../../../../protocol/errors.ts";
import { shortId } from "../../../../protocol/text.ts";
import type { JobView } from "../../../../protocol/views.ts";
import { verdict } from "../../../lineage/verdict.ts";
import type { JobJson } from "../../../storage/archive/job-json.ts";
import type { ApiContext } from "../../http/handler.ts";
import { undosOfJob } from "../../records/undo-views.ts";
import { storedJob } from "../lookup.ts";
import { loadForRetry } from "./findings.ts";
import { lostRetryWarning } from "./lost-retries.ts";
import { onceStepsIn, stepsText } from "./once-steps.ts";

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
    const risks = [...warnings, ...(await restartWarnings(context, job, stored))];
    const lost = context.master.loop.peek((now) => lostRetryWarning(now, stored));
    if (lost) risks.push(lost);
    return risks.length > 0 ? { retryWarning: risks.join(" ") } : {};
  } catch (error) {
    // The job is worth showing even if the archive is in trouble.
    return {
      retryWarning: `Skein cannot check whether a retry is safe: ${asError(error).message}`,
    };
  }
}

/** The only retry of an undone task starts over, so it must not be suggested if it would repeat a step with `once` (Q25). */
async function restartWarnings(
  { master }: ApiContext,
  job: JobView,
  stored: JobJson,
): Promise<string[]> {
  if (master.loop.peek(({ onceTasks }) => onceTasks.size === 0)) return [];
  const { undos } = await undosOfJob(master, job);
  const steps = await onceStepsIn(master, stored, undos?.items.map(({ task }) => task) ?? []);
  if (steps.length === 0) return [];
  return [
    `It was undone, so a retry starts over. It repeats steps that have \`once\`: ${stepsText(steps)}.`,
    `If you have verified that they had no effect, use \`skein job retry ${shortId(job.id)} --from-start\`.`,
  ];
}
