// An alert says that something is wrong. Health checks raise alerts, and `skein status`, `skein doctor` and the
// dashboard show them. The leader also records a named alert that persists, for hooks and incidents (X11).

import type { Facts } from "./cluster.ts";

export type AlertLevel = "warn" | "bad";

export interface Alert {
  readonly level: AlertLevel;
  /** Complete sentences. They never quote a job's error, because the journal outlives a deleted job. */
  readonly text: string;
  /** A command that helps, if there is one. */
  readonly hint: string | null;
  /** A key of the table, or a name that only a newer version knows. An alert without a name is never recorded. */
  readonly name?: string;
  /** The worker, master, task, queue or other subject of a named alert. It is empty for the cluster. */
  readonly about?: string;
  /** See `FactsOf`. They are absent for most names, and below feature level 7. */
  readonly facts?: Facts;

  // How it is shown

  /** The dashboard page with the details. */
  readonly link?: string | null;
  /** The filter for the jobs whose errors explain it. */
  readonly failures?: string;
  /** The first batch of a commit loss that awaits its acknowledgement. */
  readonly loss?: number;
  /** The condition is normal for a short time, so the alert is shown only once it has persisted. */
  readonly isHiddenWhilePending?: true;
  /** The alert concerns one task or schedule rather than the cluster, so it does not prevent a drill. */
  readonly isOfOneTask?: true;

  // How it is recorded

  /** How long it must persist, if that differs from the table. */
  readonly pendingMs?: number;
  /** Given by a check that has applied its own delay, so that the alert is recorded immediately. */
  readonly ages?: Ages;
  /** The size of a condition that shrinks before it ends. The journal keeps the text from the time of its peak. */
  readonly size?: number;
  /** One record per item, with the fields that differ from what is shown. An empty list records nothing. */
  readonly recordAs?: readonly Partial<Pick<Alert, "about" | "level" | "text" | "hint">>[];
}

export type NamedAlert = Alert & { readonly name: string; readonly about: string };

/** How long ago the first and the latest evidence was seen. */
export interface Ages {
  readonly firstMs: number;
  readonly lastMs: number;
}

/**
 * The structured fields that incidents need from an alert, so that they never parse its text. The journal stores these
 * facts, so never change the meaning of one. A fact that is added to a released alert must be optional.
 */
export interface FactsOf {
  /** `reason` is the reason that the worker reported, without its advice. */
  readonly WorkerAiling: { readonly reason: string };
  readonly WorkerFailing: {
    /** Other workers have finished the same tasks. */
    readonly isCompared: boolean;
    /** The first few names of the failing tasks, formatted as a list, and the total number of such tasks. */
    readonly taskNames: string;
    readonly taskCount: number;
    readonly failed: number;
  };
  readonly TaskFailing: {
    /** The job with which the failures began, and whether it brought new code. */
    readonly job: string;
    readonly hasNewCode: boolean;
    /**
     * The task belongs to an app, and most of its recent jobs fail. The worker counts below cover all workers that have
     * the task.
     */
    readonly isNamed?: boolean;
    /** If the failures began with another version of an app than the one that worked: "version 3f2a of shop". */
    readonly deploy?: string;
    /** The task fails on `failing` of the `workers` that run it. `firstWorker` is one on which it fails. */
    readonly failing: number;
    readonly workers: number;
    readonly firstWorker: string;
  };
  /**
   * With `hasWorker`, the task has a worker, but has recently had only failures. `job` is the last job that failed, or
   * else the first that is waiting.
   */
  readonly TaskDown: { readonly hasWorker: boolean; readonly queue: string; readonly job: string };
  /** `wall` and `by` are absent if no master saw the pause. `by` is empty in a cluster without an audit. */
  readonly QueuePaused: { readonly reason: string; readonly wall?: number; readonly by?: string };
  /** The oldest blocking attempt. `attempt` is 0 if the job has none, and `app` is empty unless the job is named. */
  readonly WorkStalled: {
    readonly app: string;
    readonly job: string;
    readonly task: number;
    readonly attempt: number;
    /** The app of the work that waits, or "". */
    readonly waitingApp?: string;
  };
  /**
   * The time range to reconcile, who first reported the lost commits, and the incarnation that the reporter had followed,
   * or "".
   */
  readonly BatchesLost: {
    readonly fromWall?: number;
    readonly untilWall: number;
    readonly witness: string;
    readonly leader: string;
    readonly isAcknowledged?: boolean;
  };
  readonly ArchiveTrouble: { readonly refusesSubmits: boolean };
  /** `isJournal` is true if the journal engine's quota is running out, rather than a disk. */
  readonly DiskFull: { readonly isJournal: boolean; readonly refusesSubmits: boolean };
  readonly JournalSlow: { readonly usualMs: number };
  readonly EventLoopLag: { readonly usualMs: number };
  readonly MasterAway: { readonly wasStopped: boolean; readonly leavesNoStandby: boolean };
}
