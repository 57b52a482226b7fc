// Assigns the tasks that are suspected of killing ordinary workers (workers/suspects.ts), and closes their workers to
// all other tasks (W17). It runs before the rest of placement, which skips both.
//
// - Suspects go first, so a worker that has just restarted is still empty for them.
// - If no worker is empty, one at a time is closed until it is. A steady stream of tasks would never leave one empty.
// - A suspect waits only for `isolationMs`, and closes its worker only for as long. Some tasks run for days.
// - Replicas and sleeping attempts stay on a closed worker, and an attempt may still lend its permit there (F15).

import { limits } from "../../protocol/limits.ts";
import { taskState } from "../../protocol/model.ts";
import { awakeOn } from "../accounting.ts";
import { classFor, keyOfClass } from "../classes.ts";
import { sinceOf, stateOf, workerOf } from "../columns.ts";
import { isAsleep } from "../flows/families.ts";
import { isSuspect, probationLeft, waitsAsSuspect } from "../hosted/suspects.ts";
import { jobNumbered } from "../invariants.ts";
import type { Job, State, Worker } from "../state.ts";
import type { Turn } from "../turn.ts";
import { isolationMs, pruneSuspects, suspectsMax } from "../workers/suspects.ts";
import { mayStartNow } from "./borrow.ts";
import { hasRoom } from "./choose.ts";
import { barOf, isEligible } from "./filters.ts";
import { assignRun } from "./runs.ts";

/** The suspects that a worker runs, and how many it may. */
interface Group {
  readonly count: number;
  readonly most: number;
}

const noGroup: Group = { count: 0, most: Infinity };

interface Limits {
  readonly tasksMax: number;
  readonly resting: ReadonlySet<number>;
}

/** Fills `state.isolation.closed`. Returns the cluster time at which a turn must continue, or Infinity. */
export function isolateSuspects(turn: Turn, { tasksMax, resting }: Limits): number {
  const { state } = turn;
  const { suspects, closed } = state.isolation;
  closed.clear();
  pruneSuspects(state);
  const isolator = new Isolator(turn, resting);
  const ready: [Job, number][] = [];
  for (const [number, tasks] of suspects) {
    const job = jobNumbered(state, number);
    for (const task of tasks) {
      const now = stateOf(job.tasks, task);
      if (now === taskState.ready) ready.push([job, task]);
      else if (now === taskState.assigned && !isAsleep(job, task)) isolator.count(job, task);
    }
  }
  ready.sort(([a, x], [b, y]) => b.spec.priority - a.spec.priority || a.number - b.number || x - y);
  let left = tasksMax;
  for (const [job, task] of ready) if (left > 0 && isolator.start(job, task)) left--;
  return isolator.recheckAt;
}

/** Lives for one call of placement. */
class Isolator {
  recheckAt = Infinity;
  readonly #turn: Turn;
  readonly #resting: ReadonlySet<number>;
  readonly #groups = new Map<Worker, Group>();
  /** Once a suspect has found no worker, similar suspects skip the search. */
  readonly #stuck = new Set<string>();

  constructor(turn: Turn, resting: ReadonlySet<number>) {
    this.#turn = turn;
    this.#resting = resting;
  }

  /** Counts a suspect that is assigned. */
  count(job: Job, task: number): void {
    const { state } = this.#turn;
    const worker = state.workers.get(workerOf(job.tasks, task));
    if (!worker || worker.hosted || !this.#isInTime(job, task)) return;
    const { count, most } = this.#groups.get(worker) ?? noGroup;
    const own = suspectsMax(job, task, worker);
    this.#groups.set(worker, { count: count + 1, most: Math.min(most, own) });
    state.isolation.closed.add(worker.number);
  }

  /** Whether `isolationMs` has yet to pass since the task became ready, or was assigned. */
  #isInTime(job: Job, task: number): boolean {
    const until = sinceOf(job, task) + isolationMs(job, task);
    if (until <= this.#turn.time) return false;
    this.recheckAt = Math.min(this.recheckAt, until);
    return true;
  }

  /** Returns whether the ready suspect has been assigned. */
  start(job: Job, task: number): boolean {
    const { state } = this.#turn;
    // It may have started with another member of its batch.
    if (stateOf(job.tasks, task) !== taskState.ready) return false;
    const waits = this.#isInTime(job, task);
    const likeness = `${keyOfClass(job)} ${job.deaths.get(task)?.join()} ${waits}`;
    if (this.#stuck.has(likeness) || !mayStartNow(this.#turn, job, task)) return false;
    const workers = this.#candidates(job, task);
    const worker = workers.find((one) => this.#fits(job, task, one, waits));
    if (worker) {
      assignRun(this.#turn, { job, task, worker, count: 1 });
      this.count(job, task);
      return true;
    }
    this.#stuck.add(likeness);
    // Closing an idle worker frees nothing, and its sleepers may be waiting for other tasks.
    const next = workers.find(
      (one) => !one.hosted && !this.#groups.has(one) && attemptsOn(state, one) > 0,
    );
    if (next && waits) state.isolation.closed.add(next.number);
    return false;
  }

  /** The workers that may run the task, the least busy first. */
  #candidates(job: Job, task: number): Worker[] {
    const { state, time } = this.#turn;
    const own = classFor(state, job);
    const eligible = [...state.workers.values()].filter((worker) => {
      if (this.#resting.has(worker.number) || !isEligible(state, job, own, worker)) return false;
      const bar = barOf(state, job, task, worker, time);
      if (bar) this.recheckAt = Math.min(this.recheckAt, bar.until);
      return !bar;
    });
    // Until enough different workers have died, the cause may be those machines (W9).
    const died = new Set(job.deaths.get(task));
    const others = eligible.filter(({ number }) => !died.has(number));
    const workers = died.size < limits.deathsMax && others.length > 0 ? others : eligible;
    return workers
      .map((worker) => ({ worker, attempts: attemptsOn(state, worker) }))
      .toSorted((a, b) => a.attempts - b.attempts || a.worker.number - b.worker.number)
      .map(({ worker }) => worker);
  }

  #fits(job: Job, task: number, worker: Worker, needsEmpty: boolean): boolean {
    const { state, time } = this.#turn;
    if (!hasRoom(worker, job)) return false;
    // A hosted worker separates its own suspects, which wait for the other tasks of their job (H7).
    if (worker.hosted)
      return probationLeft(job, worker, time) === 0 && isSuspect(job, task) === waitsAsSuspect(job);
    const { count, most } = this.#groups.get(worker) ?? noGroup;
    if (count >= Math.min(most, suspectsMax(job, task, worker))) return false;
    return !needsEmpty || attemptsOn(state, worker) <= count;
  }
}

/** The attempts that are awake or sent ahead, other than replicas. */
function attemptsOn(state: State, worker: Worker): number {
  let count = worker.aheadCount;
  for (const number of worker.active.keys()) {
    const job = jobNumbered(state, number);
    if (!job.spec.serves) count += awakeOn(worker, job);
  }
  return count;
}
