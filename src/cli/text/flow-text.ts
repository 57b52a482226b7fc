// Words for tasks that ask or sleep, shared by the commands that show jobs and tasks.

import type { JobView, TaskView } from "../../client/index.ts";
import { plural, shortId } from "./format.ts";
import type { Step } from "./wrap.ts";

/** The API keeps the states `backoff` and `assigned` for these tasks, which would hide what they wait for. */
export function shownState(task: Pick<TaskView, "state" | "asks" | "asleep">): string {
  if (task.asks) return "asking";
  return task.asleep ? "sleeping" : task.state;
}

/** "1 task asks", "2 tasks ask". */
export function askingText(tasks: number): string {
  return plural(tasks, "task asks", "tasks ask");
}

/** Suggests commands for a job whose tasks ask. */
export function askingSteps(job: Pick<JobView, "id" | "tasks">): readonly Step[] {
  const id = shortId(job.id);
  const look: Step =
    job.tasks === 1
      ? ["logs", `skein logs ${id}`]
      : ["which", `skein task list ${id} --filter asks:true`];
  return [look, ["retry", `skein job retry ${id}`]];
}

/** Suggests the two answers to a task that asks. */
export function answerSteps({ job, task }: Pick<TaskView, "job" | "task">): readonly Step[] {
  const name = `${shortId(job)}/${task}`;
  return [
    ["retry", `skein task retry ${name}`],
    ["give up", `skein task cancel ${name}`],
  ];
}
