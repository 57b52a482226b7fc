// The sentences about a task's undo that is due.

import { isTerminating, workerOf } from "../columns.ts";
import { jobNumbered } from "../invariants.ts";
import type { Job, State } from "../state.ts";
import { allSteps } from "../steps/steps.ts";

/** Completes "The undo waits for …". It names one obstacle, and follows a child down to what holds that up. */
export function undoWaitText(state: State, job: Job, task: number): string {
  if (isTerminating(job.tasks, task)) {
    const worker = state.workers.get(workerOf(job.tasks, task))?.info.id;
    return `the task's last attempt to stop on worker ${worker}`;
  }
  const [child] = job.flow?.families.get(task)?.children.keys() ?? [];
  if (child === undefined) return "the undos that are ahead of it";
  return childText(state, jobNumbered(state, child));
}

function childText(state: State, child: Job): string {
  const name = `the child ${child.id} (${child.spec.task})`;
  if (child.ended === "" || child.tasks.terminating > 0) return `${name} to stop`;
  for (const { children } of child.flow?.families.values() ?? []) {
    for (const below of children.keys()) return childText(state, jobNumbered(state, below));
  }
  for (const { undo } of allSteps(child)) {
    if (undo?.kind !== "running") continue;
    return `job ${jobNumbered(state, undo.job).id}, the undo of ${name}, to finish`;
  }
  return `the undo of ${name}`;
}
