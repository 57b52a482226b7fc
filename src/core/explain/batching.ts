// Explains what a batched task is waiting for, or which batch it is running in.

import { taskState } from "../../protocol/model.ts";
import { count, plural, timeLeft } from "../../text/format.ts";
import { isDue, waitQueueOf, settingsOf } from "../batching/wait-queues.ts";
import { isOnWorker, memberOf } from "../batching/members.ts";
import { stateOf } from "../columns.ts";
import type { BatchWaitQueue, Job, State } from "../state.ts";

/** The wait queue of a ready job, unless a batch may start from it. */
export function fillingWaitQueueOf(state: State, job: Job): BatchWaitQueue | undefined {
  const waitQueue = job.spec.batch && waitQueueOf(state, job);
  return waitQueue && !isDue(state, waitQueue) ? waitQueue : undefined;
}

/** For a ready task. */
export function fillingText(state: State, job: Job, time: number): string | undefined {
  const waitQueue = fillingWaitQueueOf(state, job);
  if (!waitQueue) return undefined;
  const has = `${count(waitQueue.ready)} of ${plural(settingsOf(state, job).size, "input")}`;
  return `It is waiting for its batch to fill, which has ${has} and starts in ${timeLeft(Math.max(0, waitQueue.dueAt - time))} at the latest.`;
}

export function batchText(state: State, job: Job, task: number): string | undefined {
  const member = memberOf(state, job, task);
  if (!member) return undefined;
  const { members, run } = member.batch;
  const batch = `a batch of ${plural(members.length, "input")}`;
  if (run) {
    const head = state.jobs.peek(run.head[0]);
    const log = `${head?.id}${run.head[1] > 0 ? `/${run.head[1]}` : ""}`;
    const is = isOnWorker(member) ? "It is in" : "Its input is in";
    return `${is} ${batch} that is running, and whose output is in the log of ${log}.`;
  }
  const isLeft = stateOf(job.tasks, task) >= taskState.succeeded;
  return `${isLeft ? "Its input is still in" : "It is in"} ${batch} that will run again with the same inputs and idempotency key.`;
}
