// Handles the life cycle of a worker: registration, silence, draining, and loss. The tasks of a lost worker
// become ready again immediately (P4). Only attempts that could have been running are charged with the death,
// and a task charged with three deaths is poison (W9).

import { limits } from "../../protocol/limits.ts";
import { endReasons, taskState } from "../../protocol/model.ts";
import type { WorkerInfo, WorkerState } from "../../protocol/model.ts";
import { unbookAll } from "../accounting.ts";
import { byText } from "../classes.ts";
import { assignedWall, attemptOf, isHeld, stateOf, workerOf } from "../columns.ts";
import type { Effect } from "../effect.ts";
import type { Braked, WorkerChanged, WorkerLost, WorkerRegistered } from "../entry.ts";
import { present } from "../invariants.ts";
import type { Note } from "../note.ts";
import { refuse } from "../refusal.ts";
import type { Answer } from "../refusal.ts";
import type { Job, State, TaskRange, Worker } from "../state.ts";
import { clearTasksOn, tasksOn } from "../on-worker.ts";
import { addTimer } from "../timers.ts";
import { release, touch, unassignRange } from "../tasks.ts";
import { emit } from "../turn.ts";
import type { Turn } from "../turn.ts";
import { couldEverRun } from "../placement/filters.ts";
import { dropIfUnused } from "./end-job.ts";
import { reportBlock } from "./report.ts";
import type { ReportedBlock } from "./report.ts";
import { sweep } from "./stop.ts";

type TaskPair = readonly [job: number, task: number];
export type StartedAttempt = readonly [job: number, task: number, attempt: number];

export interface RegisterRequest {
  readonly kind: "register";
  readonly info: WorkerInfo;
  /** Whether the session of the previously known incarnation still responds. */
  readonly otherAnswers: boolean;
  /** The highest report number that the worker knows to be recorded. The leader may have forgotten it. */
  readonly recorded?: number;
  /** Attempts of the previous incarnation that are known to have started. */
  readonly started: readonly StartedAttempt[];
  /** Outcomes spooled by the previous incarnation. They are recorded before it is declared lost. */
  readonly ends?: readonly ReportedBlock[];
  /** Stored payloads that `ends` references but the master does not have. */
  readonly gone?: readonly string[];
  /** Set if the worker is shutting down. It gets no work, not even in this turn. */
  readonly leaving?: { readonly deadlineMs: number };
}

export function register(turn: Turn, request: RegisterRequest): Answer<{ worker: number }> {
  const { state } = turn;
  const { info } = request;
  const known = state.workers.get(state.workerNumbers.get(info.id) ?? 0);
  const another = known !== undefined && known.info.incarnation !== info.incarnation;
  const isCordoned = known !== undefined && (known.cordoned || (another && keepsOut(known)));
  if (another) {
    const recent = known.changes.filter((time) => time > turn.time - limits.incarnationWindowMs);
    if (request.otherAnswers && recent.length + 1 >= limits.incarnationChangesMax) {
      return refuse(
        "worker_id_in_use",
        `Worker id "${info.id}" is used at ${known.info.address} and at ${info.address}.`,
      );
    }
    if (!isAway(known)) {
      for (const block of request.ends ?? []) reportBlock(turn, known, block, request.gone ?? []);
      loseWorker(turn, known, { reason: "it started anew", gone: false, started: request.started });
    }
  }
  const worker = known?.number ?? state.nextWorker;
  emit(turn, { kind: "workerRegistered", v: 1, worker, info });
  const { recorded = 0 } = request;
  // An incarnation that was forgotten, or temporarily replaced, continues its own report numbering.
  if ((!known || another) && recorded > 0)
    emit(turn, { kind: "reported", v: 1, worker, n: recorded });
  const anew = state.workers.get(worker);
  // A drain applies to the machine and survives a restart, unless it told the process to exit.
  const { leaving } = request;
  if (anew && leaving && !(isDraining(anew) && anew.drainExit)) {
    changeTo(turn, anew, "draining", { deadline: deadlineOf(turn, leaving), exit: true });
  } else if (anew && isCordoned && !isDraining(anew)) {
    changeTo(turn, anew, "draining", { deadline: 0, exit: false, reason: known.drainReason });
  }
  return { ok: true, worker };
}

