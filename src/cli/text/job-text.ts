// Task counts and suggested next steps, shared by the commands that show jobs.

import { shellWord } from "../../protocol/command-line.ts";
import type { JobView, TaskView } from "../../client/index.ts";
import { isEndState, taskStates } from "../../protocol/model.ts";
import { count, plural, shortId } from "../../protocol/text.ts";
import { state } from "./render.ts";
import type { Style } from "./style.ts";
import type { Suggestion } from "./wrap.ts";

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

interface Counted extends Pick<JobView, "counts" | "asleep"> {
  readonly asks?: { readonly tasks: number } | undefined;
  readonly suspended?: { readonly tasks: number } | undefined;
}

/** Like `countsText`, but counts the tasks that ask, sleep or are suspended apart from the others. */
export function jobCountsText(job: Counted, style: Style): string {
  const { counts, asks, asleep = 0 } = job;
  const suspended = job.suspended?.tasks ?? 0;
  const asking = asks?.tasks ?? 0;
  const apart = Object.entries({ held: asking, sleeping: asleep, suspended }).flatMap(([word, n]) =>
    n > 0 ? [`${count(n)} ${state(word, style)}`] : [],
  );
  const rest = { backoff: counts.backoff - asking - suspended, assigned: counts.assigned - asleep };
  const others = countsText({ ...counts, ...rest }, style);
  return (others === "none" && apart.length > 0 ? apart : [...apart, others]).join(", ");
}

export interface FailedJob {
  readonly id: string;
  readonly tasks: number;
  readonly counts: Pick<JobView["counts"], "failed" | "cancelled">;
  readonly undos?: JobView["undos"];
}

/** Suggests commands for a job that did not succeed. */
export function failedSteps(job: FailedJob, from?: string): readonly Suggestion[] {
  const id = shortId(job.id);
  const bad = job.counts.failed > 0 ? "failed" : "cancelled";
  const look: Suggestion =
    job.tasks === 1
      ? ["logs", `skein logs ${id}`]
      : ["which", `skein task list ${id} --state ${bad}`];
  // An undo that has not succeeded comes first.
  const undo = job.undos?.items[0];
  if (!undo) return [look, retryStep(id, from)];
  if (undo.state === "succeeded") return [look, ["retry", `skein job retry ${id} --from-start`]];
  if (undo.job === null || !isEndState(undo.state)) return [look];
  return [look, ["retry undo", `skein job retry ${shortId(undo.job)}`]];
}

/** `from` names the step whose failure a plain retry would replay. */
export function retryStep(job: string, from: string | undefined): Suggestion {
  const where = from === undefined ? "" : ` --from ${shellWord(from)}`;
  return ["retry", `skein job retry ${shortId(job)}${where}`];
}

/** The API keeps the states `backoff` and `assigned` for these tasks, which would hide what they wait for. */
export function shownState(
  task: Pick<TaskView, "state" | "asks" | "asleep" | "suspended">,
): string {
  if (task.suspended) return "suspended";
  if (task.asks) return "held";
  return task.asleep ? "sleeping" : task.state;
}

/** "1 task is held for a manual retry". */
export function heldText(tasks: number): string {
  return `${plural(tasks, "task is", "tasks are")} held for a manual retry`;
}

/** Suggests commands for a job whose tasks ask. */
export function askingSteps(job: Pick<JobView, "id" | "tasks">): readonly Suggestion[] {
  const id = shortId(job.id);
  const look: Suggestion =
    job.tasks === 1
      ? ["logs", `skein logs ${id}`]
      : ["which", `skein task list ${id} --filter asks:true`];
  return [look, ["retry", `skein job retry ${id}`]];
}

/** Suggests the two answers to a task that asks. */
export function answerSteps({ job, task }: Pick<TaskView, "job" | "task">): readonly Suggestion[] {
  const name = `${shortId(job)}/${task}`;
  return [
    ["retry", `skein task retry ${name}`],
    ["give up", `skein task cancel ${name}`],
  ];
}
