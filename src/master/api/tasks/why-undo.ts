// Adds to the explanation of a task what has become of its undo, or which task it undoes.

import { parseError } from "../../../core/jobs/parse-error.ts";
import type { Job, State } from "../../../core/state.ts";
import { taskName } from "../../../protocol/ids.ts";
import { limits } from "../../../protocol/limits.ts";
import { endReasons } from "../../../protocol/model.ts";
import { hasStepRetry } from "../../../protocol/model/steps.ts";
import { sentenceTime } from "../../../text/local-times.ts";
import { duration, shortId } from "../../../text/format.ts";
import type { WhyView } from "../../../protocol/views.ts";
import type { AttemptRecord } from "../../storage/archive/archive.ts";
import type { ApiContext } from "../http/handler.ts";
import { findJob, readJob } from "../jobs/lookup.ts";
import { undoOfTask } from "../../records/undo-views.ts";
import { jobView, specOfRow, viewOfRow } from "../jobs/view.ts";
import type { UndoView } from "../../../protocol/apps/step-views.ts";
import { retryRiskText } from "./why-retry.ts";

/** Only the last attempt's error shows that an undo is being retried beyond its limit of attempts (Q36). */
export function withOutage(view: WhyView, attempts: readonly AttemptRecord[]): WhyView {
  const last = view.phase === "retrying" ? attempts.at(-1) : undefined;
  if (!last?.error || !hasStepRetry(last.error)) return view;
  // A task can write its own report, so this may be any value. Spreading is safe for all of them.
  const { step, untilWall }: Record<string, unknown> = {
    ...(parseError(last.error).stepRetry as object),
  };
  if (typeof untilWall !== "number" || Number.isNaN(new Date(untilWall).getTime())) return view;
  const verdict = `Its step ${JSON.stringify(step)} keeps failing. It is retried at least every ${duration(limits.undoOutageBackoffMs)} until ${sentenceTime(untilWall)}, and then the undo fails.`;
  // The sentence about its backoff would count its attempts, which no longer limit it.
  const others = view.reasons.filter(({ text }) => text !== view.verdict);
  return {
    ...view,
    verdict,
    reasons: [{ rule: "backoff", text: verdict, workers: [] }, ...others],
  };
}

export async function withUndo(
  context: ApiContext,
  at: { readonly job: number; readonly task: number },
  view: WhyView,
): Promise<WhyView> {
  const { undoOf, isOwed } = await readJob(
    context,
    at.job,
    (job, state) => ({ undoOf: job.spec.undoOf, isOwed: hasFailed(state, job) }),
    (row) => ({ undoOf: specOfRow(row).undoOf, isOwed: false }),
  );
  if (undoOf) {
    const text = `It is the undo of task ${taskName(undoOf.job, undoOf.task)}.`;
    const told = adding(view, "undoOf", text);
    if (!isOwed) return told;
    const dismiss = `If it cannot succeed, reverse the work manually and dismiss it: skein job delete ${shortId(undoOf.job)}`;
    return adding(told, "undoDismiss", dismiss);
  }
  if (view.state !== "failed" && view.state !== "cancelled") return view;
  // The rest of the explanation says so if the archive cannot be read.
  const undo = await undoOfTask(context.master, at).catch(() => undefined);
  if (!undo) return view;
  const { job, state } = undo;
  const told = adding(view, "undo", undoText(undo));
  if (job === null || (state !== "failed" && state !== "cancelled")) return told;
  const own = await readJob(context, await findJob(context, job), jobView, viewOfRow);
  const warning = await retryRiskText(context, own);
  if (warning !== undefined) return adding(told, "undoRetry", warning);
  const command = `skein job retry ${shortId(job)}`;
  const { outcome } = await context.master.archive
    .task(own.number, 0)
    .catch(() => ({ outcome: undefined }));
  const isRejected = outcome?.code === endReasons.badInput.code;
  if (isRejected && own.app === undefined) {
    const why = "The undo rejects its input, and a retry has the same input and code.";
    return adding(told, "undoRetry", `${why} Reverse the work manually.`);
  }
  const text = isRejected
    ? "Deploy a schema that accepts the input, and then retry the undo."
    : "Retry the undo.";
  return { ...told, change: [{ text, command }] };
}

/** Whether this undo has failed or was cancelled, and has not been retried or dismissed. */
function hasFailed({ failedUndos }: State, undo: Job): boolean {
  return undo.ended !== "" && failedUndos.has(undo.number);
}

function undoText({ job, state, waitsFor }: UndoView): string {
  if (job === null) return `Its undo has not started. It is waiting for ${waitsFor}.`;
  if (state === "succeeded") return `Its undo, job ${job}, has succeeded.`;
  const how =
    state === "failed"
      ? "has failed"
      : state === "cancelled"
        ? "was cancelled"
        : "has not finished";
  return `Its undo, job ${job}, ${how}: skein why ${shortId(job)}`;
}

function adding(view: WhyView, rule: string, text: string): WhyView {
  return { ...view, reasons: [...view.reasons, { rule, text, workers: [] }] };
}
