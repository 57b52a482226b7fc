// Defines a replay's load: the inputs that it takes from the history, as opposed to what the core decides again (X20).

import type { Entry, EntryKind } from "../../../core/entry.ts";
import type { Request } from "../../../core/machine.ts";
import type { JobId } from "../../../protocol/ids.ts";
import type { JobSpec } from "../../../protocol/model.ts";
import type { WorkerInfo } from "../../../protocol/model/workers.ts";

/** The entries that can hold load. Of `jobStopping`, for example, only a person's cancel is load. */
const loadKinds = [
  // What people and programs asked for.
  "jobCreated",
  "partAdded",
  "jobClosed",
  "jobStopping",
  "swept",
  "answered",
  "keyNoted",
  "queueSet",
  "serviceSet",
  // A schedule is due at its recorded time. The core decides again whether a run starts.
  "scheduleChanged",
  "scheduleFired",
  // The core refuses some requests without these. A run of a schedule needs its owner's token.
  "featureLevel",
  "tokenMade",
  "tokenEnded",
  // Workers come and go.
  "appSet",
  "workerRegistered",
  "workerChanged",
  "workerLost",
  // What the tasks did, and how long that took.
  "outcomes",
  "attemptFailed",
  "memberEnded",
  "roundEnded",
  "childAdded",
  "lent",
] as const satisfies readonly EntryKind[];

export type LoadEntry = Extract<Entry, { kind: (typeof loadKinds)[number] }>;

const loads: ReadonlySet<EntryKind> = new Set(loadKinds);

/**
 * A replay leaves out all other entries. The core decides most of them again. Those about masters and data do not
 * change when a task runs, because a replay has one leader and no data.
 */
export function isLoad(entry: Entry): entry is LoadEntry {
  return loads.has(entry.kind);
}

export interface Load {
  /** The jobs that had not ended when the span began, and all later ones. Versions of services are left out. */
  readonly jobs: Map<JobId, JobLoad>;
  /** In the order of the history. */
  readonly arrivals: Arrival[];
  /** Task name → the average of its successful attempts in ms. The name "" has the average of all tasks. */
  readonly averages: Map<string, number>;
  /** How long a running attempt kept its slot after its cancel, on average. */
  cancelMs: number;
}

/** Something that reached the leader from outside. All times of a load are cluster times. */
export type Arrival = { readonly time: number } & (
  | { readonly kind: "job"; readonly job: JobLoad }
  | { readonly kind: "request"; readonly request: Request }
  /** An entry that no other decision depends on, so that it can be repeated as it is. */
  | { readonly kind: "entry"; readonly entry: Entry }
  | { readonly kind: "worker"; readonly info: WorkerInfo; readonly entry: WorkerEntry }
  | { readonly kind: "due"; readonly wall: number; readonly entry: EntryOf<"scheduleFired"> }
);

export type EntryOf<Kind extends EntryKind> = Extract<Entry, { kind: Kind }>;
export type WorkerEntry = EntryOf<"workerRegistered" | "workerChanged" | "workerLost">;

export interface JobLoad {
  readonly id: JobId;
  readonly spec: JobSpec;
  readonly createdTime: number;
  /** A schedule created the job, so the core creates it again. */
  isFired: boolean;
  /** One of its dependencies had already failed when it was submitted. */
  isDoomed: boolean;
  /** Set if its program waited for other jobs before it sent this one (X22). */
  follows?: SubmitTrigger | undefined;
  /** Its parts, its close and its cancels. */
  readonly changes: JobChange[];
  /** Task → the times at which a user retried it manually. */
  manualRetries?: Map<number, number[]>;
  /** By task: its first run. */
  readonly runs: (Run | undefined)[];
  /** The average of its successful attempts, if it had any. */
  averageMs?: number;
}

export interface SubmitTrigger {
  /** The job is submitted `pauseMs` after all of these jobs have reached this milestone. */
  readonly what: "submitted" | "ended";
  readonly jobs: readonly JobId[];
  readonly pauseMs: number;
}

export type JobChange = { readonly afterMs: number } & (
  | { readonly kind: "part"; readonly part: number; readonly count: number }
  | { readonly kind: "close" | "cancel" }
  | { readonly kind: "cancelTask"; readonly task: number }
);

/** It happens `ms` after the step before it, and after `awaits` of the children that the attempt waits for have ended. */
export interface Delay {
  readonly awaits: number;
  readonly ms: number;
}

export interface ChildAction extends Delay {
  readonly kind: "submit" | "wait";
  readonly child: JobId;
}

/** An attempt that ended without being interrupted. Its `Delay` says when it ends. */
export interface Run extends Delay {
  ms: number;
  /** The part of its time on a slot in which its code did not run. */
  overheadMs: number;
  /** Its end reason. */
  readonly code: number;
  readonly steps: readonly ChildAction[];
  /** The task's next run. */
  next: Run | undefined;
}

export const noSteps: readonly ChildAction[] = [];

/** A job's own average is the best guess. A task that never succeeded gets that of all tasks. */
export function averageMs({ averages, jobs }: Load, id: JobId, name: string): number {
  return jobs.get(id)?.averageMs ?? averages.get(name) ?? averages.get("") ?? 0;
}
