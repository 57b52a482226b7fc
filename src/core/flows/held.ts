// Identifies held tasks (F9). A held task is in the state `backoff`, and its column `reason` says how it failed.

import { taskState } from "../../protocol/model.ts";
import { stateOf } from "../columns.ts";
import type { Job } from "../state.ts";

export function isHeld({ tasks }: Pick<Job, "tasks">, task: number): boolean {
  return stateOf(tasks, task) === taskState.backoff && (tasks.run?.reason[task] ?? 0) !== 0;
}

/** How many of the job's tasks are held, and when they end as failed. */
export function heldTasksOf({
  flow,
}: Pick<Job, "flow">): { tasks: number; untilWall: number } | undefined {
  return flow && flow.held > 0 ? { tasks: flow.held, untilWall: flow.heldUntilWall } : undefined;
}
