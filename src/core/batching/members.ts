// Tracks the members of input batches through their tasks' transitions (tasks.ts). settle.ts handles the consequences for
// the batch as a whole, before the same entry has been fully applied.

import { isEnded } from "../columns.ts";
import { jobNumbered, present } from "../invariants.ts";
import { isPacked, isStopping } from "../packing/scanned.ts";
import type { Job, Queue, ScannedJob, State } from "../state.ts";
import type { InputBatch, Member } from "./input-batch.ts";

export function memberOf(
  { batching }: State,
  { number }: Pick<Job, "number">,
  task: number,
): Member | undefined {
  return batching.byJob.get(number)?.get(task);
}

export function isOnWorker({ status }: Member): boolean {
  return status === "running" || status === "answered";
}

export function addMember(state: State, member: Member): void {
  const { batching } = state;
  const { batch, job, task } = member;
  batching.byJob.set(job, (batching.byJob.get(job) ?? new Map<number, Member>()).set(task, member));
  batching.members++;
  batch.members.push(member);
  count(state, member, 1);
}

/** The caller removes it from `members`. */
export function forgetMember(state: State, member: Member): void {
  const { batching } = state;
  const ofJob = present(batching.byJob.get(member.job), "the members of a job");
  ofJob.delete(member.task);
  if (ofJob.size === 0) batching.byJob.delete(member.job);
  batching.members--;
  count(state, member, -1);
}

export function setStatus(state: State, member: Member, status: Member["status"]): void {
  const { batch } = member;
  const wasOnWorker = isOnWorker(member);
  count(state, member, -1);
  member.status = status;
  count(state, member, 1);
  if (batch.running === 0 && (wasOnWorker || batch.pending === 0))
    state.batching.changed.add(batch);
}

function count(state: State, member: Member, sign: 1 | -1): void {
  const { batch } = member;
  if (member.status === "pending") batch.pending += sign;
  if (!isOnWorker(member)) return;
  batch.running += sign;
  state.batching.running += sign;
  queueOf(state, batch).batched += sign;
}

export function queueOf({ queues }: State, { queue }: InputBatch): Queue {
  return present(queues.get(queue), "the queue of a batch");
}

/** Whether the task takes a permit: it is either the head of its batch, or in no batch. */
export function takesPermit(state: State, job: Job, task: number): boolean {
  const head = memberOf(state, job, task)?.batch.run?.head;
  return !head || (head[0] === job.number && head[1] === task);
}

/** Returns a job outside `among` for which one of this job's batches runs or may restart. */
export function unfinishedBeside(
  { batching, jobs }: State,
  number: number,
  among: Pick<ReadonlySet<number>, "has">,
): ScannedJob | undefined {
  const batches = new Set(
    batching.byJob
      .get(number)
      ?.values()
      .map(({ batch }) => batch),
  );
  for (const { members } of batches) {
    for (const { job, task, status } of members) {
      if (job === number || among.has(job) || status === "answered" || status === "done") continue;
      const other = present(jobs.peek(job), "the job of a member");
      if (isPacked(other) || !(isStopping(other) || isEnded(other.tasks, task))) return other;
    }
  }
  return undefined;
}

/** Whether the task is in a batch that still runs for a task that has not ended. The batch uses the task token of its head. */
export function isBatchWanted(state: State, job: Job, task: number): boolean {
  const members = memberOf(state, job, task)?.batch.members ?? [];
  return members.some(
    (one) => isOnWorker(one) && !isEnded(jobNumbered(state, one.job).tasks, one.task),
  );
}
