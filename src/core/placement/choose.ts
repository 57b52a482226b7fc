// Chooses the worker for a range of tasks: by preferred labels, then by free capacity, then by lowest number.
//
// Scanning all workers for every task would cost tasks × workers. Instead, the suitable workers are found once for
// each set of needs (a `Shape`) and kept in a heap by score. Assignments make the scores stale, but the heaps are not
// updated eagerly. During one placement call capacity only shrinks, so a stored score is an upper bound, and it is
// enough to recompute the score of the top entry (`firstOf`).
//
// The core cannot read a clock, so a call's budget is counted in "checks". One check tests one worker.

import { limits } from "../../protocol/limits.ts";
import { servicesQueue } from "../../protocol/model/services.ts";
import { fitCount, freeSlots, roomNow, slotCount } from "../accounting.ts";
import { attemptOf } from "../columns.ts";
import { hasEnoughAsleep } from "../flows/crowds.ts";
import { freePermits, permitsOf } from "../hosted/permits.ts";
import { probationLeft, waitsAsSuspect } from "../hosted/suspects.ts";
import { freesRoomSoon, isShared, openPermits, perSlotOf } from "../sharing.ts";
import type { HostedUse, Job, State, TaskClass, Worker } from "../state.ts";
import type { Turn } from "../turn.ts";
import {
  aheadDepth,
  givesWay,
  inputsAheadMax,
  isTiny,
  orderDepth,
  hasShortBefore,
} from "./ahead.ts";
import { couldEverRun, isAbleAbove, isKept, isOpen, queueRoom, waitsForOthers } from "./filters.ts";
import { Heap } from "./heap.ts";
import type { DataLocality } from "./data-locality.ts";
import { goesByKind, smallWindow } from "./small-jobs.ts";
import { anyIsSelective, shapeAmong } from "./takes.ts";
import { versionFloor } from "../apps/fallback.ts";

/** The workers' capacity, as seen by one placement call. */
export interface PlacementCapacity {
  readonly state: State;
  readonly time: number;
  /** The total weight of the queues that wait for workers. They divide each worker's window (W13). */
  readonly weights: number;
  /** The workers that may be given work. */
  readonly workers: readonly Worker[];
  /** Whether any of these workers accepts only certain queues or priorities. */
  readonly isSelective: boolean;
  /** Whether any of them is hosted, and so may have room for a named job without any free amount. */
  readonly hasHosted: boolean;
  /** The largest free quantity of each amount on any worker. A task that needs more fits nowhere. */
  readonly mostFree: ReadonlyMap<string, number>;
  readonly shapes: Map<string, Shape>;
  /** Null until a job with blobs is placed. */
  nearness: DataLocality | null;
  /** An assignment has moved its job to another class, which may not be among the candidates yet. */
  hasRegrouped: boolean;
  /** The cluster time at which a task that was passed over may use more workers, or Infinity. */
  recheckAt: number;
  /** The remaining budget of this call. */
  checks: number;
}

/** The candidate workers, shared by all classes with the same needs. */
interface Shape {
  readonly suitable: readonly Worker[];
  /** The suitable workers that are reserved. Each class must check whether it may use them. */
  readonly kept: readonly Worker[];
  /** The reserved workers that have room now. */
  readonly keptFree: readonly Worker[];
  /** The unreserved workers that have room now. */
  readonly free: Heap<Candidate>;
  /** The unreserved workers, in one heap per send-ahead window. */
  readonly ahead: Map<string, Heap<Candidate>>;
  /** Whether every suitable worker is already reserved. */
  allKept: boolean;
  /** The workers that a retry may wait for, once one has needed them. */
  eligible?: readonly Worker[];
}

/** A worker's entry in a heap. `score` may be stale, but is never too low. */
interface Candidate {
  readonly worker: Worker;
  /** The constant part of the score, which comes from preferred labels. */
  readonly bonus: number;
  score: number;
}

export interface Choice {
  readonly worker: Worker;
  readonly count: number;
  readonly ahead: boolean;
  /** The worker keeps failing, and gets this retry to show whether it has recovered. */
  readonly isProbe?: boolean;
}

