// Finds the attempt that kills a shared slot, without charging its neighbours (H5). A task whose attempt died
// with its slot is a suspect. Each death shrinks the slots that it runs in, until it runs alone.

import { limits } from "../../protocol/limits.ts";
import { bytesPerSuspect } from "../columns.ts";
import type { Job, State, Suspect } from "../state.ts";
import { sumSuspect } from "../sums.ts";

const cleared: Suspect = { deaths: 0, wasLost: false };

/** The most attempts that may be in the slot of the task's next attempt. Undefined unless it is a suspect. */
export function suspectPerSlot({ spec, suspects }: Job, task: number): number | undefined {
  const deaths = suspects?.get(task)?.deaths ?? 0;
  if (deaths === 0) return undefined;
  let perSlot = spec.perSlot ?? 1;
  for (let i = 0; i < deaths && perSlot > 1; i++) {
    perSlot = Math.floor(perSlot / limits.suspectsDivisor);
  }
  return Math.max(1, perSlot);
}

/** Whether the task's attempt has a slot to itself. Only such an attempt counts toward poison. */
export function runsAlone(job: Job, task: number): boolean {
  return job.spec.perSlot === undefined || suspectPerSlot(job, task) === 1;
}

/** Notes that the task's attempt died with its slot. Only `apply` may call this. */
export function noteSlotDeath(state: State, job: Job, task: number): void {
  // A batch runs in a shared slot even without `perSlot`.
  if (job.spec.perSlot === undefined && !job.spec.batch) return;
  const before = job.suspects?.get(task) ?? cleared;
  noteSuspect(state, job, task, { deaths: before.deaths + 1 });
}

/**
 * A task's first worker loss does not make it a suspect. Otherwise the attempts of each dead machine would be spread
 * over many small slots.
 */
export function noteWorkerLoss(state: State, job: Job, task: number): void {
  const before = job.suspects?.get(task) ?? cleared;
  const deaths = before.deaths + (before.wasLost ? 1 : 0);
  noteSuspect(state, job, task, { deaths, wasLost: true });
}

export function noteSuspect(state: State, job: Job, task: number, change: Partial<Suspect>): void {
  const before = (job.suspects ??= new Map<number, Suspect>()).get(task);
  const suspect = { ...(before ?? cleared), ...change };
  if (before) sumSuspect(job, task, before, -1);
  else state.bytes += bytesPerSuspect;
  job.suspects.set(task, suspect);
  sumSuspect(job, task, suspect, 1);
}
