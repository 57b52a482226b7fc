// Says that a task waits until its job gets more memory.

import { plural } from "../../text/format.ts";
import { hasOutgrown, memoryOf } from "../memory/outgrown.ts";
import { nextMemory, tasksBeforeRaise } from "../memory/raise.ts";
import { quantity } from "../placement/filters.ts";
import { stateOf } from "../columns.ts";
import { taskState } from "../../protocol/model.ts";
import type { Job, State } from "../state.ts";

export function awaitsRaise(job: Job, task: number): boolean {
  const isHalted = job.outgrown?.halts === true && stateOf(job.tasks, task) === taskState.ready;
  return isHalted || hasOutgrown(job, task);
}

export function raiseText(state: State, job: Job, task: number): string {
  const [now, next] = [memoryOf(job), nextMemory(state, job)].map((one) => quantity("memory", one));
  const left = tasksBeforeRaise(job);
  const when = `with ${next} when ${plural(left, "other task")} ${left === 1 ? "has" : "have"} finished`;
  if (hasOutgrown(job, task)) return `It used more than ${now}. It will run again ${when}.`;
  const others = plural(job.outgrown?.tasks.size ?? 0, "task");
  return `${others} of its job used more than ${now}. It will start ${when}.`;
}
