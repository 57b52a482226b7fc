// Starts an input batch for the task that placement has found room for. The other members are chosen only now, so that a
// batch is full whenever there is a backlog, and follows the round-robin of tenants (R9).

import { endReasons, taskState } from "../../protocol/model.ts";
import { batchSizeFor } from "../../protocol/model/batching.ts";
import { versionOf } from "../apps/ranks.ts";
import { asciiJson } from "../ascii-json.ts";
import { usesOf } from "../call-limits/charges.ts";
import { endInvitations } from "../call-limits/lanes.ts";
import type { Charge } from "../call-limits/ledger.ts";
import { costFaultOf } from "../call-limits/starts.ts";
import { declaredCharges, takeLimits } from "../call-limits/take.ts";
import { attemptOf, isEnded, stateOf } from "../columns.ts";
import { isHeld } from "../flows/held.ts";
import { jobNumbered, present } from "../invariants.ts";
import { sweep } from "../jobs/stop.ts";
import type { Job, State, Worker } from "../state.ts";
import { emit, type Turn } from "../turn.ts";
import { chargesOfRestart, openBill } from "./charges.ts";
import { gather } from "./gather.ts";
import type { InputBatch, TaskName } from "./input-batch.ts";
import { waitQueueOf, renewWait } from "./wait-queues.ts";
import { memberOf } from "./members.ts";

export interface BatchHead {
  readonly job: Job;
  readonly task: number;
  readonly worker: Worker;
}

/**
 * Returns the number of tasks that it has assigned. It is 0 if the worker's version of the task takes no batches, and
 * the task must then be assigned like any other. `awaited` are the charges for which the task's limits have room.
 */
export function assignBatch(
  turn: Turn,
  head: BatchHead,
  awaited: readonly Charge[] | undefined,
): number {
  const { state } = turn;
  const { job, task, worker } = head;
  const size = sizeOn(state, worker, job);
  if (size === 0) return 0;
  const waitQueue = present(waitQueueOf(state, job), "the wait queue of a ready job");
  const earlier = memberOf(state, job, task)?.batch;
  const repeated = earlier && awaited && chargesOfRestart(state, earlier);
  const bill = awaited && !earlier ? openBill(turn, head, awaited) : undefined;
  const members = earlier
    ? wakeMembers(turn, earlier)
    : gather(turn, waitQueue, head, { size, charge: bill?.add });
  emit(turn, {
    kind: "inputBatchStarted",
    v: 1,
    batch: earlier?.number ?? state.batching.next,
    worker: worker.number,
    head: [job.number, task],
    ...(!earlier && { members }),
  });
  assignMembers(turn, members, worker);
  const charges = bill?.charges ?? repeated;
  if (charges) takeLimits(turn, job, task, charges);
  waitQueue.cost = undefined;
  renewWait(state, waitQueue);
  return members.length;
}

/**
 * Call this before a start. After a deploy, an interrupted batch may no longer fit its task or its limits. Its inputs then
 * fail, because a provider could charge for them again in other batches (R12). Returns whether they have.
 */
export function failIfUnrepeatable(turn: Turn, { job, task, worker }: BatchHead): boolean {
  const { state } = turn;
  const batch = memberOf(state, job, task)?.batch;
  if (!batch) return false;
  const hasLimits = usesOf(state, job.spec) && declaredCharges(turn, job, task);
  const isTooCostly = hasLimits && costFaultOf(state, chargesOfRestart(state, batch));
  if (!isTooCostly && batch.members.length <= sizeOn(state, worker, job)) return false;
  const cause = isTooCostly ? "lowered a rate below its cost" : "changed the task's batch option";
  const error = asciiJson({
    name: "SkeinError",
    message: `Its interrupted batch cannot run again with the same inputs and key, because a deploy has ${cause}.`,
    hint: "Check whether the earlier request took effect. If it did not, retry the job with --force, and it joins a new batch.",
  });
  endInvitations(state, job.number, -1);
  for (const [number, own] of unfinishedMembers(state, batch))
    sweep(turn, jobNumbered(state, number), own, 1, endReasons.badInput.code, error);
  return true;
}

function sizeOn(state: State, worker: Worker, { spec }: Job): number {
  return batchSizeFor(versionOf(state, worker)?.byName.get(spec.task)?.batch, spec.batch);
}

function unfinishedMembers(state: State, { members }: InputBatch): TaskName[] {
  return members.flatMap(({ job: number, task }): TaskName[] => {
    const job = jobNumbered(state, number);
    const isOut = job.stopping !== null || isEnded(job.tasks, task) || isHeld(job, task);
    return isOut ? [] : [[number, task]];
  });
}

/** Returns the members that get an attempt in a restart. Their timers may not all have fired yet. */
function wakeMembers(turn: Turn, batch: InputBatch): TaskName[] {
  const members = unfinishedMembers(turn.state, batch);
  for (const [job, task] of members) {
    if (stateOf(jobNumbered(turn.state, job).tasks, task) === taskState.backoff)
      emit(turn, { kind: "woken", v: 1, job, first: task, count: 1 });
  }
  return members;
}

/** Emits one entry for each run of a job's tasks. */
function assignMembers(turn: Turn, members: readonly TaskName[], { number: worker }: Worker): void {
  const runs: { job: number; first: number; count: number; attempt: number }[] = [];
  for (const [job, task] of members.toSorted(([a, x], [b, y]) => a - b || x - y)) {
    const attempt = attemptOf(jobNumbered(turn.state, job).tasks, task) + 1;
    const last = runs.at(-1);
    if (last?.job === job && last.first + last.count === task && last.attempt === attempt)
      last.count++;
    else runs.push({ job, first: task, count: 1, attempt });
  }
  for (const run of runs) emit(turn, { kind: "assigned", v: 1, ...run, worker });
}