export function openRoom(
  { state, time }: Turn,
  checks: number,
  resting: ReadonlySet<number>,
): PlacementCapacity {
  const workers: Worker[] = [];
  const mostFree = new Map<string, number>();
  let hasHosted = false;
  for (const worker of state.workers.values()) {
    if (!isOpen(state, worker) || resting.has(worker.number)) continue;
    workers.push(worker);
    if (worker.hosted) hasHosted = true;
    if (worker.aheadCount > 0) continue;
    for (const [name, total] of worker.total) {
      const free = total - (worker.used.get(name) ?? 0);
      if (free > (mostFree.get(name) ?? 0)) mostFree.set(name, free);
    }
  }
  let weights = 0;
  for (const queue of state.classesOf.keys()) {
    if (queueRoom(queue) > 0 && queue.name !== servicesQueue) weights += queue.settings.weight;
  }
  return {
    state,
    time,
    weights,
    workers,
    isSelective: anyIsSelective(workers),
    hasHosted,
    mostFree,
    shapes: new Map(),
    nearness: null,
    hasRegrouped: false,
    recheckAt: Infinity,
    checks,
  };
}

/** `stuck` lists the earlier classes that found no room. */
export function chooseWorker(
  room: PlacementCapacity,
  job: Job,
  own: TaskClass,
  task: number,
  stuck: readonly TaskClass[],
  excluded = none,
): Choice | undefined {
  const fits = mayFit(room, job);
  // A task that may have killed a worker is never sent ahead. It would be recalled immediately in favor of an
  // idle worker, which is the very worker that it avoids.
  const depth = job.deaths.has(task) || waitsAsSuspect(job) ? 0 : aheadDepth(room.state, job);
  if (!fits && depth === 0) return undefined;
  const shape = shapeOf(room, job, own);
  const deaths = avoidedFor(room, shape, job, own, task);
  const avoided = deaths === none ? excluded : [...deaths, ...excluded];
  const free = fits ? chooseFree(room, shape, job, own, avoided, stuck) : undefined;
  if (free && depth > 0 && !free.hosted && goesInBulk(room.state, job, task)) {
    const slots = fitCount(free, job, 1_000_000);
    const more = Math.min(
      slots * orderDepth(room.state, job),
      limits.aheadPerWorker,
      inputsAheadMax(job, task),
    );
    return { worker: free, count: slots + more, ahead: true };
  }
  if (free) {
    const share = Math.ceil(own.ready / shape.suitable.length);
    const count = roomNow(free, job, Math.max(1, share));
    return { worker: free, count, ahead: false };
  }
  if (depth === 0) return undefined;
  const window = { perSlot: depth, perWorker: inputsAheadMax(job, task) };
  return chooseAhead(room, shape, job, own, window, avoided, stuck);
}

/**
 * Whether to send a free worker a backlog of tiny tasks in one order, even though other workers are free too. This is
 * not done while another class is waiting. Nor is it done for a task that has had an attempt before, because that
 * task may take longer than the job's measured run time.
 */
function goesInBulk(state: State, job: Job, task: number): boolean {
  if (isShared(job) || goesByKind(job)) return false;
  return isTiny(job) && state.classes.size === 1 && attemptOf(job.tasks, task) === 0;
}

function mayFit(room: PlacementCapacity, job: Job): boolean {
  if (isShared(job) || (room.hasHosted && job.spec.code.kind === "app")) return true;
  return job.amounts.every(([name, amount]) => amount <= (room.mostFree.get(name) ?? 0));
}

/** Returns false if no worker can take a task of the class in this call. `job` is its first runnable job. */
export function mayTake(room: PlacementCapacity, job: Job, own: TaskClass): boolean {
  if (aheadDepth(room.state, job) > 0) return true;
  // A concurrency key or an avoided worker blocks only this job, so later jobs of the class may still be placed.
  const isAlone = own.open.size === 1;
  if (!isAlone && (job.spec.concurrency !== null || job.deaths.size > 0)) return true;
  if (!mayFit(room, job)) return false;
  const shape = room.shapes.get(shapeKey(room, own));
  if (!shape || shape.free.size > 0) return true;
  return shape.keptFree.some((worker) => !isKept(room.state, own, worker));
}