export function applyWorkerRegistered(
  state: State,
  entry: WorkerRegistered,
  effects: Effect[],
): void {
  const { info } = entry;
  const known = state.workers.get(entry.worker);
  noteRegistered(known, info, effects);
  const total = new Map(
    Object.keys(info.amounts)
      .toSorted(byText)
      .map((name) => [name, info.amounts[name] ?? 0]),
  );
  state.touched.workers.add(entry.worker);
  if (known && known.info.incarnation === info.incarnation) {
    known.info = info;
    known.term = state.term;
    setTotal(known, total);
    // A worker that was told to leave is still leaving when it returns from silence.
    const leaves = known.drainExit || known.drainDeadline > 0;
    if (known.state === "suspect") known.state = "active";
    else if (isAway(known)) known.state = leaves ? "draining" : "active";
    known.changedWall = state.wall;
    known.lostTime = 0;
    known.cordoned = false;
    state.away.delete(known.number);
    return;
  }
  const made: Worker = {
    number: entry.worker,
    info,
    state: "active",
    term: state.term,
    registeredTime: state.time,
    changedWall: state.wall,
    lostTime: 0,
    lostReason: "",
    drainDeadline: 0,
    drainExit: false,
    drainReason: "",
    cordoned: false,
    reports: 0,
    changes: known
      ? [...known.changes, state.time].filter(
          (time) => time > state.time - limits.incarnationWindowMs,
        )
      : [],
    total,
    used: new Map(),
    active: new Map(),
    ahead: [],
    aheadCount: 0,
    activeCount: 0,
    ranges: [],
    ranged: 0,
  };
  state.away.delete(entry.worker);
  state.workers.set(entry.worker, made);
  state.workerNumbers.set(info.id, entry.worker);
  state.nextWorker = Math.max(state.nextWorker, entry.worker + 1);
}

/** Adds a timeline note, unless the worker is merely registering with a new leader. */
function noteRegistered(known: Worker | undefined, info: WorkerInfo, effects: Effect[]): void {
  const same = known?.info.incarnation === info.incarnation;
  if (same && known.state !== "suspect" && !isAway(known)) return;
  const about = same ? "worker.back" : "worker.joined";
  effects.push({ kind: "note", note: { about, worker: info.id } });
}

function setTotal(worker: Worker, total: Map<string, number>): void {
  worker.total.clear();
  for (const [name, amount] of total) worker.total.set(name, amount);
}

// ── silence and loss ─────────────────────────────────────────────────────────────────────

export interface WorkerNewsRequest {
  readonly kind: "workerNews";
  readonly worker: number;
  readonly incarnation: string;
  readonly news: "silent" | "heard";
}

/** Records that a worker went silent or is back. This is an entry because placement reads only the state. */
export function workerNews(turn: Turn, request: WorkerNewsRequest): Answer {
  const worker = turn.state.workers.get(request.worker);
  if (!worker || worker.info.incarnation !== request.incarnation) return { ok: true };
  if (request.news === "silent" && worker.state === "active") change(turn, worker, "suspect");
  if (request.news === "heard" && worker.state === "suspect") change(turn, worker, "active");
  return { ok: true };
}

/** Changes the worker's state and keeps its drain settings. */
function change(turn: Turn, worker: Worker, to: WorkerChanged["state"]): void {
  const { drainDeadline: deadline, drainExit: exit, drainReason: reason } = worker;
  changeTo(turn, worker, to, { deadline, exit, reason });
}

