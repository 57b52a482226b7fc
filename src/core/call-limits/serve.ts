// Decides which waiting call is served next under limits (S20). The first member of a wait queue's first lane is invited
// once all its limits have room: a job returns to placement, and a step's wait ends. The room is reserved meanwhile, and
// is charged only when the call starts.
//
// - A lane that lacks another limit at its turn moves to that wait queue and keeps nothing, so a full tenant never blocks a shared limit.
// - Two busy limits might never have room at once. So a lane that has moved twice reserves the limits before the one that
//   it waits for. All lanes use the same order, which rules out a deadlock. In a long wait, only one lane keeps its reservation.
// - A suspended step also waits for the limits that its task takes on resuming, so no room is reserved for a step that
//   cannot run.
// - An invitation expires. If its job has found no worker, the class gets no more until one of its jobs has started.

import { limits } from "../../protocol/limits.ts";
import { taskState } from "../../protocol/model.ts";
import { keyOfClass } from "../classes.ts";
import { peekFirstReady, stateOf } from "../columns.ts";
import { present } from "../invariants.ts";
import { peekFront } from "../wait-queue.ts";
import { unhideJob } from "../open-jobs.ts";
import { isPacked, isStopping, wholeJob } from "../packing/scanned.ts";
import { unpackLimit } from "../packing/spill.ts";
import { keyLimitRoom } from "../placement/filters.ts";
import { keyPaceOf } from "../rates/rates.ts";
import type { ScannedJob, State } from "../state.ts";
import { endOf } from "../steps/append.ts";
import { isInStepBackoff } from "../steps/backoffs.ts";
import { addRecords } from "../steps/record.ts";
import { isSuspended, stepsOf, type OpenWait } from "../steps/steps.ts";
import { addTimer } from "../timers.ts";
import type { Turn } from "../turn.ts";
import { byScope, usesOf } from "./charges.ts";
import { declare, sourceOfDefinition } from "./declarations.ts";
import * as lanes from "./lanes.ts";
import type { Lane, LimitWaitQueue } from "./lanes.ts";
import { bucketId, splitBucketId, taskKey, type Charge } from "./ledger.ts";
import { costFaultOf, failIfTooCostly } from "./starts.ts";
import { declaredCharges } from "./take.ts";

const lanesPerTurn = 2_000;
const movesBeforeReserving = 2;

/** The first member of a lane. `wait` is set for a step. */
interface Head {
  readonly job: ScannedJob;
  readonly task: number;
  readonly charges: readonly Charge[];
  readonly wait?: OpenWait | undefined;
  /** Those of the charges that a new attempt takes. For a step, it is set only while its task is suspended. */
  readonly ofStart?: readonly Charge[];
}

export function hasDueWaiters({ waiters }: State): boolean {
  return waiters.dueLanes.size + waiters.dueWaitQueues.size > 0;
}

/** Called before placement. */
export function serveWaiters(turn: Turn): void {
  const { waiters, packing } = turn.state;
  if (waiters.needsReview) review(turn);
  if (waiters.invitations.size > 0) expireInvitations(turn);
  if (waiters.stalled.size > 0) resumeClasses(turn);
  if (!hasDueWaiters(turn.state)) return;
  const unpackedMax = unpackLimit(packing);
  for (let left = lanesPerTurn; left > 0 && packing.unpackedBytes <= unpackedMax; left--) {
    // Every lane must be in its wait queue before any is served, or it would lose its turn.
    const [lane] = waiters.dueLanes;
    const [waitQueue] = lane ? [] : waiters.dueWaitQueues;
    if (lane) move(turn, lane, undefined);
    else if (waitQueue) serveWaitQueue(turn, waitQueue);
    else break;
  }
}

function serveWaitQueue(turn: Turn, waitQueue: LimitWaitQueue): void {
  turn.state.waiters.dueWaitQueues.delete(waitQueue);
  const lane = lanes.firstLane(waitQueue);
  if (lane) move(turn, lane, waitQueue);
  else lanes.waitQueueChanged(turn.state, waitQueue);
}

/** `from` is the wait queue in which this lane is first. Without it, the lane is only added to the right wait queue. */
function move(turn: Turn, lane: Lane, from: LimitWaitQueue | undefined): void {
  const { state, time } = turn;
  const head = headOf(turn, lane);
  if (divert(turn, lane, head)) return;
  const { charges, wait } = head;
  const own = from && charges.find((charge) => bucketId(charge) === from.id);
  const ownAt = own ? lanes.roomAt(state, own) : 0;
  if (from && ownAt > time) return keepWaiting(turn, from, ownAt);
  const kept = lane.reserved.map(bucketId);
  const at = charges.findIndex((charge) => {
    if (kept.includes(bucketId(charge))) return lanes.allowedAt(state, charge) > time;
    return charge !== own && lanes.isBlocked(state, charge, time);
  });
  const blocker = charges[at];
  // The blocker may affect only the first step. Later steps may have other keys, or may be running and hold the very
  // limit that the first step's task lacks.
  const blocksOnlyHead =
    blocker?.per === "key" || (blocker && wait?.limit?.charges.includes(blocker) === false);
  if (blocksOnlyHead && !lane.isKeyed) return passToKeyedLane(state, head);
  if (!blocker && from) return invite(turn, lane, head);
  if (from) lanes.noteTurn(lane);
  if (from && ++lane.moves >= movesBeforeReserving)
    lanes.setReserved(state, lane, charges.slice(0, at));
  lanes.enterWaitQueue(state, lane, present(blocker ?? charges.at(-1), "a charge"));
}

