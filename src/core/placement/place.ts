// Placement assigns ready tasks to workers. It runs once, as the last step of a turn, and reads only the
// state, the turn's time (S1), where blobs are (near.ts), and which jobs attempts are waiting for (borrow.ts).
//
// The queue with the smallest dominant share ÷ weight goes first (Ghodsi et al., "Dominant Resource
// Fairness", NSDI 2011). Ties go to the queue that has waited longest. Within a queue, the order is priority,
// then the turns of tenants, then age. Each step gives one worker a run of tasks that is no longer than is fair
// to the other queues, and then the order is reevaluated.
//
// When nothing is free, short tasks are sent ahead to workers that will be free soon, unless another class is
// waiting for the same slot. They are recalled if they block more urgent work or another worker is idle.
// Tasks that take less time than a message are sent ahead even while other workers are free.

import { limits } from "../../protocol/limits.ts";
import { keyOfClass, reserve } from "../classes.ts";
import { firstReady, readyRun } from "../columns.ts";
import { noteService, type Effect } from "../effect.ts";
import type { Assigned, Reserved } from "../entry.ts";
import { present, jobNumbered } from "../invariants.ts";
import { firstOf, frontOf, numbersIn } from "../wait-queue.ts";
import { flowStartsLeft, holdsStarts, isFirstStart, isHeldFlow } from "../memory-limits.ts";
import { isPacked } from "../packing/scanned.ts";
import { isThrottled, rateRoom } from "../rates/rates.ts";
import type { Queue, ScannedJob, State, TaskClass } from "../state.ts";
import { assign, readyForMs } from "../tasks.ts";
import { emit, type Turn } from "../turn.ts";
import { stuckClassesMax } from "./ahead.ts";
import { chooseReserved, chooseWorker, mayReserve, mayTake, openRoom } from "./choose.ts";
import type { Choice, PlacementCapacity } from "./choose.ts";
import { isNewEnough, keeps, keyRoom, queueRoom, waitsForOthers } from "./filters.ts";
import { hasKeyOfGang, reserveForGang, roomBesideGang } from "./gang-reservation.ts";
import { placeGang, type HostOf } from "./gangs.ts";
import { withoutHeldFlows } from "./held-flows.ts";
import { fairCount, queueCursors, requeue, totalAmounts } from "./queue-order.ts";
import { chooseNear, goesNear, type Head } from "./near.ts";
import { DataLocality } from "./data-locality.ts";
import { recallsFor, type Recalled, type ExemptWorkers } from "./recall.ts";
import { noteFallback } from "../apps/fallback.ts";
import { awaitsVersionClass } from "../apps/ranks.ts";
import { groupHeads, retryOf, runInGroup } from "../retries/groups.ts";
import { chooseForRetry } from "./choose-retry.ts";
import type { AttemptWaits } from "./attempt-waits.ts";
import { Borrowing } from "./borrow.ts";
import { isolateSuspects } from "./isolate.ts";
import { assignRun, nextTask, pastIsolated, type Run } from "./runs.ts";
import { failIfUnrepeatable } from "../batching/assign.ts";
import { usesOf } from "../call-limits/charges.ts";
import { hasDueWaiters, resumeClasses, serveWaiters } from "../call-limits/serve.ts";
import { admit } from "../call-limits/starts.ts";

export interface PlaceOptions extends ExemptWorkers {
  /** The most tasks to assign in this turn. The leader lowers it when the journal is nearly full. */
  readonly tasksMax: number;
  /** Without it, the members of a gang reach each other by host name. */
  readonly hostOf?: HostOf | undefined;
  /** Absent while no attempt is waiting for a job. */
  readonly waits?: AttemptWaits | undefined;
}

export interface Placed extends Recalled {
  /** Another turn should follow soon, because this one spent its budget or changed reservations. */
  readonly more: boolean;
}

/**
 * The budget of one call, in worker checks (about 50 ns each). A turn must stay short however
 * many jobs, classes, and workers there are. The remaining work is done in the next turn.
 */
const checksPerTurn = 25_000;
const checksPerRun = 40;
const checksPerClass = 6;
const checksPerMember = 20;

/** Emits `assigned`, `placeLent` and `reserved`, and their counterparts for gangs. */
export function place(turn: Turn, options: PlaceOptions): Placed {
  if (options.tasksMax === 0) return placeInOrder(turn, options);
  const { ledger, waiters } = turn.state;
  if (ledger.limits.size > 0 || waiters.needsReview) serveWaiters(turn);
  const borrowing = options.waits && new Borrowing(turn, options.waits, options);
  borrowing?.beforePlacement();
  const { more, recalls, recheckAt } = placeInOrder(turn, options);
  borrowing?.afterPlacement();
  if (waiters.stalled.size > 0) resumeClasses(turn);
  return {
    more: more || (ledger.limits.size > 0 && hasDueWaiters(turn.state)),
    recalls: borrowing ? [...recalls, ...borrowing.recalls] : recalls,
    recheckAt: Math.min(recheckAt, borrowing?.recheckAt ?? Infinity),
  };
}

