// Keeps the calls that wait for limits in lanes, and the lanes in the wait queues of buckets (S20). serve.ts moves them.
//
// A wait queue serves higher priorities first, and shares the rest among tenants by cost (self-clocked fair queueing). Its first
// lane keeps its position until there is room, so cheaper calls cannot overtake it forever.

import { insertJob, makeWaitQueue, removeJob, firstOf } from "../wait-queue.ts";
import { Heap } from "../placement/heap.ts";
import type { WaitQueue, ScannedJob, State } from "../state.ts";
import { addTimer } from "../timers.ts";
import { createBucket, fitsAt, pacedAt, unreserved } from "./buckets.ts";
import { bucketId, taskKey } from "./ledger.ts";
import type * as Of from "./ledger.ts";
import type { Charge, Invitation, LimitWait } from "./ledger.ts";

export type Lane = Of.Lane<WaitQueue>;
export type LimitWaitQueue = Of.LimitWaitQueue<WaitQueue>;
type Position = Of.Position<WaitQueue>;

const noCharges: readonly Charge[] = [];
const newBucket = createBucket("");

// ── room ─────────────────────────────────────────────────────────────────────────────────

/** The time at which the call fits into its limit, ignoring other waiters. */
export function allowedAt({ ledger }: State, charge: Charge): number {
  const declared = ledger.limits.get(charge.limit);
  const bucket = ledger.buckets.get(bucketId(charge)) ?? newBucket;
  return declared ? fitsAt(declared.limit, bucket, charge.cost, unreserved) : bucket.pausedUntil;
}

/** Like `allowedAt`, but also respects pacing and the reservations of other calls. */
export function roomAt(state: State, charge: Charge): number {
  const { limit } = state.ledger.limits.get(charge.limit) ?? {};
  if (!limit) return allowedAt(state, charge);
  const id = bucketId(charge);
  const bucket = state.ledger.buckets.get(id) ?? newBucket;
  const reserved = state.waiters.waitQueues.get(id) ?? unreserved;
  return Math.max(fitsAt(limit, bucket, charge.cost, reserved), pacedAt(limit, bucket, reserved));
}

/** Whether a call that has just arrived must wait for this limit. */
export function isBlocked(state: State, charge: Charge, time: number): boolean {
  return (
    Boolean(state.waiters.waitQueues.get(bucketId(charge))?.size) || roomAt(state, charge) > time
  );
}

/** Called when a bucket may have more room. */
export function bucketChanged({ waiters }: State, id: string): void {
  const waitQueue = waiters.waitQueues.get(id);
  if (waitQueue) waiters.dueWaitQueues.add(waitQueue);
}

export function waitQueueOf({ waiters }: State, id: string): LimitWaitQueue {
  let waitQueue = waiters.waitQueues.get(id);
  if (waitQueue) return waitQueue;
  // oxfmt-ignore
  waitQueue = {
    id, positions: undefined, size: 0, serving: 0, turns: undefined, reserving: undefined,
    reservedCalls: 0, reservedCost: 0, timerAt: Infinity,
  };
  waiters.waitQueues.set(id, waitQueue);
  return waitQueue;
}

export function serveAgainAt(state: State, waitQueue: LimitWaitQueue, at: number): void {
  if (at >= waitQueue.timerAt) return;
  waitQueue.timerAt = at;
  addTimer(state.timers, { at, kind: "limit", of: "waitQueue", id: waitQueue.id });
}

export function reserve(state: State, charges: readonly Charge[], sign: 1 | -1): void {
  for (const charge of charges) {
    const waitQueue = waitQueueOf(state, bucketId(charge));
    waitQueue.reservedCalls += sign;
    waitQueue.reservedCost += sign * charge.cost;
    if (sign < 0) waitQueueChanged(state, waitQueue);
  }
}

/** A standby serves no wait queue, so it must not keep the empty ones. */
export function waitQueueChanged({ waiters }: State, waitQueue: LimitWaitQueue): void {
  if (waitQueue.size > 0) return void waiters.dueWaitQueues.add(waitQueue);
  waiters.dueWaitQueues.delete(waitQueue);
  if (waitQueue.reservedCalls === 0) waiters.waitQueues.delete(waitQueue.id);
  else [waitQueue.positions, waitQueue.turns] = [undefined, undefined];
}

// ── members ──────────────────────────────────────────────────────────────────────────────

/** `classKey` is empty for steps. */
export function laneIdOf(
  classKey: string,
  { spec }: ScannedJob,
  charges: readonly Charge[],
  isKeyed: boolean,
): string {
  const buckets = charges.map((one) => (isKeyed || one.per !== "key" ? bucketId(one) : one.limit));
  const key = isKeyed && spec.concurrency?.key;
  return JSON.stringify([classKey || [spec.task, spec.priority], spec.tenant, buckets, key]);
}

