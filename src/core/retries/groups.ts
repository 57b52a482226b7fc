// Groups a job's ready tasks by the workers that they avoid. Placement tries only the first task of each group, so
// retries that wait neither block the job's other tasks nor have to be scanned.
//
// A task enters its group when it becomes ready. It is removed lazily, once it is first and no longer belongs there.

import { taskState } from "../../protocol/model.ts";
import { isSuspect } from "../hosted/suspects.ts";
import { Heap } from "../placement/heap.ts";
import type { Job } from "../state.ts";
import type { JobRetries, TaskRetry } from "./records.ts";

/**
 * A task that fails again on the same worker moves to the next of this many groups. In its old group, its new wait
 * would hold up the tasks behind it, whose waits are over.
 */
const groupsPerSet = 4;

export function retryOf({ retries }: Job, task: number): TaskRetry | undefined {
  return retries?.byTask.get(task);
}

/** Called when a task has become ready. */
export function enterGroup(job: Job, retries: JobRetries, task: number): void {
  const key = groupOf(job, task);
  const group = retries.groups.get(key);
  if (key === "") retries.othersFrom = Math.min(retries.othersFrom, task);
  else if (group) group.push(task);
  else retries.groups.set(key, new Heap([task], (a, b) => a < b));
}

/** The group of the tasks that are not retries is "". */
function groupOf(job: Job, task: number): string {
  const retry = retryOf(job, task);
  if (!retry) return "";
  const workers = retry.failedOn.toSorted((a, b) => a - b);
  // Only the latest worker with a load error counts, which bounds the number of groups. A task that returns early to
  // another such worker loses no attempt.
  const unable = retry.unableOn ? `!${retry.unableOn.at(-1)}` : "";
  return `${workers.join()}${unable}/${retry.repeats % groupsPerSet}${isSuspect(job, task) ? "?" : ""}`;
}

/** The first ready task of each group, in ascending order. Suspects are left out while there are others (H7). */
export function groupHeads(job: Job, retries: JobRetries): number[] {
  const heads = otherHeads(job, retries);
  for (const [key, group] of retries.groups) {
    const isStale = (task: number) =>
      job.tasks.state[task] !== taskState.ready || groupOf(job, task) !== key;
    while (group.first !== undefined && isStale(group.first)) group.pop();
    if (group.first === undefined) retries.groups.delete(key);
    else heads.push(group.first);
  }
  const unsuspected = heads.filter((task) => !isSuspect(job, task));
  return (unsuspected.length > 0 ? unsuspected : heads).toSorted((a, b) => a - b);
}

/** The first ready task that is not a retry, if there is one. It is a suspect only if all of those are. */
function otherHeads(job: Job, retries: JobRetries): number[] {
  const { state, count } = job.tasks;
  const nextFrom = (from: number) => {
    let task = state.subarray(0, count).indexOf(taskState.ready, from);
    while (task >= 0 && retries.byTask.has(task)) task = state.indexOf(taskState.ready, task + 1);
    return task;
  };
  const first = nextFrom(retries.othersFrom);
  retries.othersFrom = first < 0 ? count : first;
  for (let task = first; task >= 0; task = nextFrom(task + 1)) {
    if (!isSuspect(job, task)) return [task];
  }
  return first < 0 ? [] : [first];
}

/** Equal for jobs whose ready tasks avoid the same workers, and empty if none of those tasks is a retry. */
export function groupsKey(job: Job): string {
  if (!job.retries) return "";
  const keys = groupHeads(job, job.retries).map((task) => groupOf(job, task));
  return keys.toSorted().join(";");
}

/** How many of the `count` tasks from `first` on are in one group. */
export function runInGroup(job: Job, first: number, count: number): number {
  const key = groupOf(job, first);
  let length = 1;
  while (length < count && groupOf(job, first + length) === key) length++;
  return length;
}
