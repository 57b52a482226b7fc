// Task counts and suggested next steps, shared by the commands that show jobs.

import type { JobView, TaskView } from "../../client/index.ts";
import { isEndState, taskStates } from "../../protocol/model.ts";
import { count, shortId } from "./format.ts";
import { state } from "./render.ts";
import type { Style } from "./style.ts";
import type { Step } from "./wrap.ts";

export function hasEnded({ state: word }: Pick<JobView | TaskView, "state">): boolean {
  return isEndState(word);
}

export function doneTasks({ counts }: Pick<JobView, "counts">): number {
  return counts.succeeded + counts.failed + counts.cancelled;
}

/** Tasks that cannot succeed any more. */
export function lostTasks({ counts }: Pick<JobView, "counts">): number {
  return counts.failed + counts.cancelled;
}

/** Formats the nonzero counts: "3 ready, 2 assigned, 995 succeeded". */
export function countsText(counts: JobView["counts"], style: Style): string {
  const parts = taskStates.flatMap((word) =>
    counts[word] ? [`${count(counts[word])} ${state(word, style)}`] : [],
  );
  return parts.join(", ") || "none";
}

/** Like `countsText`, but counts the tasks that ask apart from those in backoff. */
export function jobCountsText(
  {
    counts,
    asks,
  }: Pick<JobView, "counts"> & { readonly asks?: { readonly tasks: number } | undefined },
  style: Style,
): string {
  if (!asks) return countsText(counts, style);
  const asking = `${count(asks.tasks)} ${state("asking", style)}`;
  const others = countsText({ ...counts, backoff: counts.backoff - asks.tasks }, style);
  return others === "none" ? asking : `${asking}, ${others}`;
}

export interface FailedJob {
  readonly id: string;
  readonly tasks: number;
  readonly counts: Pick<JobView["counts"], "failed" | "cancelled">;
}

/** Suggests commands for a job that did not succeed. */
export function failedSteps(job: FailedJob): readonly Step[] {
  const id = shortId(job.id);
  const bad = job.counts.failed > 0 ? "failed" : "cancelled";
  const look: Step =
    job.tasks === 1
      ? ["logs", `skein logs ${id}`]
      : ["which", `skein task list ${id} --state ${bad}`];
  return [look, ["retry", `skein job retry ${id}`]];
}