function placeInOrder(turn: Turn, options: PlaceOptions): Placed {
  const { suspects, closed } = turn.state.isolation;
  if (suspects.size + closed.size === 0) return placeUnsuspected(turn, options);
  const isolateAt = isolateSuspects(turn, options);
  const placed = placeUnsuspected(turn, { ...options, resting: closed.union(options.resting) });
  return { ...placed, recheckAt: Math.min(placed.recheckAt, isolateAt) };
}

function placeUnsuspected(turn: Turn, options: PlaceOptions): Placed {
  const { gangs } = turn.state;
  if (gangs.classes.size + gangs.reserving === 0 && !gangs.justFreed)
    return placeClasses(turn, options);
  const reserveAt = reserveForGang(turn, options.resting);
  const { more, recalls, recheckAt } = placeClasses(turn, options);
  const isDue = gangs.justFreed || reserveAt <= turn.time;
  return { more: more || isDue, recalls, recheckAt: Math.min(recheckAt, reserveAt) };
}

function placeClasses(turn: Turn, options: PlaceOptions): Placed {
  const { state } = turn;
  const stuck: TaskClass[] = [];
  if (state.classes.size === 0 || options.tasksMax === 0) {
    return { more: false, ...recallsFor(turn, stuck, options) };
  }
  if (state.reserved.size > 0) dropUselessReservations(turn);
  const before = new Map(state.reserved);
  const kept = [...before].filter(([, own]) => keeps(state, own));
  const room = openRoom(turn, checksPerTurn, options.resting);
  const isUnfinished = fill(turn, room, options, stuck);
  // If reservations changed, the classes that were tried before the change need another try.
  const reservationsChanged =
    kept.some(([worker, own]) => state.reserved.get(worker) !== own || !keeps(state, own)) ||
    [...state.reserved.keys()].some((worker) => !before.has(worker));
  const { recalls, recheckAt } = recallsFor(turn, stuck, options);
  const more = isUnfinished || reservationsChanged;
  return { more, recalls, recheckAt: Math.min(recheckAt, room.recheckAt) };
}

/** Returns true if classes may be left untried. Classes that found no room are added to `stuck`. */
function fill(
  turn: Turn,
  room: PlacementCapacity,
  options: PlaceOptions,
  stuck: TaskClass[],
): boolean {
  const { state } = turn;
  const totals = totalAmounts(room.workers);
  if (state.passedOver.size > 0) stuck.push(...passedBefore(state));
  const isNew = ({ key }: TaskClass) => !state.passedOver.has(key);
  let cursors = queueCursors(state, totals, state.passedOver.size > 0 ? isNew : null);
  // Each queue costs one or two checks, but half of the budget is always left for placing.
  room.checks -= Math.min(2 * cursors.size, checksPerTurn / 2);
  const checksForRuns = room.checks;
  let siftAt = stuckClassesMax;
  let left = options.tasksMax;
  let runs = 0;
  const [isHolding, flowStarts] = [holdsStarts(turn), flowStartsLeft(turn)];
  while (left > 0 && room.checks > 0) {
    if (stuck.length >= siftAt || room.hasRegrouped) {
      // After many stuck classes, the others probably need what is full too. Dropping them in one pass is far cheaper.
      const keepsAll = room.hasRegrouped;
      const tried = new Set(stuck);
      const isLeft = (own: TaskClass) =>
        (keepsAll || mayPlace(turn, room, own)) && isNew(own) && !tried.has(own);
      cursors = queueCursors(state, totals, isLeft);
      if (keepsAll) room.checks -= state.classes.size;
      else siftAt = stuck.length * 8;
      room.hasRegrouped = false;
    }
    const cursor = cursors.pop();
    if (!cursor) break;
    const own = cursor.first;
    const first = frontOf(own);
    // A batch of another class has taken its tasks.
    if (!first) {
      requeue(cursors, totals, cursor, true);
      continue;
    }
    const fair = fairCount(totals, cursor, first, cursors.first);
    const holdsFlows = runs >= flowStarts;
    const placed = first.gang
      ? placeGang(turn, room, own, options.hostOf)
      : placeSome(turn, cursor.queue, own, {
          room,
          stuck,
          most: left,
          fair,
          isHolding,
          holdsFlows,
        });
    room.checks -= placed === 0 ? checksPerClass : checksPerRun;
    if (placed > 0) runs++;
    left -= placed;
    if (placed === 0 && own.ready > 0) {
      stuck.push(own);
      const isHeld = (isHolding && isFirstStart(first)) || (holdsFlows && isHeldFlow(turn, first));
      if (!first.gang && !isHeld) reserveIfStarved(turn, room, own);
    }
    requeue(cursors, totals, cursor, placed === 0 || own.ready === 0);
  }
  if (room.checks > 0) state.passedOver.clear();
  else if (runs * checksPerRun * 2 >= checksForRuns) state.passedOver.clear();
  else passOver(state, stuck);
  return room.checks <= 0 || room.hasRegrouped;
}

