// Estimates when a task will start, from measured run times. The running work and the work ahead of the task
// are divided by the queue's share of the suitable slots. The text states what the estimate is based on, or
// that nothing has been measured yet.

import { lasting, plural } from "../../text/format.ts";
import { slotCount } from "../accounting.ts";
import { classFor } from "../classes.ts";
import { present } from "../invariants.ts";
import { hasEnoughAsleep } from "../flows/crowds.ts";
import { competeOn, permitsOf } from "../hosted/permits.ts";
import { waitsAsSuspect } from "../hosted/suspects.ts";
import { hasRoom } from "../placement/choose.ts";
import { isEligible } from "../placement/filters.ts";
import { roomBesideGang } from "../placement/gang-reservation.ts";
import { allowancesOf, type Allowance } from "../placement/gang-room.ts";
import { perSlotOf } from "../sharing.ts";
import type { Job, ScannedJob, State, Worker } from "../state.ts";
import { occupantsOf, type Occupant, type Situation } from "./occupants.ts";

export interface Forecast {
  /** Null if no estimate is possible. */
  readonly ms: number | null;
  readonly text: string;
}

/** The number of recent jobs that are searched for run times of the same task. */
const alikeMax = 1_000;

/** An attempt is overdue once it has taken this many times the mean run time, plus the time to start a process. */
const overdueFactor = 3;
const startMs = 5_000;

/** Task name → mean run time in microseconds, from the newest job that has one. */
type RunTimes = ReadonlyMap<string, number>;

/** The forecast for a ready task that is waiting only for other tasks. */
export function forecast(state: State, job: Job, { ahead, suitable, time }: Situation): Forecast {
  const own = classFor(state, job);
  const takers = suitable.filter((worker) => isEligible(state, job, own, worker));
  if (takers.length === 0 || roomBesideGang(state, job) === 0)
    return heldBack(state, job, suitable);
  if (waitsAsSuspect(job)) return { ms: null, text: "No estimate: suspects run one at a time." };
  const isLimited = fullLimitsOf(state, job).length > 0;
  if (ahead.tasks === 0 && !isLimited && takers.some((worker) => hasRoom(worker, job))) {
    return { ms: 0, text: "It will start immediately." };
  }
  const all = takers.reduce((sum, worker) => sum + capacityOf(worker, job), 0);
  if (all === 0) return { ms: null, text: "No estimate: its concurrency is 0 on every worker." };
  const known = runTimes(state, takers);
  const usual = meanMicros(job, known);
  let work = 0;
  for (const { job: other, tasks } of ahead.before) {
    const mean = meanMicros(other, known) ?? usual;
    if (mean === undefined) return unmeasured(job);
    work += mean * tasks;
  }
  for (const worker of takers) {
    const left = leftOn(state, job, worker, known);
    if (left === undefined) return unmeasured(job);
    work += left;
  }
  const slots = usablePermits(state, job, takers, { known, time });
  if (slots <= 0) {
    const text =
      "No estimate: the running tasks that it waits for are taking much longer than usual.";
    return { ms: null, text };
  }
  // Queues do not compete for the permits of a hosted worker.
  const isHosted = takers.every(({ hosted }) => hosted);
  const share = isHosted ? { own: 1, all: 1 } : shareOf(state, job);
  const ms = Math.ceil((work * share.all) / (slots * share.own) / 1_000);
  const first =
    ahead.tasks === 0
      ? "no tasks queued ahead of it"
      : `${plural(ahead.tasks, "task")} ahead of it`;
  const others = share.all > share.own ? `, ${share.own} of ${share.all} shares` : "";
  return {
    ms,
    text: `It will start in ${ms < 1_000 ? "" : "about "}${lasting(ms)}: ${first}, ${plural(slots, isHosted ? "permit" : "slot")}${others}, based on measured run times.`,
  };
}

/** How many of the job's attempts the worker could run concurrently. */
function capacityOf(worker: Worker, job: Job): number {
  if (worker.hosted) return permitsOf(worker.hosted, job).limit;
  return slotCount(worker, job.amounts, 1_000_000) * perSlotOf(job);
}

/** The forecast for a task that becomes ready at a known time. */
export function forecastIn(ms: number): Forecast {
  return { ms, text: `It will be ready in ${lasting(ms)}.` };
}

/** Run times cannot predict when sleeping tasks wake, or when a reservation ends. */
function heldBack(state: State, job: Job, suitable: readonly Worker[]): Forecast {
  const what = suitable.every((worker) => hasEnoughAsleep(state, job, worker))
    ? "it will start when enough sleeping tasks have woken up"
    : "freed capacity is reserved for tasks that have waited longer";
  return { ms: null, text: `No estimate: ${what}.` };
}

