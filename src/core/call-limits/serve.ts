// Decides whose turn it is under limits (S20). The first member of a line's first lane is invited once all its limits have
// room: a job returns to placement, and a step's wait ends. Room stays reserved until it arrives, but is taken only then.
//
// - A lane that lacks another limit moves to that line and keeps nothing, so a full tenant never blocks a shared limit.
// - Two busy limits might never have room at once. So a lane that has moved twice reserves the limits before the one that
//   it waits for. All lanes use the same order, which rules out a deadlock.
// - An invitation expires. If its job has found no worker, the class gets no more until one of its jobs has started.

import { limits } from "../../protocol/limits.ts";
import { taskState } from "../../protocol/model.ts";
import { keyOfClass } from "../classes.ts";
import { peekFirstReady, stateOf } from "../columns.ts";
import { present } from "../invariants.ts";
import { peekFront } from "../job-line.ts";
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
import { declare, sourceOfDefinition } from "./declarations.ts";
import * as lanes from "./lanes.ts";
import type { Lane, Line } from "./lanes.ts";
import { bucketId, splitBucketId, type Charge } from "./ledger.ts";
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
}

export function hasDueWaiters({ waiters }: State): boolean {
  return waiters.dueLanes.size + waiters.dueLines.size > 0;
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
    // Every lane must be in its line before any is served, or it would lose its turn.
    const [lane] = waiters.dueLanes;
    const [line] = lane ? [] : waiters.dueLines;
    if (lane) move(turn, lane, undefined);
    else if (line) serveLine(turn, line);
    else break;
  }
}

function serveLine(turn: Turn, line: Line): void {
  turn.state.waiters.dueLines.delete(line);
  const lane = lanes.firstLane(line);
  if (lane) move(turn, lane, line);
  else lanes.lineChanged(turn.state, line);
}

/** `from` is the line whose first lane this is. Without it, the lane only finds its line. */
function move(turn: Turn, lane: Lane, from: Line | undefined): void {
  const { state, time } = turn;
  const head = headOf(turn, lane);
  if (divert(turn, lane, head)) return;
  const { charges } = head;
  const ids = charges.map(bucketId);
  const kept = lane.reserved.map(bucketId);
  const own = charges[ids.indexOf(from?.id ?? "")];
  // It would only come back, so another line is no reason to leave this one before its turn.
  const isEarly = own !== undefined && lanes.roomAt(state, own) > time;
  const isBlocked = (charge: Charge, at: number) => {
    if (kept[at] === ids[at]) return lanes.allowedAt(state, charge) > time;
    if (isEarly || charge === own) return lanes.roomAt(state, charge) > time;
    return lanes.isBlocked(state, charge, time);
  };
  const at = charges.findIndex(isBlocked);
  const blocker = charges[at];
  if (blocker?.per === "key" && !lane.isKeyed) return passToKeyedLane(state, head);
  if (!blocker && from) return invite(turn, lane, head);
  if (blocker && from && blocker === own)
    return lanes.serveAgainAt(state, from, lanes.roomAt(state, blocker));
  if (from) lanes.noteTurn(lane);
  if (from && ++lane.moves >= movesBeforeReserving)
    lanes.setReserved(state, lane, charges.slice(0, isPaused(turn, ids[at]) ? 0 : at));
  lanes.enterLine(state, lane, present(blocker ?? charges.at(-1), "a charge"));
}

function isPaused({ state, time }: Turn, id = ""): boolean {
  return (state.ledger.buckets.get(id)?.pausedUntil ?? 0) > time;
}

function headOf(turn: Turn, lane: Lane): Head {
  const { taskOfJob, taskOfStep } = turn.state.waiters;
  const job = present(peekFront(lane.members), "the first job of a lane");
  if (lane.classKey === "") {
    const ticket = lanes.firstTicket(lane);
    const task = taskOfStep.get(ticket) ?? 0;
    const wait = stepsOf(job, task)?.waits.find(({ limit }) => limit?.ticket === ticket);
    return { job, task, charges: present(wait?.limit, "a step's wait").charges, wait };
  }
  let task = taskOfJob.get(job.number) ?? 0;
  if (!isPacked(job) && stateOf(job.tasks, task) !== taskState.ready)
    task = peekFirstReady(job.tasks);
  return { job, task, charges: declaredCharges(turn, job, task) };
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
  else {
    const { key } = present(job.spec.concurrency, "a concurrency key");
    const behind = state.waiters.behindKeys.get(key) ?? new Set<Lane>();
    state.waiters.behindKeys.set(key, behind);
    lanes.rest(state, lane, behind);
  }
  return true;
}

/** A task that is in its own backoff, held or parked would not come for its turn. It asks again when it runs. */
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

function passToKeyedLane(state: State, { job, task, charges, wait }: Head): void {
  if (wait?.limit) {
    lanes.dropStep(state, job.number, wait.limit);
    lanes.addStep(state, { job, task }, wait.limit, true);
  } else {
    lanes.dropJob(state, job);
    lanes.addJob(state, task, keyOfClass(job), job, charges, true);
  }
}

/** Lets the member ask again. */
function dismiss(turn: Turn, { job, task, wait }: Head): void {
  const { state } = turn;
  if (wait) return addRecords(turn, { job: job.number, task, records: [endOf(wait)] });
  lanes.dropJob(state, job);
  unhideJob(state, present(state.classes.get(keyOfClass(job)), "a ready job's class"), job);
}

function invite(turn: Turn, lane: Lane, head: Head): void {
  const { state, time } = turn;
  const { job, task, charges, wait } = head;
  const who = wait
    ? { task, name: wait.name, key: undefined }
    : { task: -1, name: "", key: job.spec.concurrency?.key };
  const until = time + limits.limitInvitationMs;
  lanes.noteTurn(lane);
  lanes.addInvitation(state, { ...who, job: job.number, charges, since: time, until });
  checkAgainAt(state, until);
  dismiss(turn, head);
}

function expireInvitations({ state, time }: Turn): void {
  const { invitations, stalled } = state.waiters;
  for (const invitation of invitations) {
    if (invitation.until > time) return checkAgainAt(state, invitation.until);
    const { job: number, task, name, since } = invitation;
    const job = state.jobs.peek(number);
    const isReplaying =
      job && task >= 0 && !isPacked(job) && stateOf(job.tasks, task) === taskState.assigned;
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
  for (const line of [...waiters.lines.values()]) {
    waiters.dueLines.add(line);
    const lane = unasked.size > 0 ? lanes.firstLane(line) : undefined;
    if (lane?.classKey === "" && unasked.delete(splitBucketId(line.id).limit))
      dismiss(turn, headOf(turn, lane));
  }
}