/** False if it is certain that no worker is left for the class to reserve. */
export function mayReserve(room: PlacementCapacity, own: TaskClass): boolean {
  return room.shapes.get(shapeKey(room, own))?.allKept !== true;
}

/**
 * Classes with the same needs share a shape. A class of parents that have too many sleeping tasks on some worker gets
 * a shape of its own, because fewer workers may be suitable for it (F8).
 */
function shapeKey({ state, isSelective }: PlacementCapacity, own: TaskClass): string {
  return state.asleep.has(own.splitFrom ?? own.key) ? own.key : shapeAmong(isSelective, own);
}

export function shapeOf(room: PlacementCapacity, job: Job, own: TaskClass): Shape {
  const key = shapeKey(room, own);
  const known = room.shapes.get(key);
  if (known) return known;
  const { state } = room;
  room.checks -= room.workers.length;
  const floor = versionFloor(state, job, room.time, couldEverRun);
  room.recheckAt = Math.min(room.recheckAt, floor.until);
  const suitable: Worker[] = [];
  const kept: Worker[] = [];
  const keptFree: Worker[] = [];
  const candidates: Candidate[] = [];
  for (const worker of room.workers) {
    if (!isAbleAbove(state, job, worker, floor.rank) || hasEnoughAsleep(state, job, worker))
      continue;
    if (probationLeft(job, worker, room.time) !== 0) continue;
    suitable.push(worker);
    if (state.reserved.has(worker.number)) {
      kept.push(worker);
      if (hasRoom(worker, job)) keptFree.push(worker);
    } else if (hasRoom(worker, job)) {
      const bonus = preferredCount(job, worker) * 10_000;
      candidates.push({ worker, bonus, score: bonus + appeal(job, worker) });
    }
  }
  const shape: Shape = {
    suitable,
    kept,
    keptFree,
    free: new Heap(candidates, isBetter),
    ahead: new Map(),
    allKept: false,
  };
  room.shapes.set(key, shape);
  return shape;
}

function isBetter(a: Candidate, b: Candidate): boolean {
  return a.score === b.score ? a.worker.number < b.worker.number : a.score > b.score;
}

const none: readonly number[] = [];

/** Workers that died while running this task are avoided, as long as there is an alternative. */
function avoidedFor(
  room: PlacementCapacity,
  shape: Shape,
  job: Job,
  own: TaskClass,
  task: number,
): readonly number[] {
  const deaths = job.deaths.get(task);
  if (!deaths) return none;
  const other = shape.suitable.some(
    (worker) => !deaths.includes(worker.number) && !isKept(room.state, own, worker),
  );
  return other ? deaths : none;
}

export function hasRoom(worker: Worker, job: Job): boolean {
  return roomNow(worker, job, 1) > 0;
}

/** The best worker with free capacity: by preferred labels, an open shared permit, emptiness, then lowest number. */
function chooseFree(
  room: PlacementCapacity,
  shape: Shape,
  job: Job,
  own: TaskClass,
  avoided: readonly number[],
  stuck: readonly TaskClass[],
): Worker | undefined {
  // Leave a shared slot's open permits empty if a blocked class needs its resources. Otherwise a steady stream of
  // tasks would keep the slot alive forever and starve that class.
  const yields = (worker: Worker) =>
    isShared(job) && freeSlots(worker, job, 1) === 0 && givesWay(room.state, job, worker, stuck);
  const scoreOf = (worker: Worker, bonus: number) =>
    hasRoom(worker, job) && !yields(worker) ? bonus + appeal(job, worker) : 0;
  let best = firstOf(room, shape.free, avoided, ({ worker, bonus }) => scoreOf(worker, bonus));
  for (const worker of othersKept(room, shape.keptFree, own, avoided)) {
    const bonus = preferredCount(job, worker) * 10_000;
    const candidate = { worker, bonus, score: scoreOf(worker, bonus) };
    if (candidate.score > 0 && (!best || isBetter(candidate, best))) best = candidate;
  }
  return best?.worker;
}

