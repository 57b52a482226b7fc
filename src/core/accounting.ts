// Tracks which attempts hold a worker's amounts. An assigned attempt is either active (it holds its amounts)
// or ahead (it holds nothing and runs later, in the order sent; W8). Only the number of attempts per job is
// tracked, which is enough because the worker promotes them in the same order.
//
// - For each worker and amount, `used` is the sum over active attempts, less what the sleeping ones lend.
//   Attempts that share slots count once for each slot (sharing.ts).
// - `slotsUsed` counts the slots of the active attempts that are awake. Replicas do not count toward `slotsMax`.
// - No attempt starts unless it fits. Only one that wakes (F5) or borrows a permit (F15) can exceed `total` or `slotsMax`.
// - An attempt is promoted only when it is the first of those ahead and it fits.
// - A hosted worker counts permits instead (hosted/permits.ts), and keeps the order only among attempts that compete for
//   the same permits. Its attempts still count toward their queues' shares.

import { timesReserved } from "../protocol/compute/mixing.ts";
import { forgetLoan } from "./flows/loans.ts";
import { freePermits, permitsOf, roomOnHosted, usePermits } from "./hosted/permits.ts";
import { broken, jobNumbered, present } from "./invariants.ts";
import { amountEach, isShared, openPermits, perSlotOf, permitsByMemory, share } from "./sharing.ts";
import { slotsMaxNow } from "./slot-limit.ts";
import type { Amount, HostedUse, Job, State, Worker } from "./state.ts";

/** How many more of the job's attempts fit into what is free; at least 0. */
export function fitCount(worker: Worker, job: Job, most: number): number {
  const slots = freeSlots(worker, job, most);
  if (!isShared(job) || worker.hosted) return slots;
  const permits = openPermits(worker, job) + slots * perSlotOf(job);
  return Math.min(most, permits, permitsByMemory(worker, job));
}

/** How many more slots with the job's needs fit into what is free. */
export function freeSlots(worker: Worker, job: Job, most: number): number {
  if (worker.hosted) return Math.min(most, roomOnHosted(worker, worker.hosted, job));
  const slots = job.spec.serves ? most : slotsMaxNow(worker) - worker.slotsUsed;
  return fitByAmounts(worker, job.amounts, Math.max(0, Math.min(most, slots)));
}

/** Like `freeSlots`, without regard to the worker's limit of slots. */
export function fitByAmounts(worker: Worker, amounts: readonly Amount[], most: number): number {
  let fit = most;
  for (const [name, amount] of amounts) {
    const free = (worker.total.get(name) ?? 0) - (worker.used.get(name) ?? 0);
    fit = Math.min(fit, Math.floor(free / amount));
    if (fit <= 0) return 0;
  }
  return fit;
}

/** How many slots with these amounts the worker could hold if it were empty. */
export function slotCount(worker: Worker, amounts: readonly Amount[], most: number): number {
  let fit = Math.min(most, worker.slotsMax);
  for (const [name, amount] of amounts) {
    fit = Math.min(fit, Math.floor((worker.total.get(name) ?? 0) / amount));
  }
  return Math.max(0, fit);
}

/** How many of the job's attempts could become active at once, if they were assigned now. */
export function roomNow(worker: Worker, job: Job, most: number): number {
  // Replicas have their own wait queue on the worker, which is served first.
  if (worker.aheadCount === 0 || job.spec.serves) return fitCount(worker, job, most);
  // On a hosted worker, no attempt is queued for a permit that is free.
  if (worker.hosted) return fitCount(worker, job, most);
  // An open permit in a shared slot takes nothing from the attempts sent ahead, so its attempt may overtake them.
  return Math.min(most, openPermits(worker, job));
}

/** Books `count` new attempts. Those that fit become active, unless others are already waiting ahead. */
export function book(state: State, worker: Worker, job: Job, count: number): void {
  const { hosted } = worker;
  const fit = hosted ? Math.min(count, freePermits(hosted, job)) : roomNow(worker, job, count);
  if (fit > 0) activate(state, worker, job, fit);
  if (fit === count) return;
  const last = worker.ahead[worker.ahead.length - 1];
  if (last?.job === job.number) last.count += count - fit;
  else worker.ahead.push({ job: job.number, count: count - fit });
  worker.aheadCount += count - fit;
  countAhead(worker, job, count - fit);
}

