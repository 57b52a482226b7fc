// Adds the risks of a plain retry to the explanation of a failed task.

import { shortId } from "../../../text/format.ts";
import type { JobView, WhyView } from "../../../protocol/views.ts";
import type { ApiContext } from "../http/handler.ts";
import { readJob, storedJob } from "../jobs/lookup.ts";
import { replayedBy } from "../../retries/replays.ts";
import { retryWarningOf } from "../../retries/warning.ts";
import { jobView, viewOfRow } from "../jobs/view.ts";
import { remedyText } from "../../records/replay-advice.ts";

/** An undo must run eventually. So unless the risk rules out retrying it, the text also includes the retry command. */
export async function retryRiskText(
  context: ApiContext,
  job: JobView,
): Promise<string | undefined> {
  const { retryWarning: warning, retryRefused } = await retryWarningOf(context.master, job, () =>
    storedJob(context, job.number),
  );
  if (warning === undefined || retryRefused || !job.undoOf || job.retriedBy) return warning;
  return `${warning} If it is safe to run, and the cause of its failure is gone, retry it: skein job retry ${shortId(job.id)} --force`;
}

export async function withRetryAdvice(
  context: ApiContext,
  view: WhyView,
  job: number,
  task: number,
): Promise<WhyView> {
  if (view.state !== "failed" && view.state !== "cancelled") return view;
  const own = await readJob(context, job, jobView, viewOfRow);
  const warning = await retryRiskText(context, own);
  if (warning !== undefined) {
    const reasons = [...view.reasons, { rule: "retry", text: warning, workers: [] }];
    return { ...view, reasons, retry: "none" };
  }
  if (own.ended === null) return { ...view, retry: "none" };
  // A task that is undone runs again only from its start.
  if (view.reasons.some(({ rule }) => rule === "undo")) return { ...view, retry: "fromStart" };
  const { id, tasks, counts, gang } = own;
  if (view.state !== "failed" || gang) return view;
  // `why` has already said so if the archive cannot be read.
  const replayed = await storedJob(context, job)
    .then((stored) => replayedBy(context.master, stored, task))
    .catch(() => undefined);
  if (!replayed) return view;
  const isOnly = tasks - counts.succeeded === 1;
  const text = `A plain retry ${replayed.what}. ${remedyText(id, replayed, isOnly)}`;
  return {
    ...view,
    verdict: `${view.verdict} ${text}`,
    reasons: [...view.reasons, { rule: "replay", text, workers: [] }],
    ...(isOnly && !replayed.isOnce && { retryFrom: replayed.name }),
  };
}
