// Finds the task that kills an ordinary worker, without failing the tasks that ran beside it (W17). When a container
// runs out of memory, all its processes die together, and nothing shows which task was the cause.
//
// The first deaths change nothing, because most of them are ordinary crashes. From the death that could have made it
// poison, a task is a suspect: it shares a worker only with other suspects, and with fewer after each death. Going
// straight to one task per worker would serialize all the healthy tasks of a large worker.
//
// A worker that survives evicts a task instead (W18), which counts as a death of that task.
//
// All of this follows from `job.deaths`, and only decisions depend on it. placement/isolate.ts assigns the suspects.

import { limits } from "../../protocol/limits.ts";
import { endReasons } from "../../protocol/model.ts";
import { slotCount } from "../accounting.ts";
import { isEnded } from "../columns.ts";
import type { CheckedItem } from "../data/absent.ts";
import { noteSlotDeath, runsAlone } from "../jobs/suspects.ts";
import { ownDeaths } from "../lean.ts";
import type { Job, State, Worker } from "../state.ts";

/** Each death divides a suspect's share of a worker by this, and multiplies its isolation's duration. */
const factor = 4;
/** However large the worker is, a suspect must run alone well before `deathsTotalMax`. */
const aloneFromRound = 4;

/** A gang is placed and judged as a whole (R7). */
export function isIsolated(job: Job, task: number): boolean {
  return !job.gang && roundOf(job, task) >= 0;
}

function roundOf({ deaths }: Job, task: number): number {
  return (deaths.get(task)?.length ?? 0) - limits.deathsMax;
}

/** The most suspects that the worker may run at once, if this task is among them. */
export function suspectsMax(job: Job, task: number, worker: Worker): number {
  const round = roundOf(job, task);
  if (round >= aloneFromRound) return 1;
  return Math.max(1, Math.floor(slotCount(worker, job.amounts, 1_000_000) / factor ** (round + 1)));
}

/** How long the suspect waits for an empty worker, and how long it then keeps other tasks off that worker. */
export function isolationMs(job: Job, task: number): number {
  return limits.isolationMs * factor ** roundOf(job, task);
}

/** A gang or a replica cannot be isolated, and a task that wakes may never be alone. Their evictions use an attempt. */
export function heedEviction(job: Job, item: CheckedItem): CheckedItem {
  const isLast = (job.deaths.get(item.task)?.length ?? 0) + 1 >= limits.deathsTotalMax;
  const isCharged = isLast || job.gang !== undefined || job.spec.serves !== undefined;
  return isCharged ? { ...item, code: endReasons.outOfMemory.code } : item;
}

/** Only `apply` may call this. */
export function noteEviction(state: State, job: Job, task: number, worker: Worker): void {
  if (!runsAlone(job, task)) return noteSlotDeath(state, job, task);
  ownDeaths(job).set(task, [...(job.deaths.get(task) ?? []), worker.number]);
  indexSuspects(state, job);
}

/** Adds the job's suspects to the index. */
export function indexSuspects({ isolation }: State, job: Job): void {
  for (const task of job.deaths.keys()) {
    if (!isIsolated(job, task) || isEnded(job.tasks, task)) continue;
    const tasks = isolation.suspects.get(job.number) ?? new Set<number>();
    isolation.suspects.set(job.number, tasks.add(task));
  }
}

/** Removes the tasks that have ended from the index, and those that are no longer suspects. */
export function pruneSuspects({ isolation, jobs }: State): void {
  for (const [number, tasks] of isolation.suspects) {
    const job = jobs.get(number);
    for (const task of tasks) {
      if (!job || !isIsolated(job, task) || isEnded(job.tasks, task)) tasks.delete(task);
    }
    if (tasks.size === 0) isolation.suspects.delete(number);
  }
}