function laneFor(state: State, ...of: Parameters<typeof laneIdOf>): Lane {
  const id = laneIdOf(...of);
  let lane = state.waiters.lanes.get(id);
  if (lane) return lane;
  const [classKey, { spec }, , isKeyed] = of;
  // oxfmt-ignore
  lane = {
    id, classKey, tenant: spec.tenant ?? "", priority: spec.priority, isKeyed, members: makeWaitQueue(state),
    position: undefined, restsIn: undefined, moves: 0, reserved: noCharges,
  };
  state.waiters.lanes.set(id, lane);
  state.waiters.dueLanes.add(lane);
  return lane;
}

export function addJob(state: State, task: number, ...of: Parameters<typeof laneIdOf>): void {
  const [lane, job] = [laneFor(state, ...of), of[1]];
  insertJob(lane.members, job.number, job.ticket);
  state.waiters.jobs.set(job.number, lane);
  if (task > 0) state.waiters.taskOfJob.set(job.number, task);
  if (lane.position && firstOf(lane.members) === job.number)
    waitQueueChanged(state, lane.position.waitQueue);
}

/** Returns whether the job was in a lane. */
export function dropJob(state: State, { number, ticket }: ScannedJob): boolean {
  const lane = state.waiters.jobs.get(number);
  if (!lane) return false;
  state.waiters.jobs.delete(number);
  state.waiters.taskOfJob.delete(number);
  leave(state, lane, number, ticket);
  return true;
}

/** With `keyedBy`, the step joins a keyed lane for these charges. */
export function addStep(
  state: State,
  { job, task }: { readonly job: ScannedJob; readonly task: number },
  { ticket, charges }: LimitWait,
  keyedBy?: readonly Charge[],
): void {
  const lane = laneFor(state, "", job, keyedBy ?? charges, keyedBy !== undefined);
  insertJob(lane.members, job.number, ticket);
  state.waiters.steps.set(ticket, lane);
  if (task > 0) state.waiters.taskOfStep.set(ticket, task);
  for (const { limit } of charges) count(state.waiters.stepCounts, limit, 1);
  if (firstTicket(lane) !== ticket) return;
  if (lane.position) waitQueueChanged(state, lane.position.waitQueue);
  // This step's attempt may hold the key that the lane waits for.
  else rouse(state, [lane]);
}

export function dropStep(state: State, job: number, { ticket, charges }: LimitWait): void {
  const lane = state.waiters.steps.get(ticket);
  if (!lane) return;
  state.waiters.steps.delete(ticket);
  state.waiters.taskOfStep.delete(ticket);
  for (const { limit } of charges) count(state.waiters.stepCounts, limit, -1);
  leave(state, lane, job, ticket);
}

export function firstTicket({ members }: Lane): number {
  return members.tickets?.[0]?.[0] ?? 0;
}

function count(counts: Map<string, number>, name: string, change: 1 | -1): void {
  const now = (counts.get(name) ?? 0) + change;
  if (now === 0) counts.delete(name);
  else counts.set(name, now);
}

function leave(state: State, lane: Lane, job: number, ticket: number): void {
  const wasFirst = firstOf(lane.members) === job && firstTicket(lane) === ticket;
  removeJob(lane.members, job, ticket);
  if (!wasFirst) return;
  lane.moves = 0;
  setReserved(state, lane, noCharges);
  unplace(state, lane);
  if (lane.members.size > 0) state.waiters.dueLanes.add(lane);
  else state.waiters.lanes.delete(lane.id);
}

export function setReserved(state: State, lane: Lane, charges: readonly Charge[]): void {
  if (lane.reserved.length + charges.length === 0) return;
  reserve(state, charges, 1);
  reserve(state, lane.reserved, -1);
  lane.reserved = charges;
  lane.position?.waitQueue.reserving?.delete(lane);
}

// ── positions ───────────────────────────────────────────────────────────────────────────────

export function enterWaitQueue(state: State, lane: Lane, charge: Charge): void {
  unplace(state, lane);
  const waitQueue = waitQueueOf(state, bucketId(charge));
  const turns = (waitQueue.turns ??= new Map<string, number>());
  const after = Math.max(waitQueue.serving, turns.get(lane.tenant) ?? 0);
  const turn = after + Math.max(1, charge.cost);
  turns.set(lane.tenant, turn);
  lane.position = { lane, waitQueue, after, turn, arrival: state.waiters.arrivals++ };
  if (lane.reserved.length > 0) (waitQueue.reserving ??= new Set()).add(lane);
  (waitQueue.positions ??= new Heap([], isBefore)).push(lane.position);
  waitQueue.size++;
  state.waiters.dueWaitQueues.add(waitQueue);
}