/** A pause or a used-up rate may last for hours, in which the wait queue's reservations would keep other limits idle. */
function keepWaiting({ state, time }: Turn, waitQueue: LimitWaitQueue, until: number): void {
  lanes.serveAgainAt(state, waitQueue, until);
  const isPaused = (state.ledger.buckets.get(waitQueue.id)?.pausedUntil ?? 0) > time;
  const isLong = until < Infinity && until - time > limits.limitInvitationMs;
  if (!waitQueue.reserving || !(isPaused || isLong)) return;
  for (const lane of [...waitQueue.reserving].slice(isPaused ? 0 : 1))
    lanes.setReserved(state, lane, []);
}

function headOf(turn: Turn, lane: Lane): Head {
  const { taskOfJob, taskOfStep } = turn.state.waiters;
  const job = present(peekFront(lane.members), "the first job of a lane");
  if (lane.classKey === "") {
    const ticket = lanes.firstTicket(lane);
    const task = taskOfStep.get(ticket) ?? 0;
    const wait = stepsOf(job, task)?.waits.find(({ limit }) => limit?.ticket === ticket);
    const { charges } = present(wait?.limit, "a step's wait");
    if (!isSuspended(job, task)) return { job, task, charges, wait };
    const start = usesOf(turn.state, job.kind.spec) ? declaredCharges(turn, job, task) : [];
    const ofStart = start.filter(({ limit }) => !charges.some((one) => one.limit === limit));
    return { job, task, charges: [...charges, ...ofStart].sort(byScope), wait, ofStart };
  }
  let task = taskOfJob.get(job.number) ?? 0;
  if (!isPacked(job) && stateOf(job.tasks, task) !== taskState.ready)
    task = peekFirstReady(job.tasks);
  const charges = declaredCharges(turn, job, task);
  return { job, task, charges, ofStart: charges };
}

/** Handles a member that waits for something other than room. Returns false if this one does not. */
function divert(turn: Turn, lane: Lane, head: Head): boolean {
  const { state } = turn;
  const { job, charges, wait } = head;
  const stalled = state.waiters.stalled.get(keyOfClass(job));
  // A deploy may have changed a task's limits.
  const isStale = !wait && lanes.laneIdOf(lane.classKey, job, charges, lane.isKeyed) !== lane.id;
  if (isStale || charges.length === 0 || isStopping(job)) dismiss(turn, head);
  else if (wait && (costFaultOf(state, charges) ?? !canContinue(head))) dismiss(turn, head);
  else if (!wait && failIfTooCostly(turn, head, charges)) return true;
  else if (stalled) lanes.rest(state, lane, stalled.lanes);
  else if (wait || hasRoomUnderKey(state, job)) return false;
  else if (!lane.isKeyed) passToKeyedLane(state, head);
  else lanes.restBehindKey(state, lane, keyOf(job));
  return true;
}

/**
 * A task that is in its own backoff, held or parked could not use an invitation. It requests the limit again when it
 * runs.
 */
function canContinue({ job, task }: Head): boolean {
  if (isSuspended(job, task)) return true;
  const whole = wholeJob(job);
  return stateOf(whole.tasks, task) !== taskState.backoff || isInStepBackoff(whole, task);
}

function hasRoomUnderKey(state: State, job: ScannedJob): boolean {
  const { concurrency } = job.spec;
  if (!concurrency) return true;
  const pace = keyPaceOf(state, job);
  const room = Math.min(keyLimitRoom(state, job), pace ? Number(!pace.waits) : Infinity);
  return room > (state.waiters.invitedUnder.get(concurrency.key) ?? 0);
}

function keyOf({ spec }: ScannedJob): string {
  return present(spec.concurrency, "a concurrency key").key;
}

function passToKeyedLane(state: State, { job, task, charges, wait }: Head): void {
  if (wait?.limit) {
    lanes.dropStep(state, job.number, wait.limit);
    lanes.addStep(state, { job, task }, wait.limit, charges);
  } else {
    lanes.dropJob(state, job);
    lanes.addJob(state, task, keyOfClass(job), job, charges, true);
  }
}