/** False if the class is certain to get nothing in this call, not even a reservation. */
function mayPlace(turn: Turn, room: PlacementCapacity, own: TaskClass): boolean {
  const job = turn.state.jobs.get(firstOf(own.open));
  if (!job) return false;
  if (job.gang) return true;
  return mayTake(room, job, own) || (isStarved(turn, own) && mayReserve(room, own));
}

/**
 * If a call spent its budget on classes that found no room, the next call resumes after them. Otherwise they
 * would starve everything behind them. Any other call starts again with the most urgent class.
 */
function passOver(state: State, stuck: readonly TaskClass[]): void {
  for (const { key } of stuck) state.passedOver.add(key);
}

function passedBefore(state: State): TaskClass[] {
  const classes: TaskClass[] = [];
  for (const key of state.passedOver) {
    const own = state.classes.get(key);
    if (own) classes.push(own);
    if (classes.length === stuckClassesMax) break;
  }
  return classes;
}

interface PlacementRound {
  readonly room: PlacementCapacity;
  /** Classes before this one that found no room. */
  readonly stuck: readonly TaskClass[];
  readonly most: number;
  /** The number of free slots that the class may take. Attempts sent ahead hold nothing and do not count. */
  readonly fair: number;
  /** Memory is short, so only jobs that have already started get attempts. */
  readonly isHolding: boolean;
  readonly holdsFlows: boolean;
}

/** Assigns one run of the class's tasks to one worker. Returns their number, or 0 if the class is stuck. */
function placeSome(turn: Turn, queue: Queue, own: TaskClass, step: PlacementRound): number {
  const { state } = turn;
  const { room } = step;
  let scanned = 0;
  let skipsKeyed = false;
  for (const number of step.holdsFlows ? withoutHeldFlows(turn, own) : numbersIn(own.open)) {
    if (room.checks <= 0) break;
    room.checks--;
    // Trying it would unpack it in every turn.
    if (skipsKeyed && isOnlyKeyed(present(state.jobs.peek(number), "a job of a class"))) {
      if (++scanned >= limits.headTasksMax) return 0;
      continue;
    }
    const job = jobNumbered(state, number);
    if (job.stopping !== null) continue;
    if (step.isHolding && isFirstStart(job)) return 0;
    if (state.regroupings.size > 0 && awaitsVersionClass(state, job)) return 0;
    const byKeyAndRate = isThrottled(queue, job)
      ? Math.min(keyRoom(state, job), rateRoom(state, queue, job, turn.time))
      : Infinity;
    const spare = roomBesideGang(state, job);
    // If only the gang's key blocks this job, try the next job. Otherwise the entire class is blocked.
    if (spare === 0 && hasKeyOfGang(state, job)) continue;
    const most = Math.min(step.most, spare, queueRoom(queue), byKeyAndRate);
    if (most === 0) return 0;
    const avoids = job.deaths.size > 0;
    if (avoids && scanned >= limits.headTasksMax) continue;
    const heads = job.retries ? groupHeads(job, job.retries) : [nextTask(job)];
    const tasks = avoids ? pastIsolated(job, heads) : heads;
    if (tasks.length > 0) scanned++;
    for (const task of tasks) {
      const run = chooseRun(turn, { job, task, own }, most, step);
      if (!run) continue;
      const hasFailed = job.spec.batch && failIfUnrepeatable(turn, run);
      // The wait queue has changed if the job has failed or was set aside, so the search begins again.
      if (hasFailed || (usesOf(state, job.spec) && !admit(turn, own, run, room)))
        return placeSome(turn, queue, own, step);
      const { apartKey } = job;
      const count = assignRun(turn, run);
      if (job.apartKey !== apartKey && firstReady(job.tasks) >= 0) room.hasRegrouped = true;
      if (job.spec.batch) {
        // Even a small batch may have scanned as many tasks as a full batch needs.
        room.checks -= Math.min(job.spec.batch.size, count + own.ready) * checksPerMember;
        // The next job of its wait queue may be in a class that has been tried already.
        room.recheckAt = turn.time;
      }
      return count;
    }
    // The other jobs have the same needs, so they will not fit either. There are two exceptions: this job
    // avoids a worker, or it has a key and a job without one can still be sent ahead.
    const isLast = job.spec.concurrency === null || scanned >= limits.headTasksMax;
    if (!avoids && isLast) return 0;
    skipsKeyed ||= own.splitFrom === null && isOnlyKeyed(job);
  }
  return 0;
}

