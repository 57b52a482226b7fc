// What the state knows about the steps of a task (Q1). The records themselves are in the archive, and the state
// keeps only what the core decides by: their number, the open waits, and the names of events.

import type { JobNumber, PayloadHash } from "../../protocol/ids.ts";
import type { StepRecord, WaitType } from "../../protocol/model/steps.ts";
import type { LimitWait } from "../call-limits/ledger.ts";

export interface TaskSteps {
  readonly task: number;
  /** The number of its records, which are numbered from 1. */
  count: number;
  /** The number of its finished steps and its waits, and the size of its inline values. */
  used: number;
  bytes: number;
  /** The last request that was recorded, by its attempt and its number in that attempt. */
  attempt: number;
  request: number;
  /** The number of the last record that ended a wait. */
  lastEnd: number;
  /** The task is in backoff, and only the end of a wait wakes it. */
  isSuspended: boolean;
  /** The cluster time at which a provisional suspension ends unless it is confirmed, or 0 (Q11). */
  confirmBy: number;
  waits: readonly OpenWait[];
  /** The names of the events that it has received, and of those that it no longer accepts. */
  events: readonly string[];
  missed: readonly string[];
  /** For a task with an undo: how many of its first attempts are known not to have started (Q16). */
  unstarted: number;
  /** Set from the task's end until its undo has succeeded. */
  undo: UndoStatus | undefined;
}

export type UndoStatus =
  | { readonly kind: "due" }
  /** `job` is the undo's job, or its latest retry. One that was cancelled counts as failed. */
  | { readonly kind: "running" | "failed"; readonly job: JobNumber };

export interface OpenWait {
  readonly type: WaitType | "backoff" | "limit";
  readonly name: string;
  /** The deadline in cluster time and on the wall clock. Both are 0 for a child and for limits. */
  readonly time: number;
  readonly wall: number;
  /** False if the wall clock had been set back, so that only cluster time ends the wait (T1). */
  readonly byWall: boolean;
  readonly child: JobNumber;
  readonly limit?: LimitWait | undefined;
}

export function hasDeadline({ type }: OpenWait): boolean {
  return type !== "child" && type !== "limit";
}

/** Most jobs have one task, and a map would take more memory than its steps. */
export type JobSteps = TaskSteps | ManySteps;

export interface ManySteps {
  readonly byTask: Map<number, TaskSteps>;
  /** Derived: how many of these tasks are suspended. */
  suspended: number;
  /** Derived: how many of them have an undo, by its status. */
  readonly undos: Record<UndoStatus["kind"], number>;
}

/** Appends records to those of a task. */
export interface StepsAdded {
  readonly kind: "stepsAdded";
  /** Version 2 adds `call` and most types of records, version 3 adds `started`, 4 `level11StepTypes`, and 5 `limitStepTypes`. */
  readonly v: 1 | 2 | 3 | 4 | 5;
  readonly job: JobNumber;
  readonly task: number;
  /** The attempt that asked for them, and the number of its request. Both are 0 if no attempt did. */
  readonly attempt: number;
  readonly request: number;
  readonly records: readonly StepRecord[];
  /** The stored payloads that the values name, and those of them that workers keep. */
  readonly payloads: readonly PayloadHash[];
  readonly blobs: readonly PayloadHash[];
}

/** Makes suspensions provisional, or with a `confirmBy` of 0 confirms them. */
export interface SuspensionsSet {
  readonly kind: "suspensionsSet";
  readonly v: 1;
  readonly tasks: readonly (readonly [job: JobNumber, task: number])[];
  readonly confirmBy: number;
}

/** These jobs are being deleted, so none of their tasks gets an undo that it does not have yet. */
export interface UndosWaived {
  readonly kind: "undosWaived";
  readonly v: 1;
  readonly jobs: readonly JobNumber[];
}

interface HasSteps {
  readonly steps?: JobSteps | undefined;
}

export const nothing: readonly never[] = [];

export function stepsOf({ steps }: HasSteps, task: number): TaskSteps | undefined {
  if (!steps) return undefined;
  if ("byTask" in steps) return steps.byTask.get(task);
  return steps.task === task ? steps : undefined;
}

/** Whether the task has records that a replay must account for. An event that nothing has waited for does not count. */
export function hasHistory(job: HasSteps, task: number): boolean {
  const steps = stepsOf(job, task);
  return steps !== undefined && steps.count > steps.events.length;
}

export function allSteps({ steps }: HasSteps): Iterable<TaskSteps> {
  if (!steps) return nothing;
  return "byTask" in steps ? steps.byTask.values() : [steps];
}

export function isSuspended(job: HasSteps, task: number): boolean {
  return stepsOf(job, task)?.isSuspended === true;
}

/** How many of the job's tasks are suspended. */
export function suspendedIn({ steps }: HasSteps): number {
  if (!steps) return 0;
  return "byTask" in steps ? steps.suspended : Number(steps.isSuspended);
}

/** How many of the job's tasks have an undo with this status. */
export function undosIn({ steps }: HasSteps, kind: UndoStatus["kind"]): number {
  if (!steps) return 0;
  return "byTask" in steps ? steps.undos[kind] : Number(steps.undo?.kind === kind);
}

/** The estimated memory. A wait has two timers. */
export function bytesOfSteps({ waits, events, missed }: TaskSteps): number {
  let bytes = 130;
  for (const { name, limit } of waits)
    bytes += 240 + 2 * name.length + 150 * (limit?.charges.length ?? 0);
  for (const name of [...events, ...missed]) bytes += 40 + 2 * name.length;
  return bytes;
}