/** The limits of the job's queue and key that are reached. */
function fullLimitsOf(state: State, job: Job): Allowance[] {
  return allowancesOf(state, job).filter(({ limit, running }) => running >= limit);
}

/** Older jobs may have ended, but they have left the state. */
function unmeasured(job: Job): Forecast {
  const text = `No estimate: no task "${job.spec.task}" has completed recently, so its run time is unknown.`;
  return { ms: null, text };
}

/** The mean run time of this job's attempts or, if it has none, of another job of the same task. */
function meanMicros(job: ScannedJob, known: RunTimes): number | undefined {
  return job.runCount > 0 ? ownMean(job) : known.get(job.kind.spec.task);
}

/** Computed once per forecast, because thousands of jobs ahead of the task need it. */
function runTimes(state: State, workers: readonly Worker[]): RunTimes {
  const known = new Map<string, number>();
  const add = (number: number) => {
    const job = state.jobs.peek(number);
    if (job && job.runCount > 0) known.set(job.kind.spec.task, ownMean(job));
  };
  // In a flood, the newest jobs are all still waiting. Later ones replace the times of earlier ones.
  for (const number of state.finished) add(number);
  for (const worker of workers) for (const number of worker.active.keys()) add(number);
  for (let number = Math.max(1, state.nextJob - alikeMax); number < state.nextJob; number++)
    add(number);
  return known;
}

function ownMean({ runMicros, runCount }: ScannedJob): number {
  return Math.ceil(runMicros / runCount);
}

/** The work left on a worker, in microseconds: half of each running attempt plus everything sent ahead. */
function leftOn(state: State, waiting: Job, worker: Worker, known: RunTimes): number | undefined {
  const own = meanMicros(waiting, known);
  let micros = 0;
  const add = (number: number, attempts: number): boolean => {
    const job = state.jobs.get(number);
    if (job && !competeOn(worker, waiting, job)) return true;
    const mean = (job && meanMicros(job, known)) ?? own;
    if (mean === undefined) return false;
    micros += mean * attempts;
    return true;
  };
  for (const [number, count] of worker.active) if (!add(number, count / 2)) return undefined;
  for (const { job, count } of worker.ahead) if (!add(job, count)) return undefined;
  return micros;
}

/** The permits that the job can count on. The mean run time says nothing about the end of an overdue attempt. */
function usablePermits(
  state: State,
  job: Job,
  takers: readonly Worker[],
  { known, time }: { readonly known: RunTimes; readonly time: number },
): number {
  const isOverdue = (one: Occupant) => {
    const meanMs = (meanMicros(one.job, known) ?? meanMicros(job, known) ?? Infinity) / 1_000;
    return time - one.since > overdueFactor * meanMs + startMs;
  };
  let permits = 0;
  const lost = { queue: 0, key: 0 };
  for (const worker of takers) {
    const all = occupantsOf(state, job, worker);
    const awake = all.filter(({ isAsleep }) => !isAsleep);
    const overdue = awake.filter(isOverdue);
    const capacity = capacityOf(worker, job);
    if (hasRoom(worker, job)) permits += Math.max(1, capacity - overdue.length);
    else if (awake.length > 0) {
      // Attempts differ in size, so their share is a better guide than their number.
      permits += Math.ceil((capacity * (awake.length - overdue.length)) / awake.length);
    } else if (all.length === 0 || !all.every(isOverdue)) permits += capacity;
    for (const { job: other } of overdue) {
      if (other.spec.queue === job.spec.queue) lost.queue++;
      if (other.spec.concurrency?.key === job.spec.concurrency?.key) lost.key++;
    }
  }
  const allowed = fullLimitsOf(state, job).map(({ of, limit }) => limit - lost[of]);
  return Math.min(permits, ...allowed);
}

/** The weight of the job's queue, and the total weight of all unpaused queues with ready tasks. */
function shareOf(state: State, job: Job): { readonly own: number; readonly all: number } {
  const names = new Set([...state.classes.values()].map(({ queue }) => queue)).add(job.spec.queue);
  let all = 0;
  for (const name of names) {
    const queue = state.queues.get(name);
    if (queue && !queue.paused) all += queue.settings.weight;
  }
  const { settings } = present(state.queues.get(job.spec.queue), "queue");
  return { own: settings.weight, all: Math.max(all, settings.weight) };
}