/** Books an attempt that borrows a permit. It becomes active whether it fits or not. */
export function bookBorrower(state: State, worker: Worker, job: Job): void {
  activate(state, worker, job, 1);
}

/** The key of the job's attempts in `aheadIn`. */
function aheadKey({ hosted }: Worker, job: Job): string {
  return hosted ? permitsOf(hosted, job).key : job.spec.queue;
}

function countAhead(worker: Worker, job: Job, change: number): void {
  const key = aheadKey(worker, job);
  const count = (worker.aheadIn.get(key) ?? 0) + change;
  if (count === 0) worker.aheadIn.delete(key);
  else worker.aheadIn.set(key, count);
}

/** Frees the amounts of `count` finished attempts and promotes attempts that were sent ahead. */
export function unbook(state: State, worker: Worker, job: Job, count: number): void {
  const fromActive = Math.min(awakeOn(worker, job), count);
  if (fromActive > 0) deactivate(state, worker, job, fromActive);
  if (fromActive < count) takeAhead(worker, job, count - fromActive, "front");
  promote(state, worker, job);
}

/** Removes `count` attempts that were given back unstarted: the last ones ahead first, then active ones. */
export function unbookUnstarted(state: State, worker: Worker, job: Job, count: number): void {
  const taken = takeAhead(worker, job, count, "back");
  if (taken < count) deactivate(state, worker, job, count - taken);
  promote(state, worker, job);
}

/** The job's active attempts on the worker that neither sleep nor are overdue. */
export function awakeOn(worker: Worker, job: Job): number {
  const asleep = job.flow?.asleepOn.get(worker.number) ?? 0;
  const overdue = worker.overdue?.get(job.number)?.length ?? 0;
  return (worker.active.get(job.number) ?? 0) - asleep - overdue;
}

export function isLendable(amount: string): boolean {
  return amount === "cpu" || amount === "memory";
}

/** One of the job's attempts falls asleep or becomes overdue. It stays active, and others may use its cpu and memory. */
export function lend(state: State, worker: Worker, job: Job): void {
  // The worker has started it, although the reports that made room for it have not arrived yet.
  if (awakeOn(worker, job) === 0) activate(state, worker, job, takeAhead(worker, job, 1, "front"));
  useLendable(state, worker, job, -1);
  promote(state, worker, job);
}

/** One of the job's sleeping attempts wakes, whether it fits or not. */
export function takeBack(state: State, worker: Worker, job: Job): void {
  useLendable(state, worker, job, 1);
}

function useLendable(state: State, worker: Worker, job: Job, sign: 1 | -1): void {
  use(state, worker, job, sign, isLendable);
}

/** Changes what the job's attempts use, by `change` attempts. */
function use(state: State, worker: Worker, job: Job, change: number, only?: typeof isLendable) {
  const queue = state.queues.get(job.spec.queue) ?? broken(`queue ${job.spec.queue} is missing`);
  const shares = isShared(job);
  const before = shares ? memoryShares(worker, job) : 0;
  const slots = useSlots(worker, job, change);
  const ofMemory = shares ? memoryShares(worker, job) - before : slots;
  for (const [name, amount] of job.amounts) {
    if (only && !only(name)) continue;
    const times = name === "memory" ? ofMemory : slots;
    if (!worker.hosted) worker.used.set(name, (worker.used.get(name) ?? 0) + times * amount);
    queue.used.set(name, (queue.used.get(name) ?? 0) + change * amountEach(job, amount));
  }
}

function memoryShares(worker: Worker, job: Job): number {
  return timesReserved(worker.sharing.get(job.shareKey), "memory");
}

/** Changes the number of the job's awake attempts. Returns the change in slots. */
function useSlots(worker: Worker, job: Job, change: number): number {
  if (worker.hosted) {
    usePermits(worker.hosted, job, change);
    return 0;
  }
  const slots = isShared(job) ? share(worker, job, change) : change;
  if (!job.spec.serves) worker.slotsUsed += slots;
  return slots;
}