/**
 * Whether the job differs from the rest of its class only by its key. It has no data or attempt history that could make
 * other workers suitable.
 */
function isOnlyKeyed(job: ScannedJob): boolean {
  if (job.kind.spec.concurrency === null) return false;
  if (isPacked(job)) return true;
  return (job.data ?? job.suspects ?? job.stopping) === null && job.deaths.size === 0;
}

function chooseRun(
  turn: Turn,
  { job, task, own }: Pick<Head, "job" | "task" | "own">,
  most: number,
  step: PlacementRound,
): Run | undefined {
  const { room, stuck } = step;
  const isRetry = retryOf(job, task) !== undefined;
  if (!isRetry && goesNear(job, task)) {
    const nearness = (room.nearness ??= new DataLocality(turn.state, turn.blobs, room));
    const near = chooseNear({ room, nearness, job, task, own, stuck });
    return near && { ...near, count: countFor(near, most, step) };
  }
  const choice = (isRetry ? chooseForRetry : chooseWorker)(room, job, own, task, stuck);
  if (!choice) return undefined;
  const { worker, isProbe = false } = choice;
  const count = job.deaths.size > 0 ? 1 : readyRun(job.tasks, task, countFor(choice, most, step));
  return { job, task, worker, isProbe, count: job.retries ? runInGroup(job, task, count) : count };
}

function countFor(choice: Choice, most: number, step: PlacementRound): number {
  const fair = choice.ahead ? choice.count : Math.min(choice.count, step.fair);
  return Math.min(most, fair, limits.sliceTasksMax);
}

/** A class that is starved by smaller tasks reserves the emptiest worker that is large enough (S4). */
function reserveIfStarved(turn: Turn, room: PlacementCapacity, own: TaskClass): void {
  if (!isStarved(turn, own)) return;
  const { state } = turn;
  const job = state.jobs.get(firstOf(own.open));
  const queue = present(state.queues.get(own.queue), `queue ${own.queue}`);
  if (!job || queueRoom(queue) === 0) return;
  const best = chooseReserved(room, job, own);
  if (best) emit(turn, { kind: "reserved", v: 1, classKey: own.key, worker: best.number });
}

/** A split class may lose the use of its reserved worker, which would then stay idle. */
function dropUselessReservations(turn: Turn): void {
  const { state, time } = turn;
  for (const [number, own] of state.reserved) {
    const [job, worker] = [frontOf(own.open), state.workers.get(number)];
    if (own.splitFrom === null || !job || !worker) continue;
    if (!isNewEnough(state, job, worker, time) || waitsForOthers(state, job, worker, time))
      emit(turn, { kind: "reserved", v: 1, classKey: own.key, worker: 0 });
  }
}

/** Whether the class has waited long enough to reserve a worker and has none. */
function isStarved({ state, time }: Turn, own: TaskClass): boolean {
  if (own.reserved !== 0 && state.workers.get(own.reserved)?.state === "active") return false;
  return own.headSince >= 0 && time - own.headSince >= limits.reserveAfterMs;
}

export function applyAssigned(state: State, entry: Assigned, effects: Effect[]): void {
  const job = jobNumbered(state, entry.job);
  const worker = present(state.workers.get(entry.worker), `worker ${entry.worker}`);
  const own = state.classes.get(keyOfClass(job));
  if (own?.reserved === worker.number) reserve(state, own, 0);
  const waitedMs = readyForMs(state, job, entry.first);
  assign(state, job, entry, worker);
  if (job.versionRank !== undefined) noteFallback(state, job, worker, effects);
  effects.push({
    kind: "start",
    worker: entry.worker,
    job: entry.job,
    first: entry.first,
    count: entry.count,
    attempt: entry.attempt,
    fence: state.index,
    waitedMs,
  });
  noteService(job.spec, effects);
}

export function applyReserved(state: State, entry: Reserved): void {
  const own = state.classes.get(entry.classKey);
  if (own) reserve(state, own, entry.worker);
}