function changeTo(
  turn: Turn,
  { number }: Worker,
  to: WorkerChanged["state"],
  drain: { readonly deadline: number; readonly exit: boolean; readonly reason?: string },
): void {
  const { deadline, exit, reason = "" } = drain;
  const said = reason === "" ? {} : { reason };
  emit(turn, { kind: "workerChanged", v: 1, worker: number, state: to, deadline, exit, ...said });
}

export interface LoseWorkerRequest {
  readonly kind: "loseWorker";
  readonly worker: number;
  readonly incarnation: string;
  readonly reason: string;
  /** The worker said goodbye, so nothing was running on it. */
  readonly gone: boolean;
  /** The only evidence is silence, with no goodbye or confirmed exit. The brake applies to such losses. */
  readonly silent: boolean;
  readonly started: readonly StartedAttempt[];
}

export function lose(turn: Turn, request: LoseWorkerRequest): Answer<{ braked: boolean }> {
  const { state } = turn;
  const worker = state.workers.get(request.worker);
  if (!worker || worker.info.incarnation !== request.incarnation)
    return { ok: true, braked: false };
  if (worker.state === "lost" || worker.state === "gone") return { ok: true, braked: false };
  if (request.silent && holdsBrake(turn, worker)) return { ok: true, braked: true };
  loseWorker(turn, worker, request);
  return { ok: true, braked: false };
}

/** If many workers go silent at once, the leader may be at fault. Their loss is delayed up to a minute (L8). */
function holdsBrake(turn: Turn, worker: Worker): boolean {
  const { state } = turn;
  if (state.brakeUntil > turn.time) return true;
  const live = [...state.workers.values()].filter(
    (other) => other.state !== "gone" && other.state !== "lost",
  );
  const silent = live.filter((other) => other.state === "suspect" || other === worker).length;
  const many = silent >= limits.brakeWorkersMin && silent > live.length * limits.brakeShare;
  const rested = turn.time - state.brakeUntil > limits.brakeWindowMs;
  if (!many || !rested) return false;
  emit(turn, { kind: "braked", v: 1, until: turn.time + limits.brakeMs, silent });
  return true;
}

export function applyBraked(state: State, entry: Braked, effects: Effect[]): void {
  state.brakeUntil = entry.until;
  effects.push({ kind: "note", note: { about: "cluster.braked", silent: entry.silent } });
}

function loseWorker(
  turn: Turn,
  worker: Worker,
  loss: {
    readonly reason: string;
    readonly gone: boolean;
    readonly started: readonly StartedAttempt[];
  },
): void {
  const charged = loss.gone ? [] : chargedDeaths(turn.state, worker, loss.started);
  const poisoned = charged.filter(([number, task]) => {
    const before = turn.state.jobs.get(number)?.deaths.get(task) ?? [];
    return isPoison(turn.state, number, [...before, worker.number]);
  });
  emit(turn, {
    kind: "workerLost",
    v: 1,
    worker: worker.number,
    reason: loss.reason,
    gone: loss.gone,
    charged,
  });
  for (const [number, task] of poisoned) {
    const job = turn.state.jobs.get(number);
    if (job && job.ended === "") sweep(turn, job, task, 1, endReasons.poison.code);
  }
}

/** Poison means three deaths on different workers or, if fewer workers could run the task, on all of them. */
function isPoison(state: State, number: number, deaths: readonly number[]): boolean {
  const job = state.jobs.get(number);
  if (!job || deaths.length < limits.deathsMax) return false;
  let live = 0;
  for (const worker of state.workers.values()) {
    if (worker.state === "lost" || worker.state === "gone") continue;
    if (couldEverRun(state, job, worker)) live++;
  }
  return new Set(deaths).size >= Math.min(limits.deathsMax, live);
}

/**
 * The attempts charged with a worker's death: those known to have started, and those that held amounts and so
 * may have started. None are charged if the worker never registered in this term. If the master died too, the
 * likely cause is a machine failure or an operator, not a task.
 */
