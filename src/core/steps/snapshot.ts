// Converts a job's steps to the short rows that a snapshot holds and back, and rebuilds what is derived from them.

import type { WaitType } from "../../protocol/model.ts";
import { isParked } from "../columns.ts";
import type { Plain } from "../plain.ts";
import type { Job, State } from "../state.ts";
import { armWait } from "./append.ts";
import { addSteps } from "./hold.ts";
import { allSteps, nothing, suspendedIn, type OpenWait, type TaskSteps } from "./steps.ts";

// oxfmt-ignore
type Row = readonly [
  task: number, count: number, used: number, bytes: number, attempt: number, request: number,
  lastEnd: number, isSuspended: boolean, waits: readonly WaitRow[], events: readonly string[],
  missed: readonly string[],
];

// oxfmt-ignore
type WaitRow = readonly [
  type: WaitType, name: string, time: number, wall: number, byWall: boolean, child: number,
];

export function encodeSteps(job: Job): Plain {
  return Array.from(allSteps(job), (steps): Row => {
    const { task, count, used, bytes, attempt, request, lastEnd, events, missed } = steps;
    const waits = steps.waits.map(rowOfWait);
    // oxfmt-ignore
    return [task, count, used, bytes, attempt, request, lastEnd, steps.isSuspended, waits, events, missed];
  });
}

export function restoreSteps(job: Job, stored: unknown): void {
  // The snapshot's hash was verified before.
  for (const row of stored as readonly Row[]) addSteps(job, stepsOfRow(row));
}

export function deriveSteps(state: State, job: Job): void {
  const queue = state.queues.get(job.spec.queue);
  if (!queue) return;
  queue.suspended += suspendedIn(job);
  queue.parked += Number(isParked(job));
}

export function armSteps(state: State, job: Job): void {
  for (const { task, waits } of allSteps(job)) {
    for (const wait of waits) armWait(state, job.number, task, wait);
  }
}

function rowOfWait({ type, name, time, wall, byWall, child }: OpenWait): WaitRow {
  return [type, name, time, wall, byWall, child];
}

function waitOfRow([type, name, time, wall, byWall, child]: WaitRow): OpenWait {
  return { type, name, time, wall, byWall, child };
}

function stepsOfRow(row: Row): TaskSteps {
  const [task, count, used, bytes, attempt, request, lastEnd, isSuspended, waits, events, missed] =
    row;
  // oxfmt-ignore
  return {
    task, count, used, bytes, attempt, request, lastEnd, isSuspended,
    waits: lean(waits.map(waitOfRow)), events: lean(events), missed: lean(missed),
  };
}

function lean<T>(items: readonly T[]): readonly T[] {
  return items.length === 0 ? nothing : items;
}
