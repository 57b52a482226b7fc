// Task counts and suggested next steps, shared by the commands that show jobs.

import { shellWord } from "../../text/shell/command-line.ts";
import type { JobView, TaskView } from "../../client/index.ts";
import { incompleteJob } from "../../protocol/errors.ts";
import { isEndState } from "../../protocol/model.ts";
import { plural, shortId } from "../../text/format.ts";
import { paintedCounts } from "./render.ts";
import type { Style } from "./style.ts";
import type { Suggestion } from "./wrap.ts";
import { shownCounts } from "../../display/job-counts.ts";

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

export function closedBySilenceText({ id, tasks }: Pick<JobView, "id" | "tasks">): string {
  return `Job ${shortId(id)} was closed after ${plural(tasks, "input")}, because its client had stopped responding. Submit any missing inputs as a new job.`;
}

export function incompleteText(
  job: Pick<JobView, "id" | "tasks" | "retryOf">,
  { symbols }: Style,
): string {
  const { message, hint } = incompleteJob("job_closed", { ...job, id: shortId(job.id) });
  return `${symbols.fail} ${message} ${hint}`;
}

export function jobCountsText(job: Parameters<typeof shownCounts>[0], style: Style): string {
  return paintedCounts(shownCounts(job), style);
}

export interface FailedJob {
  readonly id: string;
  readonly tasks: number;
  readonly counts: Pick<JobView["counts"], "failed" | "cancelled">;
  readonly undos?: JobView["undos"];
  readonly retryWarning?: JobView["retryWarning"];
}

/** Suggests commands for a job that did not succeed. */
export function failedSteps(job: FailedJob, from?: string): readonly Suggestion[] {
  const id = shortId(job.id);
  const bad = job.counts.failed > 0 ? "failed" : "cancelled";
  const inspect: Suggestion =
    job.tasks === 1
      ? ["logs", `skein logs ${id}`]
      : ["which", `skein task list ${id} --state ${bad}`];
  // An undo that has not succeeded comes first.
  const undo = job.undos?.items[0];
  if (undo && undo.state !== "succeeded") {
    if (undo.job === null || !isEndState(undo.state)) return [inspect];
    // That explanation suggests a retry only if no successor has started.
    return [inspect, ["check undo", `skein why ${shortId(undo.job)}`]];
  }
  if (job.retryWarning !== undefined) return [inspect];
  return [inspect, undo ? fromStartStep(id) : retryStep(id, from)];
}

export function fromStartStep(job: string): Suggestion {
  return ["retry", `skein job retry ${shortId(job)} --from-start`];
}

/** `from` names the step whose failure a plain retry would replay. */
export function retryStep(job: string, from: string | undefined): Suggestion {
  const where = from === undefined ? "" : ` --from ${shellWord(from)}`;
  return ["retry", `skein job retry ${shortId(job)}${where}`];
}

/** "1 task is held for a manual retry". */
export function heldText(tasks: number): string {
  return `${plural(tasks, "task is", "tasks are")} held for a manual retry`;
}

/** Suggests commands for a job with held tasks. */
export function heldJobSteps(job: Pick<JobView, "id" | "tasks">): readonly Suggestion[] {
  const id = shortId(job.id);
  const inspect: Suggestion =
    job.tasks === 1
      ? ["logs", `skein logs ${id}`]
      : ["which", `skein task list ${id} --filter asks:true`];
  return [inspect, ["retry", `skein job retry ${id}`]];
}

/** Suggests retrying or cancelling a held task. */
export function heldTaskSteps({
  job,
  task,
}: Pick<TaskView, "job" | "task">): readonly Suggestion[] {
  const name = `${shortId(job)}/${task}`;
  return [
    ["retry", `skein task retry ${name}`],
    ["give up", `skein task cancel ${name}`],
  ];
}
