// A task that waits for children sleeps, and lends its cpu and memory (F5). It wakes when the last of them has
// ended, or just before its attempt ends. So everything that frees an attempt's amounts finds it awake.

import type { JobNumber, WorkerNumber } from "../../protocol/ids.ts";
import { isLendable, lend, takeBack } from "../accounting.ts";
import { setApart } from "../classes.ts";
import { attemptOf, workerOf } from "../columns.ts";
import type { Effect } from "../effect.ts";
import { present } from "../invariants.ts";
import type { Job, State, Worker } from "../state.ts";
import { sumKin } from "../sums.ts";
import { isChildWait, type Family } from "./flow.ts";
import { asleepMaxOn } from "./crowds.ts";
import { familyAbove, flowOf } from "./families.ts";

/** Whether a task like the job's sleeps on the worker until `awaited`, which is `ownResult` or `roomForCall`. */
export function hasAsleepFor(state: State, { parentKey }: Job, worker: Worker, awaited: JobNumber) {
  return sleepersOn(state, worker).some(({ job: number, first }) => {
    const job = state.jobs.get(number);
    return job?.parentKey === parentKey && job.flow?.families.get(first)?.waits.has(awaited);
  });
}

/** The attempts that sleep on a worker, each as a range of one. */
export function sleepersOn(state: State, worker: Worker) {
  const sleepers: { job: JobNumber; first: number; count: number; attempt: number }[] = [];
  for (const number of worker.active.keys()) {
    const job = state.jobs.get(number);
    if (!job?.flow?.asleepOn.has(worker.number)) continue;
    for (const { task, waits } of job.flow.families.values()) {
      if (waits.size === 0 || workerOf(job.tasks, task) !== worker.number) continue;
      sleepers.push({ job: number, first: task, count: 1, attempt: attemptOf(job.tasks, task) });
    }
  }
  return sleepers;
}

/** Whether the job needs something, such as a gpu, that a sleeping task keeps on this worker. */
export function needsWhatSleepersKeep(state: State, job: Job, worker: Worker): boolean {
  if (state.asleep.size === 0) return false;
  for (const [name] of job.amounts) {
    if (isLendable(name)) continue;
    for (const number of worker.active.keys()) {
      const other = state.jobs.get(number);
      if (other?.flow?.asleepOn.has(worker.number) && other.spec.needs.amounts[name]) return true;
    }
  }
  return false;
}

/** Whether the job would lack something on the worker until a sleeping task has ended, whatever else ends. */
export function lacksWhatSleepersKeep(state: State, job: Job, worker: Worker): boolean {
  if (state.asleep.size === 0) return false;
  return job.amounts.some(([name, amount]) => {
    if (isLendable(name)) return false;
    let kept = 0;
    for (const number of worker.active.keys()) {
      const other = state.jobs.get(number);
      const asleep = other?.flow?.asleepOn.get(worker.number) ?? 0;
      kept += asleep * (other?.spec.needs.amounts[name] ?? 0);
    }
    return kept > 0 && amount > (worker.total.get(name) ?? 0) - kept;
  });
}

interface Wait {
  readonly family: Family;
  readonly child: JobNumber;
}

export function startWaiting(state: State, job: Job, { family, child }: Wait, effects: Effect[]) {
  family.waits.add(child);
  sumKin(job, child, 0, 1);
  state.touched.jobs.add(job.number);
  if (family.waits.size > 1) return;
  // An outage of the store or a lack of room says nothing about later tasks.
  if (isChildWait(child)) {
    flowOf(job).hasSlept = true;
    job.kind.sleeps = true;
  }
  lend(state, workerOfTask(state, job, family.task), job);
  countAsleep(state, job, family.task, 1);
  effects.push(lendEffect(job, family.task, true));
}

/** Called when a child has ended. Its parent wakes if it waits for no other. */
export function childEnded(state: State, child: Job, effects: Effect[]): void {
  const family = familyAbove(state, child);
  if (!family?.waits.has(child.number)) return;
  const job = present(state.jobs.get(family.job), `job ${family.job}`);
  endWait(state, job, { family, child: child.number }, effects);
}

export function endWait(state: State, job: Job, { family, child }: Wait, effects: Effect[]): void {
  family.waits.delete(child);
  sumKin(job, child, 0, -1);
  state.touched.jobs.add(job.number);
  if (family.waits.size > 0) return;
  wakeUp(state, job, family.task);
  effects.push(lendEffect(job, family.task, false));
}

/** Called before an attempt ends or is cancelled. Its worker needs no wake order, because the attempt is ending. */
export function stopWaiting(state: State, job: Job, task: number): void {
  const waits = job.flow?.families.get(task)?.waits;
  if (!waits || waits.size === 0) return;
  for (const child of waits) sumKin(job, child, 0, -1);
  waits.clear();
  wakeUp(state, job, task);
}

function wakeUp(state: State, job: Job, task: number): void {
  takeBack(state, workerOfTask(state, job, task), job);
  countAsleep(state, job, task, -1);
}

/** Keeps the derived counts of sleeping attempts: by job, by jobs that are alike, and by queue. */
export function countAsleep(state: State, job: Job, task: number, change: 1 | -1): void {
  const worker = present(state.workers.get(workerOf(job.tasks, task)), "worker of a parent");
  const key = job.parentKey;
  const alike = state.asleep.get(key) ?? new Map<WorkerNumber, number>();
  for (const counts of [flowOf(job).asleepOn, alike]) {
    const count = (counts.get(worker.number) ?? 0) + change;
    if (count === 0) counts.delete(worker.number);
    else counts.set(worker.number, count);
  }
  if (alike.size === 0) state.asleep.delete(key);
  else state.asleep.set(key, alike);
  present(state.queues.get(job.spec.queue), "queue").asleep += change;
  if (change > 0 && alike.get(worker.number) === asleepMaxOn(job, worker)) setApart(state, key);
}

function workerOfTask(state: State, job: Job, task: number): Worker {
  const worker = present(state.workers.get(workerOf(job.tasks, task)), "worker of a parent");
  state.touched.workers.add(worker.number);
  return worker;
}

function lendEffect({ number, tasks }: Job, task: number, on: boolean): Effect {
  const [worker, attempt] = [workerOf(tasks, task), attemptOf(tasks, task)];
  return { kind: "lend", worker, job: number, task, attempt, on };
}
