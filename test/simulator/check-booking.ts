// Recounts what is booked on workers and in queues.

import { workerOf } from "../../src/core/columns.ts";
import { nextStartAt } from "../../src/core/rates/pace.ts";
import { tasksOn } from "../../src/core/on-worker.ts";
import { amountEach } from "../../src/core/sharing.ts";
import type { Job, Queue, State, Worker } from "../../src/core/state.ts";
import type { Pace } from "../../src/core/rates/pace-state.ts";
import { permitsFor } from "../../src/protocol/apps/permits.ts";
import type { Hosted } from "../../src/protocol/model/workers.ts";
import { holds, same, type Counted, timersOf } from "./counted.ts";

export function checkWorker(state: State, worker: Worker, counted: Counted): void {
  const name = `worker ${worker.info.id}`;
  same(state.workerNumbers.get(worker.info.id) ?? 0, worker.number, `${name} number`);
  const here = counted.onWorkers.get(worker.number) ?? new Map<number, number>();
  const booked = new Map(worker.active);
  for (const { job, count } of worker.ahead) booked.set(job, (booked.get(job) ?? 0) + count);
  for (const [job, count] of here) same(booked.get(job) ?? 0, count, `${name} job ${job}`);
  for (const job of booked.keys()) holds(here.has(job), `${name} holds job ${job} for nothing`);
  const ranges = new Map<number, number>();
  for (const { job, count } of tasksOn(state, worker)) {
    ranges.set(job, (ranges.get(job) ?? 0) + count);
  }
  for (const [job, count] of here)
    same(ranges.get(job) ?? 0, count, `${name} ranges of job ${job}`);
  same(ranges.size, here.size, `${name} jobs in ranges`);
  const ranged = worker.ranges.reduce((sum, { count }) => sum + count, 0);
  same(worker.ranged, ranged, `${name} ranged`);
  for (const job of worker.loans?.keys() ?? [])
    holds(worker.active.has(job), `${name} keeps the loan of job ${job}`);
  if (worker.info.hosted) checkPlaces(state, worker, worker.info.hosted);
  else checkAmounts(state, worker, name);
}

function checkPlaces(state: State, worker: Worker, limits: Hosted): void {
  const name = `worker ${worker.info.id}`;
  const taken = new Map<string, number>();
  for (const [number, count] of worker.active) {
    const job = state.jobs.get(number);
    if (!job) continue;
    const { key } = permitsFor(limits, job.spec);
    const awake = count - sleepersOn(worker, job);
    if (awake > 0) taken.set(key, (taken.get(key) ?? 0) + awake);
  }
  for (const [key, count] of taken)
    same(worker.hosted?.taken.get(key) ?? 0, count, `${name} ${key}`);
  same(worker.hosted?.taken.size ?? -1, taken.size, `${name} kinds of places`);
  same(worker.used.size + worker.slotsUsed, 0, `${name} amounts and slots`);
  const ahead = new Map<string, number>();
  for (const { job: number, count } of worker.ahead) {
    const job = state.jobs.get(number);
    if (!job) continue;
    const { key, limit } = permitsFor(limits, job.spec);
    holds((taken.get(key) ?? 0) >= limit, `${name} has attempts ahead of free permits in ${key}`);
    ahead.set(key, (ahead.get(key) ?? 0) + count);
  }
  for (const [key, count] of ahead)
    same(worker.aheadIn.get(key) ?? 0, count, `${name} ahead in ${key}`);
  same(worker.aheadIn.size, ahead.size, `${name} kinds of places with attempts ahead`);
}