function chargedDeaths(
  state: State,
  worker: Worker,
  started: readonly StartedAttempt[],
): TaskPair[] {
  if (worker.term !== state.term) return [];
  const charged: TaskPair[] = [];
  const counted = new Map<number, Set<number>>();
  for (const [number, task, attempt] of started) {
    const job = state.jobs.get(number);
    if (!job || !isAssignedTo(job, task, worker)) continue;
    // An earlier attempt started, but the current one may still be waiting on the worker.
    if (attemptOf(job.tasks, task) !== attempt) continue;
    charged.push([number, task]);
    counted.set(number, (counted.get(number) ?? new Set()).add(task));
  }
  // Attempts run in the order sent, so the first of the remaining ones may have been running.
  const left = new Map<number, number>();
  for (const [job, active] of worker.active) left.set(job, active - (counted.get(job)?.size ?? 0));
  for (const { job: number, first, count } of tasksOn(state, worker)) {
    const job = present(state.jobs.get(number), `job ${number}`);
    let more = left.get(number) ?? 0;
    for (let task = first; task < first + count && more > 0; task++) {
      if (isHeld(job.tasks, task) || counted.get(number)?.has(task)) continue;
      charged.push([number, task]);
      more--;
    }
    left.set(number, more);
  }
  return charged;
}

function isAssignedTo(job: Job, task: number, worker: Worker): boolean {
  return (
    stateOf(job.tasks, task) === taskState.assigned && workerOf(job.tasks, task) === worker.number
  );
}

export function applyWorkerLost(state: State, entry: WorkerLost, effects: Effect[]): void {
  const worker = present(state.workers.get(entry.worker), `worker ${entry.worker}`);
  for (const [number, task] of entry.charged) {
    const job = state.jobs.get(number);
    if (!job || !isAssignedTo(job, task, worker)) continue;
    job.deaths.set(task, [...(job.deaths.get(task) ?? []), worker.number]);
  }
  effects.push({ kind: "note", note: lossOf(worker, entry) });
  worker.cordoned = keepsOut(worker);
  worker.state = entry.gone ? "gone" : "lost";
  worker.lostReason = entry.reason;
  worker.changedWall = state.wall;
  worker.lostTime = state.time;
  state.away.add(worker.number);
  for (const range of tasksOn(state, worker)) {
    requeue(state, worker, range, effects);
  }
  clearTasksOn(worker);
  unbookAll(state, worker);
  state.touched.workers.add(worker.number);
}

function lossOf(worker: Worker, { gone, reason }: WorkerLost): Note {
  const tasks = worker.activeCount + worker.aheadCount;
  return { about: gone ? "worker.gone" : "worker.lost", worker: worker.info.id, reason, tasks };
}

function requeue(state: State, worker: Worker, range: TaskRange, effects: Effect[]): void {
  const job = present(state.jobs.get(range.job), `job ${range.job}`);
  const over = range.first + range.count;
  for (let task = range.first; task < over; task++) {
    if (isHeld(job.tasks, task)) {
      release(state, job, task, worker);
      continue;
    }
    const first = task;
    while (task < over && !isHeld(job.tasks, task)) effects.push(lostAttempt(job, worker, task++));
    const count = task-- - first;
    unassignRange(state, job, first, count);
    job.attemptsLost += count;
    state.totals.attemptsLost += count;
  }
  dropIfUnused(state, job);
  touch(state, job, worker);
}

function lostAttempt(job: Job, worker: Worker, task: number): Effect {
  return {
    kind: "attempt",
    job: job.number,
    task,
    attempt: attemptOf(job.tasks, task),
    worker: worker.number,
    reason: endReasons.workerLost.code,
    charged: false,
    started: assignedWall(job, task),
    micros: 0,
    logBytes: 0,
    error: null,
  };
}