/** Derives what the attempts take and wait for. The worker must have counted no slots yet, unless it is hosted. */
export function countAttempts(state: State, worker: Worker): void {
  const limits = worker.info.hosted;
  worker.hosted = limits
    ? { limits, permitsByTask: new Map(), taken: new Map(), suspected: new Set() }
    : null;
  for (const number of worker.active.keys()) {
    const job = state.jobs.get(number);
    if (!job) continue;
    useSlots(worker, job, awakeOn(worker, job));
    noteActive(worker, job);
  }
  worker.aheadIn.clear();
  for (const { job: number, count } of worker.ahead) {
    const job = state.jobs.get(number);
    if (job) countAhead(worker, job, count);
  }
}

/** Applies the limits of a hosted worker's new registration. They may give the attempts other permits, or more. */
export function changePermits(state: State, worker: Worker): void {
  countAttempts(state, worker);
  for (const job of worker.ahead.map((run) => jobNumbered(state, run.job))) {
    promote(state, worker, job);
  }
}

function noteActive(worker: Worker, job: Job): void {
  if (!isShared(job)) worker.alone.add(job.number);
  if (worker.hosted && job.suspects) worker.hosted.suspected.add(job);
}

export function unbookAll(state: State, worker: Worker): void {
  for (const [number, count] of [...worker.active]) {
    deactivate(state, worker, present(state.jobs.get(number), `job ${number}`), count);
  }
  worker.ahead = [];
  worker.aheadCount = 0;
  worker.aheadIn.clear();
}

function activate(state: State, worker: Worker, job: Job, count: number): void {
  use(state, worker, job, count);
  worker.active.set(job.number, (worker.active.get(job.number) ?? 0) + count);
  noteActive(worker, job);
  worker.activeCount += count;
}

function deactivate(state: State, worker: Worker, job: Job, count: number): void {
  const active = worker.active.get(job.number) ?? 0;
  if (active < count)
    broken(`worker ${worker.info.id} holds ${active} of job ${job.id}, not ${count}`);
  use(state, worker, job, -count);
  worker.activeCount -= count;
  if (active > count) return void worker.active.set(job.number, active - count);
  worker.active.delete(job.number);
  worker.alone.delete(job.number);
  forgetLoan(worker, job.number);
  worker.hosted?.suspected.delete(job);
}

/** Many small jobs may be ahead, so this stops at the last run that it needs. */
function takeAhead(worker: Worker, job: Job, count: number, end: "front" | "back"): number {
  const { ahead } = worker;
  const step = end === "front" ? 1 : -1;
  let left = count;
  for (let at = step > 0 ? 0 : ahead.length - 1; left > 0 && at >= 0; at += step) {
    const run = ahead[at];
    if (!run) break;
    if (run.job !== job.number) continue;
    const taken = Math.min(run.count, left);
    run.count -= taken;
    left -= taken;
    if (run.count > 0) continue;
    ahead.splice(at, 1);
    if (step > 0) at--;
  }
  worker.aheadCount -= count - left;
  countAhead(worker, job, left - count);
  return count - left;
}

/** `freed` is the job whose attempts have made room. */
function promote(state: State, worker: Worker, freed: Job): void {
  if (worker.ahead.length === 0) return;
  if (worker.hosted) return promoteToPermits(state, worker, worker.hosted, freed);
  for (let run = worker.ahead[0]; run; run = worker.ahead[0]) {
    const job = state.jobs.get(run.job) ?? broken(`job ${run.job} is missing`);
    const fit = fitCount(worker, job, run.count);
    if (fit === 0) return;
    activate(state, worker, job, fit);
    run.count -= fit;
    worker.aheadCount -= fit;
    countAhead(worker, job, -fit);
    if (run.count > 0) return;
    worker.ahead.shift();
  }
}

function promoteToPermits(state: State, worker: Worker, hosted: HostedUse, freed: Job): void {
  const key = aheadKey(worker, freed);
  while (worker.aheadIn.has(key) && freePermits(hosted, freed) > 0) {
    const run = worker.ahead.find(({ job }) => aheadKey(worker, jobNumbered(state, job)) === key);
    const job = jobNumbered(state, present(run, `attempts ahead in ${key}`).job);
    activate(state, worker, job, takeAhead(worker, job, 1, "front"));
  }
}