function checkAmounts(state: State, worker: Worker, name: string): void {
  const used = new Map<string, number>();
  const sharing = new Map<string, { job: Job; awake: number }>();
  let [active, slots] = [0, 0];
  for (const [number, count] of worker.active) {
    active += count;
    const job = state.jobs.get(number);
    if (!job) continue;
    const awake = count - sleepersOn(worker, job);
    if (job.spec.perSlot) {
      sharing.set(job.shareKey, { job, awake: awake + (sharing.get(job.shareKey)?.awake ?? 0) });
      continue;
    }
    addUsed(used, worker, job);
    if (!job.spec.serves) slots += awake;
  }
  for (const [key, { job, awake }] of sharing) {
    same(worker.sharing.get(key)?.awake.get(job.spec.perSlot ?? 1) ?? 0, awake, `${name} shares`);
    const count = Math.ceil(awake / (job.spec.perSlot ?? 1));
    slots += count;
    for (const [amount, each] of job.amounts)
      used.set(amount, (used.get(amount) ?? 0) + each * count);
  }
  const alone = [...worker.active.keys()].filter((job) => !state.jobs.get(job)?.spec.perSlot);
  const areAlone = alone.every((job) => worker.alone.has(job));
  holds(areAlone && alone.length === worker.alone.size, `${name} has other jobs alone`);
  same(worker.slotsUsed, slots, `${name} slotsUsed`);
  // An attempt whose result has waited is awake only between its cancellation and its report.
  const mayHaveWoken = () =>
    worker.loans !== undefined ||
    [...state.jobs.values()].some(
      (job) => job.flow && (job.flow.hasSlept || job.tasks.terminating > 0 || hasAwaitedRoom(job)),
    );
  holds(slots <= worker.slotsMax || mayHaveWoken(), `capacity: ${name} uses ${slots} slots`);
  same(worker.activeCount, active, `${name} activeCount`);
  checkAhead(state, worker, name);
  for (const [amount, value] of worker.used) {
    same(value, used.get(amount) ?? 0, `${name} used ${amount}`);
    if (isLent(amount) && mayHaveWoken()) continue;
    holds(value <= (worker.total.get(amount) ?? 0), `capacity: ${name} uses ${value} ${amount}`);
  }
  for (const [amount, value] of used) same(worker.used.get(amount) ?? 0, value, `${name} used`);
}

/** Only a wait for room gives a named job a family without children. */
function hasAwaitedRoom({ spec, flow }: Job): boolean {
  const families = [...(flow?.families.values() ?? [])];
  return spec.code.kind === "app" && families.some(({ children }) => children.size === 0);
}

function checkAhead(state: State, worker: Worker, name: string): void {
  const sum = (runs: Worker["ahead"]) => runs.reduce((all, { count }) => all + count, 0);
  same(worker.aheadCount, sum(worker.ahead), `${name} aheadCount`);
  for (const queue of state.queues.keys()) {
    const own = worker.ahead.filter(({ job }) => state.jobs.get(job)?.spec.queue === queue);
    same(worker.aheadIn.get(queue) ?? 0, sum(own), `${name} ahead in ${queue}`);
  }
}

/** Only these can be used above a worker's total, by tasks that have woken or borrow a place. */
function isLent(amount: string): boolean {
  return amount === "cpu" || amount === "memory";
}

function addUsed(used: Map<string, number>, worker: Worker, job: Job): void {
  const active = worker.active.get(job.number) ?? 0;
  const asleep = sleepersOn(worker, job);
  holds(asleep <= active, `job ${job.number} sleeps on ${worker.info.id} without being active`);
  for (const [amount, each] of job.amounts) {
    const count = isLent(amount) ? active - asleep : active;
    used.set(amount, (used.get(amount) ?? 0) + amountEach(job, each) * count);
  }
}

function sleepersOn(worker: Worker, job: Job): number {
  return sleepersOf(job).filter((task) => workerOf(job.tasks, task) === worker.number).length;
}

export function sleepersOf({ flow }: Job): number[] {
  if (!flow) return [];
  return [...flow.families.values()].filter(({ waits }) => waits.size > 0).map(({ task }) => task);
}

export function checkQueue(state: State, queue: Queue, counted: Counted): void {
  const own = counted.queues.get(queue.name) ?? {
    jobs: 0,
    waiting: 0,
    assigned: 0,
    terminating: 0,
    asleep: 0,
  };
  const name = `queue ${queue.name}`;
  same(queue.jobs, own.jobs, `${name} jobs`);
  same(queue.waiting, own.waiting, `${name} waiting`);
  same(queue.assigned, own.assigned, `${name} assigned`);
  same(queue.terminating, own.terminating, `${name} terminating`);
  same(queue.asleep, own.asleep, `${name} asleep`);
  const used = new Map<string, number>();
  for (const worker of state.workers.values()) {
    for (const number of worker.active.keys()) {
      const job = state.jobs.get(number);
      if (job?.spec.queue === queue.name) addUsed(used, worker, job);
    }
  }
  checkWaits(state, queue.pace, queue.name);
  for (const [amount, value] of queue.used) same(value, used.get(amount) ?? 0, `${name} ${amount}`);
  for (const [amount, value] of used) same(queue.used.get(amount) ?? 0, value, `${name} ${amount}`);
}

/** What waits for a rate needs a timer. */
export function checkWaits(state: State, pace: Pace | null, name: string): void {
  if (!pace?.waits) return;
  const isArmed = timersOf(state).some(
    (timer) => timer.kind === "rate" && timer.name === name && timer.at === nextStartAt(pace),
  );
  holds(isArmed, `${name} waits for its rate without a timer`);
}
