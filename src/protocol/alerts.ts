// The table of named alerts (X11). The health checks, the journal, hooks and incident reports take an alert's level,
// delay and advice from here. test/deploy.test.ts checks that the runbooks and the Prometheus rules match this table.

import type { AlertLevel } from "./model/alerts.ts";

export interface AlertDefinition {
  /** The usual severity. A check may raise or lower it, as for a disk that is almost full. */
  readonly level: AlertLevel;
  /** The severity of the rule `Skein<name>` in deploy/prometheus, if there is one. */
  readonly rule?: "warning" | "critical";
  /** A restart or a short pause can cause it, so it is recorded after `alertGraceMs` instead of `alertAfterMs`. */
  readonly hasGrace?: true;
  /**
   * The alert can be computed from the state alone, so a standby and a point-in-time query evaluate it instead of using
   * its record.
   */
  readonly isOfState?: true;
  /** It keeps tasks waiting. With any other alert, a backlog is normal (X13). */
  readonly blocksTasks?: true;
  /**
   * Replaces the alert's text in a report once it has ended, or if it has several subjects. `{who}` stands for the
   * subjects, and `{was}` for the matching form of "to be".
   */
  readonly summary?: string;
  /** What to do while it is open. Advice that depends on the cluster's condition is in master/health/incidents/kinds.ts. */
  readonly advice?: string;
  /** The command that goes with the advice, if that is not the alert's own hint. */
  readonly command?: string;
}

