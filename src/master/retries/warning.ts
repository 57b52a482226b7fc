// Explains why the retry of an ended job would be refused. All code that suggests a retry checks here first.

import { asError } from "../../lib/as-error.ts";
import { incompleteJob, SkeinError } from "../../protocol/errors.ts";
import { shortId } from "../../text/format.ts";
import type { JobView } from "../../protocol/views.ts";
import type { Risk } from "../lineage/verdict.ts";
import type { JobJson } from "../storage/archive/job-json.ts";
import type { Master } from "../wiring/parts.ts";
import { undosOfJob } from "../records/undo-views.ts";
import { judgeRetry } from "./checks.ts";
import { loadForRetry } from "./findings.ts";
import { Repeats } from "./repeats.ts";

/** The dashboard polls a job, so the rest of a large lineage is left to the retry itself. */
const jobsReadMax = 100;

type RetryWarning = Pick<JobView, "retryWarning" | "retryRefused" | "retryNeedsForce">;

export async function retryWarningOf(
  master: Master,
  job: JobView,
  load: () => Promise<JobJson>,
): Promise<RetryWarning> {
  const { id, state, retriedBy } = job;
  if (state !== "failed" && state !== "cancelled") return {};
  if (retriedBy !== undefined)
    return { retryWarning: `Job ${id} has already been retried by job ${retriedBy}.` };
  if (job.incomplete)
    return { retryWarning: incompleteJob("conflict", job).message, retryRefused: true };
  try {
    const stored = await load();
    const lineage = await loadForRetry(master, stored, jobsReadMax);
    const { refusal, risks } = judgeRetry(master, stored, lineage, { mode: { kind: "resume" } });
    const said = risks.map(({ what }) => what);
    if (refusal) return { retryWarning: [refusal.message, ...said].join(" "), retryRefused: true };
    const restart = await risksOfRestart(master, job, stored);
    if (restart.length > 0) {
      const command = `skein job retry ${shortId(id)} --from-start --force`;
      said.push("It was undone, so a retry starts over.", ...restart.map(({ what }) => what));
      said.push(`If that is safe, use \`${command}\`.`);
    }
    return said.length > 0 ? { retryWarning: said.join(" "), retryNeedsForce: true } : {};
  } catch (error) {
    if (error instanceof SkeinError && error.code === "conflict")
      return { retryWarning: error.message, retryRefused: true };
    // The job is worth showing even if the archive is failing.
    return {
      retryWarning: `Skein cannot check whether a retry is safe: ${asError(error).message}`,
    };
  }
}

/** The only retry of an undone task starts over, so it must not be suggested if that would need `force` (Q25). */
async function risksOfRestart(master: Master, job: JobView, stored: JobJson): Promise<Risk[]> {
  const { undos } = await undosOfJob(master, job);
  const repeats = new Repeats(master, stored, jobsReadMax);
  for (const { task } of undos?.items ?? [])
    await repeats.addTask(task, await master.archive.steps(job.number, task, 0), []);
  return repeats.risks;
}