/**
 * Returns the best candidate that is not avoided, and updates the heap lazily. If the top candidate's score is still current,
 * no other candidate can beat it, because scores only fall. Otherwise the candidate sinks with its new score, or is removed if
 * its worker has become full or reserved.
 */
function firstOf(
  room: PlacementCapacity,
  candidates: Heap<Candidate>,
  avoided: readonly number[],
  scoreOf: (candidate: Candidate) => number,
): Candidate | undefined {
  const aside: Candidate[] = [];
  let found: Candidate | undefined;
  for (let candidate = candidates.first; candidate && !found; candidate = candidates.first) {
    room.checks--;
    const score = room.state.reserved.has(candidate.worker.number) ? 0 : scoreOf(candidate);
    if (score <= 0) candidates.pop();
    else if (avoided.includes(candidate.worker.number)) {
      aside.push(candidate);
      candidates.pop();
    } else if (score === candidate.score) found = candidate;
    else {
      candidate.score = score;
      candidates.sinkFirst();
    }
  }
  for (const candidate of aside) candidates.push(candidate);
  return found;
}

const noWorkers: Worker[] = [];

/** The reserved workers that this class may still use, such as its own and those of lower priorities. */
function othersKept(
  room: PlacementCapacity,
  kept: readonly Worker[],
  own: TaskClass,
  avoided: readonly number[],
): Worker[] {
  if (kept.length === 0) return noWorkers;
  room.checks -= kept.length;
  return kept.filter(
    (worker) => !avoided.includes(worker.number) && !isKept(room.state, own, worker),
  );
}

export function preferredCount(job: Job, worker: Worker): number {
  const { preferred } = job.spec.needs;
  return Object.keys(preferred).filter((name) => worker.info.labels[name] === preferred[name])
    .length;
}

/**
 * Scores a worker apart from its labels. An open permit in a shared slot uses no additional resources, so its 5,000
 * points outweigh any emptiness (at most 1,001), but not a preferred label (10,000).
 */
function appeal(job: Job, worker: Worker): number {
  return emptiness(job, worker) + (openPermits(worker, job) > 0 ? 5_000 : 0);
}

/** A score from 1 to 1001: one plus the free thousandths of the job's scarcest amount, or of its permits. */
export function emptiness(job: Job, worker: Worker): number {
  if (worker.hosted) {
    const limit = Math.max(1, permitsOf(worker.hosted, job).limit);
    return Math.floor((freePermits(worker.hosted, job) * 1000) / limit) + 1;
  }
  let least = 1000;
  for (const [name] of job.amounts) {
    const total = worker.total.get(name) ?? 0;
    if (total > 0)
      least = Math.min(least, Math.floor(((total - (worker.used.get(name) ?? 0)) * 1000) / total));
  }
  return least + 1;
}

// ── ahead of time ────────────────────────────────────────────────────────────────────────

/** How many of a job's attempts may wait on a worker. */
interface AheadWindow {
  readonly perSlot: number;
  readonly perWorker: number;
}

/** The worker with the most room for attempts sent ahead. Used only for tasks measured to be short. */
function chooseAhead(
  room: PlacementCapacity,
  shape: Shape,
  job: Job,
  own: TaskClass,
  window: AheadWindow,
  avoided: readonly number[],
  stuck: readonly TaskClass[],
): Choice | undefined {
  const key = `${window.perSlot} ${window.perWorker} ${goesByKind(job)} ${weightOf(room, job) < room.weights && own.queue}`;
  let candidates = shape.ahead.get(key);
  if (!candidates) {
    room.checks -= shape.suitable.length;
    const others = shape.suitable.filter(({ number }) => !room.state.reserved.has(number));
    const all = others.map((worker) => ({
      worker,
      bonus: 0,
      score: roomAhead(room, worker, job, window),
    }));
    candidates = new Heap(all, isBetter);
    shape.ahead.set(key, candidates);
  }
  const scoreOf = ({ worker }: Candidate): number => {
    const count = roomAhead(room, worker, job, window);
    if (count === 0) return 0;
    room.checks -= stuck.length > 0 ? 8 : 0;
    return givesWay(room.state, job, worker, stuck) ? 0 : count;
  };
  let best = firstOf(room, candidates, avoided, scoreOf);
  for (const worker of othersKept(room, shape.kept, own, avoided)) {
    const candidate: Candidate = { worker, bonus: 0, score: 0 };
    candidate.score = scoreOf(candidate);
    if (candidate.score > 0 && (!best || isBetter(candidate, best))) best = candidate;
  }
  return best && { worker: best.worker, count: best.score, ahead: true };
}