/** The state shown to users. A drain with no deadline and no exit is shown as a cordon. */
export function shownState(worker: Worker): WorkerState {
  const stays = isDraining(worker) && !worker.drainExit && worker.drainDeadline === 0;
  return stays ? "cordoned" : worker.state;
}

// ── drain ────────────────────────────────────────────────────────────────────────────────

export interface DrainRequest {
  readonly kind: "drain";
  readonly worker: number;
  readonly deadlineMs: number;
  readonly exit: boolean;
  readonly undo: boolean;
  /** The reason that the user gave. */
  readonly reason?: string | undefined;
  /** Limits the request to this process. Without it, the request applies to the machine. */
  readonly incarnation?: string;
}

export function drain(turn: Turn, request: DrainRequest): Answer {
  const worker = turn.state.workers.get(request.worker);
  if (!worker) return refuse("not_found", "There is no such worker.");
  const { incarnation = worker.info.incarnation } = request;
  if (incarnation !== worker.info.incarnation) return { ok: true };
  if (worker.state === "lost" || worker.state === "gone") {
    return refuse("conflict", `Worker ${worker.info.id} is ${worker.state}.`);
  }
  if (request.undo) {
    // Only the drain is undone, so a suspect worker stays suspect.
    if (isDraining(worker)) changeTo(turn, worker, "active", { deadline: 0, exit: false });
    return { ok: true };
  }
  const { exit, reason = "" } = request;
  changeTo(turn, worker, "draining", { deadline: deadlineOf(turn, request), exit, reason });
  return { ok: true };
}

function deadlineOf(turn: Turn, { deadlineMs }: { readonly deadlineMs: number }): number {
  return deadlineMs === 0 ? 0 : turn.time + deadlineMs;
}

/** Whether the drain also applies to later incarnations of the worker, until it is undone. */
function keepsOut(worker: Worker): boolean {
  return isDraining(worker) && !worker.drainExit;
}

function isDraining(worker: Worker): boolean {
  return worker.state === "draining" || worker.state === "drained";
}

/** Marks draining workers as drained once they hold no attempts. */
export function finishDrains(turn: Turn): void {
  for (const worker of turn.state.workers.values()) {
    const empty = worker.activeCount === 0 && worker.aheadCount === 0;
    if (worker.state === "draining" && empty) change(turn, worker, "drained");
  }
}

export function applyWorkerChanged(state: State, entry: WorkerChanged, effects: Effect[]): void {
  const worker = present(state.workers.get(entry.worker), `worker ${entry.worker}`);
  const drains = (name: string) => name === "draining" || name === "drained";
  // The worker enforces the deadline, so it is notified of every change to its drain.
  const told =
    drains(entry.state) !== drains(worker.state) ||
    (drains(entry.state) &&
      (entry.deadline !== worker.drainDeadline || entry.exit !== worker.drainExit));
  noteChanged(worker, entry, effects);
  worker.state = entry.state;
  worker.drainDeadline = entry.deadline;
  worker.drainExit = entry.exit;
  worker.drainReason = entry.reason ?? "";
  worker.changedWall = state.wall;
  state.touched.workers.add(worker.number);
  if (entry.deadline > state.time) {
    addTimer(state.timers, { at: entry.deadline, kind: "drain", worker: worker.number });
  }
  if (told) effects.push({ kind: "drain", worker: worker.number });
}

function noteChanged(worker: Worker, entry: WorkerChanged, effects: Effect[]): void {
  const { state: to, reason = "" } = entry;
  if (to === worker.state) return;
  const { id } = worker.info;
  if (to === "draining" || to === "drained") {
    const done = to === "drained";
    effects.push({ kind: "note", note: { about: "worker.draining", worker: id, done, reason } });
    return;
  }
  const about = to === "suspect" ? "worker.suspect" : "worker.back";
  effects.push({ kind: "note", note: { about, worker: id } });
}

export function isAway({ state }: Worker): boolean {
  return state === "lost" || state === "gone";
}