/** Ends the member's wait, so that it requests its limits again. */
function dismiss(turn: Turn, { job, task, wait }: Head): void {
  const { state } = turn;
  if (wait) return addRecords(turn, { job: job.number, task, records: [endOf(wait)] });
  lanes.dropJob(state, job);
  unhideJob(state, present(state.classes.get(keyOfClass(job)), "a ready job's class"), job);
}

function invite(turn: Turn, lane: Lane, head: Head): void {
  const { state, time } = turn;
  const { job, task, wait, ofStart } = head;
  if (wait && !canCome(state, head)) return wakeBehindKey(turn, lane, head);
  const usual = { job: job.number, since: time, until: time + limits.limitInvitationMs };
  const key = job.spec.concurrency?.key;
  lanes.noteTurn(lane);
  if (wait?.limit) {
    const {
      name,
      limit: { charges },
    } = wait;
    lanes.addInvitation(state, { ...usual, task, name, key: undefined, charges });
  }
  if (ofStart && (ofStart.length > 0 || key !== undefined))
    lanes.addInvitation(state, { ...usual, task: -1, name: "", key, charges: ofStart });
  checkAgainAt(state, usual.until);
  dismiss(turn, head);
}

/** Whether the step's task is running, or need not wait for its concurrency key. */
function canCome(state: State, { job, task }: Head): boolean {
  const { concurrency } = job.spec;
  if (!concurrency || isRunning(job, task)) return true;
  if (state.waiters.invited.has(taskKey(job.number, -1))) return true;
  const ready = state.keyWaitQueues
    .get(concurrency.key)
    ?.find(({ own }) => own.key === keyOfClass(job));
  return hasRoomUnderKey(state, job) && keyLimitRoom(state, job) > (ready?.size ?? 0);
}

function isRunning(job: ScannedJob, task: number): boolean {
  return !isPacked(job) && stateOf(job.tasks, task) === taskState.assigned;
}

/**
 * Wakes the task to wait for its concurrency key, without reserving room. Its step goes to the front of its lane when it
 * asks again.
 */
function wakeBehindKey(turn: Turn, lane: Lane, head: Head): void {
  if (!lane.isKeyed) return passToKeyedLane(turn.state, head);
  const key = keyOf(head.job);
  dismiss(turn, head);
  if (lane.members.size > 0) lanes.restBehindKey(turn.state, lane, key);
}

function expireInvitations({ state, time }: Turn): void {
  const { invitations, stalled } = state.waiters;
  for (const invitation of invitations) {
    if (invitation.until > time) return checkAgainAt(state, invitation.until);
    const { job: number, task, name, since } = invitation;
    const job = state.jobs.peek(number);
    const isReplaying = job && task >= 0 && isRunning(job, task);
    if (isReplaying && time - since < limits.limitInvitationMaxMs) {
      invitation.until = time + limits.limitInvitationMs;
      invitations.delete(invitation);
      invitations.add(invitation);
      continue;
    }
    lanes.endInvitations(state, number, task, name);
    if (job && !stalled.has(keyOfClass(job)))
      stalled.set(keyOfClass(job), { since, lanes: new Set() });
  }
}

/** Also called after placement, which may have started a job of a stalled class. */
export function resumeClasses({ state, time }: Turn): void {
  for (const [key, { since, lanes: resting }] of state.waiters.stalled) {
    const own = state.classes.get(key);
    const until = since + limits.limitInvitationMaxMs;
    if (own && own.open.size > 0 && own.headSince <= since && time < until) {
      checkAgainAt(state, until);
      continue;
    }
    state.waiters.stalled.delete(key);
    lanes.rouse(state, resting);
  }
}

function checkAgainAt({ waiters, timers }: State, at: number): void {
  if (at >= waiters.checkAt) return;
  waiters.checkAt = at;
  addTimer(timers, { at, kind: "limit", of: "invitations", id: "" });
}

/** After a deploy, a backlog must not keep waiting under a limit that has been raised or removed. */
function review(turn: Turn): void {
  const { state } = turn;
  const { waiters, definitions } = state;
  waiters.needsReview = false;
  for (const definition of definitions.values()) {
    for (const { limit } of definition.task.uses ?? [])
      declare(turn, limit, sourceOfDefinition(definition));
  }
  // Only a step's own code has its declaration, so one waiting step of each limit asks again.
  const unasked = new Set(waiters.stepCounts.keys());
  for (const waitQueue of [...waiters.waitQueues.values()]) {
    waiters.dueWaitQueues.add(waitQueue);
    const lane = unasked.size > 0 ? lanes.firstLane(waitQueue) : undefined;
    if (lane?.classKey === "" && unasked.delete(splitBucketId(waitQueue.id).limit))
      dismiss(turn, headOf(turn, lane));
  }
}