/** The order matters: an alert can cause those after it, but seldom those before it. */
const table = {
  BatchesLost: {
    level: "bad",
    isOfState: true,
    advice:
      "Compare the jobs of that time span with your own records and external services, then acknowledge the lost commits.",
  },
  FolderDeleted: {
    level: "bad",
    summary: "{who} {was} running with a deleted directory",
  },
  DiskFull: {
    level: "warn",
    rule: "critical",
    blocksTasks: true,
    summary: "{who} {was} low on disk space",
  },
  DatabaseFull: {
    level: "bad",
    blocksTasks: true,
    summary: "The database {was} too full to accept submits",
    advice:
      "Delete jobs with `skein job delete`, remove named data, or start the masters with a higher `--database-max`.",
  },
  DatabaseFilling: {
    level: "warn",
    summary: "The database {was} filling up",
    advice:
      "Start the masters with a bucket (`--store`) or a higher `--database-max`, add workers for a backlog, or set `--keep` on busy queues.",
    command: "skein queue list",
  },
  MemoryFull: {
    level: "warn",
    summary: "The cluster's state {was} close to its memory limit",
    advice: "Add workers, cancel jobs, or give the masters more memory. To see what uses it:",
    command: "skein status",
  },
  ArchiveTrouble: {
    level: "bad",
    rule: "critical",
    blocksTasks: true,
    summary: "{who} {was} unable to write to the archive",
  },
  StoreFailing: {
    level: "bad",
    summary: "The store {was} failing, and large values had to wait",
    advice: "Fix the database or the bucket. Pending values will then be stored. To see the error:",
    command: "skein status",
  },
  BucketShared: {
    level: "warn",
    summary: "The bucket {was} shared with a copy of this cluster",
    advice:
      "Stop the cluster that is running on the copy. Deletions resume after the bucket's grace period.",
  },
  ResultsWait: {
    level: "bad",
    summary: "No master {was} able to store the results of some tasks",
    advice: "Free up space on the masters' disks. The results will then be stored.",
  },
  IdsForgotten: {
    level: "warn",
    summary: "{who} {was} leading without the ids of some earlier jobs",
    advice:
      "Start the masters that are down, so that the archive can be repaired, or restore a backup.",
    command: "skein master list",
  },
  RetentionCut: {
    level: "warn",
    summary: "The archive {was} too small to retain jobs for long enough",
    advice: "Give the archive more space, or shorten the retention of busy queues.",
    command: "skein queue list",
  },
  CodeChanged: {
    level: "warn",
    rule: "warning",
    summary: "{who} {was} running from deleted or changed code",
    advice:
      "Install the master's version of Skein or a later one, and restart the master. An application restarts its local master automatically.",
  },
  SnapshotFailing: {
    level: "bad",
    rule: "warning",
    summary: "{who} {was} unable to take snapshots",
    advice: "Fix the error in the master's log. The snapshot is retried automatically.",
  },
  ClusterCheckpointFailing: {
    level: "warn",
    summary: "The leader {was} unable to create a cluster checkpoint",
    advice: "Check the leader's disk and the store.",
    command: "skein status",
  },
  JournalEngine: {
    level: "warn",
    rule: "warning",
    summary: "{who} {was} reporting journal engine warnings",
  },
  JournalStalled: { level: "warn" },
  MasterStalled: { level: "warn" },
  WorkersSilent: { level: "warn", isOfState: true, blocksTasks: true },
  WorkerAiling: { level: "bad", summary: "{who} {was} unable to start tasks" },
  WorkerSilent: {
    level: "warn",
    isOfState: true,
    summary: "{who} {was} unresponsive",
  },
  DataUnreadable: {
    level: "bad",
    rule: "critical",
    hasGrace: true,
    summary: "Some stored data {was} unreadable",
    advice: "Do not discard the disks of the unavailable workers. To see which ones to start:",
    command: "skein status",
  },
  WorkerFailing: {
    level: "warn",
    summary: "{who} {was} failing tasks that succeed on other workers",
  },
  TaskFailing: { level: "warn", rule: "warning" },
  ManyTasksFailing: {
    level: "warn",
    summary: "The cluster {was} running many failing tasks",
  },
  QueuePaused: {
    level: "warn",
    hasGrace: true,
    isOfState: true,
    blocksTasks: true,
  },
  MasterAway: {
    level: "warn",
    rule: "warning",
    hasGrace: true,
    summary: "{who} {was} down",
  },
  JournalSlow: {
    level: "warn",
    rule: "warning",
    summary: "{who} {was} waiting for a slow journal",
  },
  EventLoopLag: {
    level: "warn",
    rule: "warning",
    summary: "{who} {was} slow to respond",
  },
  ClockSkew: {
    level: "warn",
    rule: "warning",
    summary: "{who} {was} running with a skewed clock",
    advice: "Run NTP on every master's machine.",
  },
  NoWorker: {
    level: "warn",
    hasGrace: true,
    isOfState: true,
    blocksTasks: true,
    summary: "No worker {was} available for the waiting tasks",
  },
  NothingFits: {
    level: "bad",
    hasGrace: true,
    isOfState: true,
    summary: "Task {who} {was} waiting for a worker that can run it",
  },
  TaskDown: {
    level: "bad",
    rule: "critical",
    blocksTasks: true,
    summary: "Task {who} {was} down",
    advice: "Find out why the task has no worker, or why it fails.",
  },
  JobsParked: {
    level: "bad",
    rule: "critical",
    isOfState: true,
    summary: "Task {who} {was} left with parked jobs",
    advice: "Find out why the workflow was refused. Then deploy a fix, or roll back.",
  },
  AbortIgnored: {
    level: "warn",
    summary: "An attempt of {who} {was} ignoring its abort",
    advice: "Find out what the attempt is waiting for, or abandon it.",
  },
  WorkStalled: {
    level: "bad",
    rule: "critical",
    blocksTasks: true,
    summary: "Work in queue {who} {was} stalled",
    advice: "Unblock the work, starting with the oldest job in its way.",
  },
  ServiceShort: {
    level: "bad",
    rule: "warning",
    hasGrace: true,
    isOfState: true,
    summary: "Service {who} {was} short of replicas",
  },
  NoGateway: {
    level: "bad",
    rule: "critical",
    hasGrace: true,
    summary: "No gateway {was} connected to the leader",
    advice: "Start a gateway.",
    command: "skein gateway",
  },
  TokenEnding: {
    level: "warn",
    rule: "warning",
    summary: "The last token for {who} {was} expired or about to expire",
    advice: "Create a new token for {who}.",
  },
  ScheduleStopped: {
    level: "bad",
    rule: "critical",
    isOfState: true,
    summary: "Schedule {who} {was} not running as scheduled",
    advice: "Fix the schedule so that it can run again.",
  },
  UndoFailing: {
    level: "bad",
    rule: "critical",
    isOfState: true,
    summary: "An undo of task {who} {was} failing repeatedly",
    advice: "Remove the cause of the undo's error. Its retries continue.",
  },
  UndoFailed: {
    level: "bad",
    rule: "critical",
    isOfState: true,
    summary: "Task {who} {was} left with a failed undo",
    advice: "Find out why the undo failed, and whether to retry it.",
  },
  OutboxWaits: {
    level: "bad",
    summary: "The outbox {was} holding rows that did not become jobs",
    advice: "Deploy the missing task, or repair or delete the rejected rows.",
    command: "skein status",
  },
  HookStopped: {
    level: "bad",
    summary: "Hook {who} {was} unable to run",
    advice: "Fix the hook so that it can run again.",
  },
  TasksHeld: {
    level: "bad",
    summary: "The cluster {was} rejecting calls from running tasks",
  },
} satisfies Record<string, AlertDefinition>;

