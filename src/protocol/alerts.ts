// The names of alerts (X11). A name that has an alert in deploy/prometheus is that alert's without "Skein".

/** What the `about` of each alert names. It is "" for an alert of the whole cluster. */
export const alertSubjects = {
  NoWorker: "cluster",
  WorkersSilent: "cluster",
  WorkerSilent: "worker",
  WorkerAiling: "worker",
  WorkerFailing: "worker",
  TaskFailing: "task",
  TaskDown: "task",
  ManyTasksFailing: "cluster",
  UndoFailing: "task",
  UndoFailed: "task",
  JobsParked: "task",
  QueuePaused: "queue",
  NothingFits: "task",
  AbortIgnored: "task",
  WorkStalled: "queue",
  ArchiveTrouble: "master",
  IdsForgotten: "master",
  FolderDeleted: "master",
  CodeChanged: "master",
  SnapshotFailing: "master",
  DiskFull: "master",
  DatabaseFilling: "cluster",
  DatabaseFull: "cluster",
  MemoryFull: "cluster",
  JournalEngine: "master",
  JournalSlow: "master",
  JournalStalled: "master",
  EventLoopLag: "master",
  MasterStalled: "master",
  MasterAway: "master",
  ClockSkew: "master",
  ServiceShort: "service",
  NoGateway: "cluster",
  ResultsWait: "cluster",
  StoreFailing: "cluster",
  BucketShared: "cluster",
  DataUnreadable: "cluster",
  ScheduleStopped: "schedule",
  OutboxWaits: "cluster",
  HookStopped: "hook",
  TokenEnding: "owner",
  TasksHeld: "cluster",
  ClusterCheckpointFailing: "cluster",
  RetentionCut: "cluster",
  /** The first batch that was lost. */
  BatchesLost: "batch",
} as const;
export type AlertName = keyof typeof alertSubjects;

/**
 * What incidents need to know of an alert, so that they never read its text. The journal stores these facts. So
 * never change the meaning of one, and make a new fact of a released alert optional.
 */
export interface FactsOf {
  /** `reason` is the worker's own, without its advice. */
  readonly WorkerAiling: { readonly reason: string };
  readonly WorkerFailing: {
    /** Other workers have finished the same tasks. */
    readonly isCompared: boolean;
    /** The first few names of the failing tasks, as a list to print, and the number of all. */
    readonly taskNames: string;
    readonly taskCount: number;
    readonly failed: number;
  };
  readonly TaskFailing: {
    /** The job with which the failures began, and whether it brought new code. */
    readonly job: string;
    readonly hasNewCode: boolean;
    /** The task belongs to an app, and most of its recent jobs fail. The workers below are all that have it. */
    readonly isNamed?: boolean;
    /** If the failures began with another version of an app than the one that worked: "version 3f2a of shop". */
    readonly deploy?: string;
    /** The task fails on `failing` of the `workers` that run it. `firstWorker` is one on which it fails. */
    readonly failing: number;
    readonly workers: number;
    readonly firstWorker: string;
  };
  /** With a worker, the task has had only failures. `job` is the last that failed, or else the first that waits. */
  readonly TaskDown: { readonly hasWorker: boolean; readonly queue: string; readonly job: string };
  /** `wall` and `by` are absent if no master saw the pause. `by` is empty in a cluster without an audit. */
  readonly QueuePaused: { readonly reason: string; readonly wall?: number; readonly by?: string };
  /** The oldest attempt in the way. `attempt` is 0 if the job has none, and `app` is empty unless the job is named. */
  readonly WorkStalled: {
    readonly app: string;
    readonly job: string;
    readonly task: number;
    readonly attempt: number;
    /** The app of the work that waits, or "". */
    readonly waitingApp?: string;
  };
  /** The span to reconcile, who reported the loss first, and the incarnation that it had followed, or "". */
  readonly BatchesLost: {
    readonly fromWall?: number;
    readonly untilWall: number;
    readonly witness: string;
    readonly leader: string;
    readonly isAcknowledged?: boolean;
  };
  readonly ArchiveTrouble: { readonly refusesSubmits: boolean };
  /** `isJournal` says that the engine's quota runs out, and not a disk. */
  readonly DiskFull: { readonly isJournal: boolean; readonly refusesSubmits: boolean };
  readonly JournalSlow: { readonly usualMs: number };
  readonly EventLoopLag: { readonly usualMs: number };
  readonly MasterAway: { readonly wasStopped: boolean; readonly leavesNoStandby: boolean };
}

export function isAlertName(name: string): name is AlertName {
  return Object.hasOwn(alertSubjects, name);
}

/** A stall keeps the leader from appending, so it is over by the time that it is recorded (X12). */
export function isStall(name: string): boolean {
  return name === "JournalStalled" || name === "MasterStalled";
}

/** Returns undefined for a name that only a newer version knows. */
export function subjectOf(name: string): (typeof alertSubjects)[AlertName] | undefined {
  return isAlertName(name) ? alertSubjects[name] : undefined;
}