function isBefore(a: Position, b: Position): boolean {
  if (a.lane.priority !== b.lane.priority) return a.lane.priority > b.lane.priority;
  return a.turn === b.turn ? a.arrival < b.arrival : a.turn < b.turn;
}

export function firstLane({ positions }: LimitWaitQueue): Lane | undefined {
  while (positions?.first && positions.first.lane.position !== positions.first) positions.pop();
  return positions?.first?.lane;
}

/** The lanes that wait for a bucket, in no particular order. */
export function lanesBehind({ waiters }: State, id: string): Lane[] {
  const positions = waiters.waitQueues.get(id)?.positions?.items ?? [];
  return positions.filter((one) => one.lane.position === one).map(({ lane }) => lane);
}

/** Call this when the first lane of a wait queue has had its turn. */
export function noteTurn({ position, tenant }: Lane): void {
  if (!position) return;
  const { waitQueue, turn } = position;
  waitQueue.serving = Math.max(waitQueue.serving, turn);
  if (waitQueue.turns?.get(tenant) === turn) waitQueue.turns.delete(tenant);
}

export function rest(state: State, lane: Lane, among: Set<Lane>): void {
  setReserved(state, lane, noCharges);
  unplace(state, lane);
  among.add(lane);
  lane.restsIn = among;
}

export function rouse(state: State, lanes: Iterable<Lane>): void {
  for (const lane of lanes) {
    unplace(state, lane);
    state.waiters.dueLanes.add(lane);
  }
}

export function restBehindKey(state: State, lane: Lane, key: string): void {
  const behind = state.waiters.behindKeys.get(key) ?? new Set<Lane>();
  state.waiters.behindKeys.set(key, behind);
  rest(state, lane, behind);
}

/** Called when a concurrency key may have more room. */
export function rouseKey(state: State, key: string): void {
  const lanes = state.waiters.behindKeys.get(key);
  if (!lanes) return;
  state.waiters.behindKeys.delete(key);
  rouse(state, lanes);
}

function unplace(state: State, lane: Lane): void {
  const { position } = lane;
  state.waiters.dueLanes.delete(lane);
  lane.restsIn?.delete(lane);
  lane.position = lane.restsIn = undefined;
  if (!position) return;
  const { waitQueue, after, turn } = position;
  // A tenant is not charged for a turn that it has not had.
  if (waitQueue.turns?.get(lane.tenant) === turn) {
    if (after > waitQueue.serving) waitQueue.turns.set(lane.tenant, after);
    else waitQueue.turns.delete(lane.tenant);
  }
  waitQueue.reserving?.delete(lane);
  waitQueue.size--;
  waitQueueChanged(state, waitQueue);
}

// ── invitations ──────────────────────────────────────────────────────────────────────────

export function addInvitation(state: State, invitation: Invitation): void {
  const { invitations, invited, invitedUnder } = state.waiters;
  const id = taskKey(invitation.job, invitation.task);
  invitations.add(invitation);
  invited.set(id, [...(invited.get(id) ?? []), invitation]);
  if (invitation.key !== undefined) count(invitedUnder, invitation.key, 1);
  reserve(state, invitation.charges, 1);
}

/** Ends the invitation of this step, or all of the task. A start has the task -1. Returns whether there was any. */
export function endInvitations(state: State, job: number, task: number, name?: string): boolean {
  const { invitations, invited, invitedUnder } = state.waiters;
  const id = taskKey(job, task);
  const all = invited.get(id) ?? [];
  const ended = all.filter((one) => name === undefined || one.name === name);
  if (ended.length === all.length) invited.delete(id);
  else if (ended[0]) invited.set(id, all.toSpliced(all.indexOf(ended[0]), 1));
  for (const one of ended) {
    invitations.delete(one);
    reserve(state, one.charges, -1);
    if (one.key === undefined) continue;
    count(invitedUnder, one.key, -1);
    rouseKey(state, one.key);
  }
  return ended.length > 0;
}

/** Called when a task ends. */
export function dropWaits(
  state: State,
  { job, task }: { readonly job: number; readonly task: number },
  waits: readonly { readonly limit?: LimitWait | undefined }[],
): void {
  for (const { limit } of waits) if (limit) dropStep(state, job, limit);
  if (state.waiters.invitations.size > 0) endInvitations(state, job, task);
}