export type AlertName = keyof typeof table;
export const alertTable: typeof table & Readonly<Record<AlertName, AlertDefinition>> = table;

export function isAlertName(name: string): name is AlertName {
  return Object.hasOwn(table, name);
}

/** Returns undefined for a name that only a newer version knows. */
export function definitionOf(name: string): AlertDefinition | undefined {
  return isAlertName(name) ? alertTable[name] : undefined;
}

/** What `about` names. It is "" for the cluster, and the first lost batch for a commit loss. */
type Subject =
  | "cluster"
  | "master"
  | "worker"
  | "task"
  | "queue"
  | "service"
  | "schedule"
  | "hook"
  | "owner"
  | "batch";

/** The dashboard needs only this column. Inside the table, it would bring all the texts into the page. */
const subjects: Readonly<Record<AlertName, Subject>> = {
  BatchesLost: "batch",
  FolderDeleted: "master",
  DiskFull: "master",
  DatabaseFull: "cluster",
  DatabaseFilling: "cluster",
  MemoryFull: "cluster",
  ArchiveTrouble: "master",
  StoreFailing: "cluster",
  BucketShared: "cluster",
  ResultsWait: "cluster",
  IdsForgotten: "master",
  RetentionCut: "cluster",
  CodeChanged: "master",
  SnapshotFailing: "master",
  ClusterCheckpointFailing: "cluster",
  JournalEngine: "master",
  JournalStalled: "master",
  MasterStalled: "master",
  WorkersSilent: "cluster",
  WorkerAiling: "worker",
  WorkerSilent: "worker",
  DataUnreadable: "cluster",
  WorkerFailing: "worker",
  TaskFailing: "task",
  ManyTasksFailing: "cluster",
  QueuePaused: "queue",
  MasterAway: "master",
  JournalSlow: "master",
  EventLoopLag: "master",
  ClockSkew: "master",
  NoWorker: "cluster",
  NothingFits: "task",
  TaskDown: "task",
  JobsParked: "task",
  AbortIgnored: "task",
  WorkStalled: "queue",
  ServiceShort: "service",
  NoGateway: "cluster",
  TokenEnding: "owner",
  ScheduleStopped: "schedule",
  UndoFailing: "task",
  UndoFailed: "task",
  OutboxWaits: "cluster",
  HookStopped: "hook",
  TasksHeld: "cluster",
};

export function subjectOf(name: string): Subject | undefined {
  // `isAlertName` would import the table, so the cast relies on the check beside it.
  return Object.hasOwn(subjects, name) ? subjects[name as AlertName] : undefined;
}

/** An alert with a Prometheus rule shares its runbook, which has the rule's name. */
export function runbookOf(name: AlertName): string {
  return `docs/runbooks.md#${alertTable[name].rule ? "skein" : ""}${name.toLowerCase()}`;
}

/** A stall keeps the leader from appending, so it is over by the time that it is recorded (X12). */
export function isStall(name: string): boolean {
  return name === "JournalStalled" || name === "MasterStalled";
}