/** How many more attempts may be sent ahead to the worker. */
export function roomAhead(
  room: PlacementCapacity,
  worker: Worker,
  job: Job,
  window: AheadWindow,
): number {
  if (hasRoom(worker, job) || !freesRoomSoon(worker, job)) return 0;
  if (worker.ahead.length >= limits.aheadRunsMax) return 0;
  if (worker.hosted) return roomAheadOfPermits(room, worker, worker.hosted, job, window);
  const slots = slotCount(worker, job.amounts, 1_000_000);
  const countMax = Math.max(slots * (limits.aheadPerSlotMax - 1), limits.aheadPerWorker);
  const isSmall = goesByKind(job);
  if (isSmall && !hasShortBefore(room.state, job, worker)) return 0;
  const byEnds = isSmall ? smallWindow(worker, room.time) : countMax;
  const whole = Math.min(slots * window.perSlot, window.perWorker, countMax, byEnds);
  const weight = weightOf(room, job);
  if (weight >= room.weights) return refill(worker.aheadCount, whole);
  // A worker runs these attempts in FIFO order, so a queue's share of the window becomes its share of the worker's
  // time. Dividing the window by weight thus preserves fairness between queues.
  const part = Math.floor((whole * weight) / room.weights);
  const has = worker.aheadIn.get(job.spec.queue) ?? 0;
  return refill(has, part > 0 || worker.aheadCount >= whole ? part : 1);
}

/** The same on a hosted worker, where each limit has a window of its own (S15). */
function roomAheadOfPermits(
  room: PlacementCapacity,
  worker: Worker,
  hosted: HostedUse,
  job: Job,
  window: AheadWindow,
): number {
  // A worker loss also counts against attempts that were sent ahead, so a task that is already a suspect is not sent
  // ahead (H7).
  if (job.suspects || job.data !== null || !hasShortBefore(room.state, job, worker)) return 0;
  const { key, limit } = permitsOf(hosted, job);
  const byTime = (window.perSlot * limits.hostedAheadMs) / limits.aheadMs / perSlotOf(job);
  const perPermit = Math.min(Math.floor(byTime), limits.hostedAheadPerPlaceMax);
  const whole = Math.min(limit * perPermit, window.perWorker, smallWindow(worker, room.time));
  return refill(worker.aheadIn.get(key) ?? 0, whole);
}

/** A window is refilled only once it is half empty, which produces a few large orders instead of many small ones. */
function refill(has: number, allowed: number): number {
  return has * 2 > allowed ? 0 : allowed - has;
}

function weightOf({ state }: PlacementCapacity, { spec }: Job): number {
  return state.queues.get(spec.queue)?.settings.weight ?? 0;
}

// ── reserving ────────────────────────────────────────────────────────────────────────────

/** The suitable, unreserved worker with the most free capacity. On a hosted worker, all tasks have the same size. */
export function chooseReserved(
  room: PlacementCapacity,
  job: Job,
  own: TaskClass,
): Worker | undefined {
  const shape = shapeOf(room, job, own);
  if (shape.allKept) return undefined;
  room.checks -= shape.suitable.length;
  let best: Worker | undefined;
  for (const worker of shape.suitable) {
    if (worker.hosted || room.state.reserved.has(worker.number)) continue;
    if (waitsForOthers(room.state, job, worker, room.time)) continue;
    if (!best || emptiness(job, worker) > emptiness(job, best)) best = worker;
  }
  shape.allKept = best === undefined && !job.retries;
  return best;
}
