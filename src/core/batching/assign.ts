// Starts an input batch around the task for which placement has found room. The members are chosen only now, so that
// a batch is full whenever there is a backlog, and has the tenants whose turn it is (R9).

import { taskState } from "../../protocol/model.ts";
import { batchSizeFor } from "../../protocol/model/batching.ts";
import { versionOf } from "../apps/ranks.ts";
import type { Charge } from "../call-limits/ledger.ts";
import { costFaultOf } from "../call-limits/starts.ts";
import { takeLimits } from "../call-limits/take.ts";
import { attemptOf, isEnded, stateOf } from "../columns.ts";
import { isHeld } from "../flows/held.ts";
import { jobNumbered, present } from "../invariants.ts";
import type { Job, Worker } from "../state.ts";
import { emit, type Turn } from "../turn.ts";
import { chargesOfRestart, openBill } from "./charges.ts";
import { gather } from "./gather.ts";
import type { InputBatch, TaskName } from "./input-batch.ts";
import { lineOf, renewWait } from "./lines.ts";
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
  const size = batchSizeFor(
    versionOf(state, worker)?.byName.get(job.spec.task)?.batch,
    job.spec.batch,
  );
  const line = present(lineOf(state, job), "the line of a ready job");
  const earlier = memberOf(state, job, task)?.batch;
  const repeated = earlier && awaited && chargesOfRestart(state, earlier);
  const restarts =
    earlier !== undefined && earlier.members.length <= size && !costFaultOf(state, repeated ?? []);
  if (earlier && !restarts)
    emit(turn, { kind: "inputBatchDissolved", v: 1, batch: earlier.number });
  if (size === 0) return 0;
  const bill = awaited && !restarts ? openBill(turn, head, awaited) : undefined;
  const members = restarts
    ? wakeMembers(turn, earlier)
    : gather(turn, line, head, { size, charge: bill?.add });
  emit(turn, {
    kind: "inputBatchStarted",
    v: 1,
    batch: restarts ? earlier.number : state.batching.next,
    worker: worker.number,
    head: [job.number, task],
    ...(!restarts && { members }),
  });
  assignMembers(turn, members, worker);
  const charges = bill?.charges ?? repeated;
  if (charges) takeLimits(turn, job, task, charges);
  line.cost = undefined;
  renewWait(state, line);
  return members.length;
}

/** Returns the members that get an attempt in a restart. Their timers may not all have fired yet. */
function wakeMembers(turn: Turn, { members }: InputBatch): TaskName[] {
  return members.flatMap(({ job: number, task }): TaskName[] => {
    const job = jobNumbered(turn.state, number);
    if (job.stopping !== null || isEnded(job.tasks, task) || isHeld(job, task)) return [];
    if (stateOf(job.tasks, task) === taskState.backoff)
      emit(turn, { kind: "woken", v: 1, job: number, first: task, count: 1 });
    return [[number, task]];
  });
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
