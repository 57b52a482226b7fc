// Applies the entries of input batches, and decides what becomes of a batch whose attempts are over: it restarts as a
// whole if a member still lacks an outcome, and is closed otherwise (R10).

import { taskState } from "../../protocol/model.ts";
import { book, bookBorrower, unbook } from "../accounting.ts";
import { releaseHolds } from "../call-limits/holds.ts";
import { attemptOf, sinceOf, stateOf } from "../columns.ts";
import { isHeld } from "../flows/held.ts";
import { loanOf } from "../flows/loans.ts";
import { jobNumbered, present } from "../invariants.ts";
import { dropIfUnused } from "../jobs/end-job.ts";
import { dropInput } from "../parts.ts";
import { countStarts } from "../rates/rates.ts";
import type { Job, State } from "../state.ts";
import { resumeAt, touch, useKey } from "../tasks.ts";
import type { BatchingEntry, InputBatch, InputBatchStarted, Member } from "./input-batch.ts";
import { addMember, forgetMember, memberOf, queueOf, setStatus } from "./members.ts";

export function applyBatching(state: State, entry: BatchingEntry): void {
  if (entry.kind === "inputBatchStarted") return start(state, entry);
  const member = memberOf(state, { number: entry.job }, entry.task);
  setStatus(state, present(member, "an answered member"), "answered");
}

function start(state: State, entry: InputBatchStarted): void {
  const [number, task] = entry.head;
  const head = jobNumbered(state, number);
  if (entry.members) form(state, entry, head);
  const batch = present(state.batching.open.get(entry.batch), `input batch ${entry.batch}`);
  const worker = present(state.workers.get(entry.worker), `worker ${entry.worker}`);
  batch.run = { worker: entry.worker, head: entry.head };
  const queue = queueOf(state, batch);
  queue.batched--;
  useKey(state, head, 1);
  countStarts(state, queue, head, 1);
  if (loanOf(worker, head)?.task === task) bookBorrower(state, worker, head);
  else book(state, worker, head, 1);
}

function form(state: State, entry: InputBatchStarted, { id, tasks, spec: { queue } }: Job): void {
  const { batch: number, members = [], head } = entry;
  const seed = `${id}/${head[1]}/${attemptOf(tasks, head[1])}`;
  const counts = { running: 0, pending: 0 };
  const batch = { number, seed, queue, members: [], run: null, ...counts };
  state.batching.open.set(number, batch);
  state.batching.next = number + 1;
  for (const [job, task] of members)
    addMember(state, { batch, job, task, status: "pending", holdsInput: false });
}

/** Call this in every entry that may end an attempt of a member, or end or hold one that waits. */
export function settleBatches(state: State): void {
  const { changed } = state.batching;
  for (const batch of changed) {
    changed.delete(batch);
    if (batch.running > 0) continue;
    const hasRun = batch.run !== null;
    if (hasRun) endRun(state, batch);
    if (batch.pending === 0) close(state, batch);
    else if (hasRun) awaitRestart(state, batch);
  }
}

function endRun(state: State, batch: InputBatch): void {
  const run = present(batch.run, "the run of a batch");
  const head = jobNumbered(state, run.head[0]);
  const worker = present(state.workers.get(run.worker), `worker ${run.worker}`);
  queueOf(state, batch).batched++;
  batch.run = null;
  useKey(state, head, -1);
  releaseHolds(state, ...run.head);
  unbook(state, worker, head, 1);
  touch(state, head, worker);
  dropIfUnused(state, head);
}

/** All members wait for the longest backoff among the pending members. */
function awaitRestart(state: State, { members }: InputBatch): void {
  let until = 0;
  for (const { job, task, status } of members)
    if (status === "pending") until = Math.max(until, sinceOf(jobNumbered(state, job), task));
  for (const member of members) resume(state, member, until);
}

function close(state: State, batch: InputBatch): void {
  state.batching.open.delete(batch.number);
  for (const member of batch.members) leave(state, member);
}

function leave(state: State, member: Member): void {
  const job = jobNumbered(state, member.job);
  forgetMember(state, member);
  if (member.holdsInput) dropInput(state, job, member.task);
  resume(state, member, 0);
  state.touched.jobs.add(job.number);
  dropIfUnused(state, job);
}

/** No member wakes while its batch runs, so its backoff gets a timer only now. */
function resume(state: State, { job: number, task }: Member, until: number): void {
  const job = jobNumbered(state, number);
  if (stateOf(job.tasks, task) !== taskState.backoff || isHeld(job, task)) return;
  resumeAt(state, job, task, Math.max(until, sinceOf(job, task)));
}
