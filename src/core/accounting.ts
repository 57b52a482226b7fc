// Tracks which attempts hold a worker's amounts. An assigned attempt is either active (it holds its amounts)
// or ahead (it holds nothing and runs later, in the order sent; W8). Only the number of attempts per job is
// tracked, which is enough because the worker promotes them in the same order.
//
// - For each worker and amount, `used` is the sum over active attempts, less what the sleeping ones lend.
// - `slotsUsed` counts the active attempts that are awake. Replicas do not count toward `slotsMax`.
// - No attempt starts unless it fits. Only one that wakes can exceed `total` or `slotsMax` (F5).
// - An attempt is promoted only when it is the first of those ahead and it fits.

import { assert, present } from "./invariants.ts";
import type { Amount, Job, State, Worker } from "./state.ts";

/** How many more of the job's attempts fit into what is free; at least 0. */
export function fitCount(worker: Worker, job: Job, most: number): number {
  const slots = job.spec.serves ? most : worker.slotsMax - worker.slotsUsed;
  return fitByAmounts(worker, job.amounts, Math.max(0, Math.min(most, slots)));
}

/** The same, without regard to the worker's limit of slots. */
export function fitByAmounts(worker: Worker, amounts: readonly Amount[], most: number): number {
  let fit = most;
  for (const [name, amount] of amounts) {
    const free = (worker.total.get(name) ?? 0) - (worker.used.get(name) ?? 0);
    fit = Math.min(fit, Math.floor(free / amount));
    if (fit <= 0) return 0;
  }
  return fit;
}

/** How many attempts with these amounts the worker could hold if it were empty. */
export function slotCount(worker: Worker, amounts: readonly Amount[], most: number): number {
  let fit = Math.min(most, worker.slotsMax);
  for (const [name, amount] of amounts) {
    fit = Math.min(fit, Math.floor((worker.total.get(name) ?? 0) / amount));
  }
  return Math.max(0, fit);
}

/** Books `count` new attempts. Those that fit become active, unless others are already waiting ahead. */
export function book(state: State, worker: Worker, job: Job, count: number): void {
  // Replicas have a line of their own on the worker, and it goes first.
  const fit = worker.aheadCount > 0 && !job.spec.serves ? 0 : fitCount(worker, job, count);
  if (fit > 0) activate(state, worker, job, fit);
  if (fit < count) {
    const last = worker.ahead[worker.ahead.length - 1];
    if (last?.job === job.number) last.count += count - fit;
    else worker.ahead.push({ job: job.number, count: count - fit });
    worker.aheadCount += count - fit;
  }
}

/** Frees the amounts of `count` finished attempts and promotes attempts that were sent ahead. */
export function unbook(state: State, worker: Worker, job: Job, count: number): void {
  const fromActive = Math.min(awakeOn(worker, job), count);
  if (fromActive > 0) deactivate(state, worker, job, fromActive);
  if (fromActive < count) takeAhead(worker, job.number, count - fromActive, "front");
  promote(state, worker);
}

/** Removes `count` attempts that were given back unstarted: the last ones ahead first, then active ones. */
export function unbookUnstarted(state: State, worker: Worker, job: Job, count: number): void {
  const taken = takeAhead(worker, job.number, count, "back");
  if (taken < count) deactivate(state, worker, job, count - taken);
  promote(state, worker);
}

/** The job's active attempts on the worker that do not sleep. */
export function awakeOn(worker: Worker, job: Job): number {
  return (worker.active.get(job.number) ?? 0) - (job.flow?.asleepOn.get(worker.number) ?? 0);
}

export function isLendable(amount: string): boolean {
  return amount === "cpu" || amount === "memory";
}

/** One of the job's attempts falls asleep. It stays active, and others may use its cpu and memory. */
export function lend(state: State, worker: Worker, job: Job): void {
  // The worker has started it, although the reports that made room for it have not arrived yet.
  if (awakeOn(worker, job) === 0)
    activate(state, worker, job, takeAhead(worker, job.number, 1, "front"));
  useLendable(state, worker, job, -1);
  promote(state, worker);
}

/** One of the job's sleeping attempts wakes, whether it fits or not. */
export function takeBack(state: State, worker: Worker, job: Job): void {
  useLendable(state, worker, job, 1);
}

function useLendable(state: State, worker: Worker, job: Job, sign: 1 | -1): void {
  const queue = present(state.queues.get(job.spec.queue), `queue ${job.spec.queue}`);
  for (const [name, amount] of job.amounts) {
    if (!isLendable(name)) continue;
    worker.used.set(name, (worker.used.get(name) ?? 0) + sign * amount);
    queue.used.set(name, (queue.used.get(name) ?? 0) + sign * amount);
  }
  useSlots(worker, job, sign);
}

export function useSlots(worker: Worker, job: Job, change: number): void {
  if (!job.spec.serves) worker.slotsUsed += change;
}

export function unbookAll(state: State, worker: Worker): void {
  for (const [number, count] of [...worker.active]) {
    deactivate(state, worker, present(state.jobs.get(number), `job ${number}`), count);
  }
  worker.ahead = [];
  worker.aheadCount = 0;
}

function activate(state: State, worker: Worker, job: Job, count: number): void {
  const queue = present(state.queues.get(job.spec.queue), `queue ${job.spec.queue}`);
  for (const [name, amount] of job.amounts) {
    worker.used.set(name, (worker.used.get(name) ?? 0) + amount * count);
    queue.used.set(name, (queue.used.get(name) ?? 0) + amount * count);
  }
  worker.active.set(job.number, (worker.active.get(job.number) ?? 0) + count);
  worker.activeCount += count;
  useSlots(worker, job, count);
}

function deactivate(state: State, worker: Worker, job: Job, count: number): void {
  const active = worker.active.get(job.number) ?? 0;
  assert(
    active >= count,
    `worker ${worker.info.id} holds ${active} of job ${job.id}, not ${count}`,
  );
  const queue = present(state.queues.get(job.spec.queue), `queue ${job.spec.queue}`);
  for (const [name, amount] of job.amounts) {
    worker.used.set(name, (worker.used.get(name) ?? 0) - amount * count);
    queue.used.set(name, (queue.used.get(name) ?? 0) - amount * count);
  }
  if (active === count) worker.active.delete(job.number);
  else worker.active.set(job.number, active - count);
  worker.activeCount -= count;
  useSlots(worker, job, -count);
}

function takeAhead(worker: Worker, job: number, count: number, end: "front" | "back"): number {
  let left = count;
  const order = end === "front" ? worker.ahead : worker.ahead.toReversed();
  for (const run of order) {
    if (left === 0) break;
    if (run.job !== job) continue;
    const taken = Math.min(run.count, left);
    run.count -= taken;
    left -= taken;
  }
  if (left < count) {
    if (worker.ahead.some((run) => run.count === 0)) {
      worker.ahead = worker.ahead.filter((run) => run.count > 0);
    }
    worker.aheadCount -= count - left;
  }
  return count - left;
}

function promote(state: State, worker: Worker): void {
  let promoted = 0;
  for (const run of worker.ahead) {
    const job = present(state.jobs.get(run.job), `job ${run.job}`);
    const fit = fitCount(worker, job, run.count);
    if (fit > 0) activate(state, worker, job, fit);
    run.count -= fit;
    promoted += fit;
    if (run.count > 0) break;
  }
  if (promoted === 0) return;
  worker.aheadCount -= promoted;
  if (worker.ahead[0]?.count === 0) worker.ahead = worker.ahead.filter((run) => run.count > 0);
}
