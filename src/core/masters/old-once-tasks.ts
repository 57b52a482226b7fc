// Below level 12, the digest covers a list of the tasks that have begun a step with `once`. Only masters of 0.11.0 read
// it, but all masters must agree on it. It is dropped when the level rises.

import { parentOf } from "../flows/families.ts";
import type { Job, State } from "../state.ts";
import { forgetsOnceTasks } from "./old-rules.ts";

const tasksMax = 1_000;

export function listOnceTask(state: State, job: Job): void {
  if (forgetsOnceTasks(state)) return;
  listTask(state, job.spec.task, "own");
  for (let above = parentOf(state, job); above; above = parentOf(state, above))
    listTask(state, above.spec.task, "below");
}

export function listTask({ oldOnceTasks: tasks }: State, task: string, use: "own" | "below"): void {
  if (tasks.has(task) ? tasks.get(task) === "own" : tasks.size < tasksMax) tasks.set(task, use);
}
