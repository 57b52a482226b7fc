// Computes what an input batch is charged against limits (R13): their concurrency and any fixed cost once per batch, and
// any input-dependent cost once per member.

import { chargesOfStart, usesOf } from "../call-limits/charges.ts";
import { endInvitations, roomAt } from "../call-limits/lanes.ts";
import { bucketId, type Charge } from "../call-limits/ledger.ts";
import { present } from "../invariants.ts";
import type { BatchWaitQueue, ScannedJob, State } from "../state.ts";
import type { Turn } from "../turn.ts";
import { candidatesIn, type Candidate, type Charging } from "./gather.ts";
import type { InputBatch } from "./input-batch.ts";
import { waitQueueOf, settingsOf } from "./wait-queues.ts";
import { memberOf } from "./members.ts";

/**
 * A batch whose cost exceeds the entire rate waits for this share of the rate. Waiting for more would leave the rate
 * unused.
 */
const shareOfCut = 0.1;

/**
 * The charges that a ready task's batch waits for. They cover the batch's full cost, so that a backlog forms full
 * batches.
 */
export function awaitedCharges(state: State, job: ScannedJob, task: number): Charge[] {
  const waitQueue = waitQueueOf(state, job);
  if (waitQueue && !memberOf(state, job, task)) waitQueue.cost = costOf(state, waitQueue, job);
  return peekAwaitedCharges(state, job, task);
}

/** Like `awaitedCharges`, but has no effect on later decisions. */
export function peekAwaitedCharges(state: State, job: ScannedJob, task: number): Charge[] {
  const [waitQueue, batch] = [waitQueueOf(state, job), memberOf(state, job, task)?.batch];
  const sums = batch
    ? chargesOfRestart(state, batch)
    : waitQueue && costOf(state, waitQueue, job).charges;
  return chargesOfStart(state, job, task).map((own, at) => {
    const sum = sums?.[at]?.cost ?? 0;
    const most = state.ledger.limits.get(own.limit)?.limit.rate?.count ?? Infinity;
    return { ...own, cost: Math.max(own.cost, sum > most ? Math.floor(most * shareOfCut) : sum) };
  });
}

/** It is read once for each batch, however often that is considered while it waits. */
function costOf(
  state: State,
  waitQueue: BatchWaitQueue,
  job: ScannedJob,
): NonNullable<BatchWaitQueue["cost"]> {
  const uses = usesOf(state, job.kind.spec);
  if (waitQueue.cost && waitQueue.cost.uses === uses) return waitQueue.cost;
  const { size } = settingsOf(state, job);
  return { uses, charges: sumOf(state, candidatesIn(state, waitQueue, size).take(size)) };
}

/** The function gets the inputs of the members that have ended too. */
export function chargesOfRestart(state: State, { members }: InputBatch): readonly Charge[] {
  const all = members.values().map(({ job, task }) => {
    return { job: present(state.jobs.peek(job), "the job of a member"), task };
  });
  return sumOf(state, all);
}

function sumOf(state: State, tasks: Iterable<Candidate<ScannedJob>>): readonly Charge[] {
  let sum: readonly Charge[] | undefined;
  for (const { job, task } of tasks) {
    const own = chargesOfStart(state, job, task);
    sum = sum ? added(state, job, sum, own) : own;
  }
  return sum ?? [];
}

function added(state: State, job: ScannedJob, sum: readonly Charge[], own: readonly Charge[]) {
  const uses = usesOf(state, job.kind.spec) ?? [];
  return sum.map((charge, at) => {
    const { cost, perInput } = uses.find(({ limit }) => limit.name === charge.limit) ?? {};
    if (typeof cost !== "object" && !perInput) return charge;
    return {
      ...charge,
      cost: Math.min(charge.cost + (own[at]?.cost ?? 0), Number.MAX_SAFE_INTEGER),
    };
  });
}

/** Sums the charges of a new batch, which may exceed the `awaited` ones as long as the limits have room. */
export function openBill({ state, time }: Turn, head: Candidate, awaited: readonly Charge[]) {
  // Otherwise its own reservation would count against it.
  endInvitations(state, head.job.number, -1);
  const fits = (charge: Charge, at: number) =>
    charge.cost <= (awaited[at]?.cost ?? 0) || roomAt(state, charge) <= time;
  const add: Charging = ({ job, task }) => {
    const own = chargesOfStart(state, job, task);
    // These jobs were enqueued before a deploy added the limit.
    if (own.map(bucketId).join() !== bill.charges.map(bucketId).join()) return "unlike";
    const sum = added(state, job, bill.charges, own);
    if (!sum.every(fits)) return "full";
    bill.charges = sum;
    return "added";
  };
  const bill = { charges: chargesOfStart(state, head.job, head.task), add };
  return bill;
}
