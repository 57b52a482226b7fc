// What the state knows about tasks whose workflow was refused (Q31).
//
//   assigned ─refused─▶ parked ─a version that has not refused it─▶ on trial ─any other end─▶ an ordinary task
//                         ▲ └──────────────── released ─────────────────┼──────────────────────▶
//                         └────── refused, or that version has left ────┘
//
// A parked task is in a backoff without a timer. A task on trial is ready or assigned.

import type { JobNumber } from "../../protocol/ids.ts";
import type { WorkerInfo } from "../../protocol/model/workers.ts";

/** Names the code that a worker runs: its app's version or, if it has none, its process. */
export type CodeId = string;

export interface Parking {
  readonly byTask: Map<number, Refusals>;
  /** Those of the tasks that are not parked now. */
  readonly onTrial: Set<number>;
  /** Unless it is empty, the job's ready tasks go only to workers with this code. */
  trialOn: CodeId;
  /** Only the latest is kept, because a job may have a million tasks. The archive has each attempt's error. */
  cause: Cause;
}

export interface Refusals {
  /** The oldest comes first. It is empty for a stored bundle, which is the same on every worker. */
  readonly by: readonly CodeId[];
  /** Stands for the refusals that `by` had no room for: code that has run since this cluster time gets no trial. */
  readonly upTo: number;
  /** The wall-clock time of the first refusal. */
  readonly sinceWall: number;
}

export interface Cause {
  readonly task: number;
  readonly name: string;
  readonly code: string;
  readonly message: string;
  readonly hint: string;
}

/** Derived. */
export interface ParkingIndex<Job> {
  /** A task's name → its jobs that have `parking`. They are never packed. */
  readonly byName: Map<string, Set<Job>>;
  /** The jobs whose trials the leader must review, and whether that is all of them (see trials.ts). */
  readonly due: Set<Job>;
  areAllDue: boolean;
}

/** Parks ready tasks whose attempt has just been refused. */
export interface TasksParked {
  readonly kind: "tasksParked";
  readonly v: 1;
  readonly job: JobNumber;
  readonly first: number;
  readonly count: number;
  readonly refusals: Refusals;
  readonly cause: Cause;
}

/** Parks the ready tasks `parked` again, and puts the parked tasks `woken` on trial. */
export interface TrialSet {
  readonly kind: "trialSet";
  readonly v: 1;
  readonly job: JobNumber;
  readonly on: CodeId;
  readonly parked: readonly number[];
  readonly woken: readonly number[];
}

/** These parked tasks become ready, and their refusals are forgotten. */
export interface TasksUnparked {
  readonly kind: "tasksUnparked";
  readonly v: 1;
  readonly job: JobNumber;
  readonly tasks: readonly number[];
}

export type ParkingEntry = TasksParked | TrialSet | TasksUnparked;

/** A packed job has no such field. */
interface MayBeParked {
  readonly number: JobNumber;
  readonly parking?: Parking | undefined;
}

interface Worker {
  readonly info: WorkerInfo;
}

export function isParked({ parking }: MayBeParked, task: number): boolean {
  return parking !== undefined && parking.byTask.has(task) && !parking.onTrial.has(task);
}

/** How many of the job's tasks are parked. */
export function parkedIn({ parking }: MayBeParked): number {
  return parking ? parking.byTask.size - parking.onTrial.size : 0;
}

export function* parkedTasks({ parking }: MayBeParked): Generator<[task: number, Refusals]> {
  for (const entry of parking?.byTask ?? []) if (!parking?.onTrial.has(entry[0])) yield entry;
}

export function codeIdOf({ info: { app, isUnversioned, id, incarnation } }: Worker): CodeId {
  return isUnversioned ? `${incarnation}\nworker ${id}` : `${app?.name}\n${app?.version}`;
}

/** A version's name, or "worker ID" for a process without a version. */
export function codeText(code: CodeId): string {
  return code.slice(code.indexOf("\n") + 1);
}

/** Whether a trial keeps the job's ready tasks off the worker. */
export function isOnTrialElsewhere({ parking }: MayBeParked, worker: Worker): boolean {
  return parking !== undefined && parking.trialOn !== "" && parking.trialOn !== codeIdOf(worker);
}

/** The estimated memory, apart from that of each task's refusals. */
export function bytesOfParking({ cause }: Parking): number {
  return 700 + 2 * (cause.message.length + cause.hint.length);
}

export function bytesOfRefusals({ by }: Refusals): number {
  return by.reduce((sum, code) => sum + 32 + code.length, 150);
}
