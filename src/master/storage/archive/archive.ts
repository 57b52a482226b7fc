// The contract of a master's archive, which keeps on disk what happened to jobs (A2).
//
//     loop ──add(index, wall, events)──▶ archive ──watermark──▶ loop (snapshots, trims wait for it)
//     API  ──blocks, results, task, jobs …──▶ archive
//
// Results leave the heap as soon as they are applied, and are read from here afterward. Each master feeds its
// own archive in journal order, and never reads another master's.
//
// - Every index is added once and in order, even if it has no events. Indexes up to `added` are ignored, so a
//   restarted master can add everything that it replays.
// - Everything up to `watermark` survives a power failure. The watermark never falls.
// - `add` never waits, and never throws because of the disk. `queuedBytes` shows the memory that this costs.
// - A read sees everything that was added before the read was requested.
// - Blocks and input lines come back byte for byte as they were added.
// - Totals are exact, and a page reports what it leaves out.
//
// sqlite-archive.ts is the implementation. Tests compare it with a reference implementation in memory.

import type { CancelledLate } from "../../../core/ids/entries.ts";
import type { Term } from "../../../protocol/filter.ts";
import type { JobId, JobNumber, TaskNumber } from "../../../protocol/ids.ts";
import type { EndState, Labels } from "../../../protocol/model.ts";
import type { OutcomeItem } from "../../../protocol/outcome-block.ts";
import type { Position } from "../../../protocol/outcome-stream.ts";
import type { AttemptsQuery, EndedAttempts } from "./ended-attempts.ts";
import type { StoreError } from "../store-error.ts";
import type { JobHead } from "./job-head.ts";
import type { JobFacts } from "./job-json.ts";
import type { JobCounts, JobErrors, JobPreview } from "./summary-reads.ts";
import type { ActivityQuery, QueueActivity } from "./queue-activity.ts";
import type { PlainFailure } from "./plain-failure.ts";
import type { RanTask } from "./ran-tasks.ts";
import type { EventFacts, EventKind, EventLevel } from "../../../protocol/event.ts";
import type { EventView } from "../../../protocol/views.ts";
import type { CallerRef } from "../../../protocol/apps/caller-id.ts";
import type { StepReads, StepsRecorded } from "./step-records.ts";
import type { FactReads, FactsRecorded } from "./attempt-facts.ts";
import type { TaskActivityReads, TaskFigures, TasksMeasured } from "./named/task-activity.ts";
import type { TenantJobs, TenantJobsQuery } from "./tenant-jobs.ts";

export interface Archive extends ArchiveReads, TaskFigures {
  add(index: number, wall: number, events: readonly ArchiveEvent[]): void;
  /** Continues after `index` without the batches in between. `lacks` records the gap. */
  skipTo(index: number): void;
  /** A synchronous Bloom filter check. False means that no job has this caller's id. False positives are rare. */
  mayHave(caller: CallerRef): boolean;
  /** Postpones the scan of all jobs that `mayHave` relies on, which would slow down a replay. */
  deferIdFilter?(): Disposable;
  /** The ranges of batches that were skipped. */
  readonly lacks: readonly IndexRange[];
  readonly added: number;
  readonly watermark: number;
  /** As of the last commit. */
  readonly extent: ArchiveExtent;
  /** Bytes in memory that are not on the disk yet. */
  readonly queuedBytes: number;
  /** The archive recovers from a full disk automatically. After any other failure it must be reopened. */
  readonly failure: StoreError | undefined;
  /** Both methods return a function that unsubscribes. */
  onWatermark(listener: (watermark: number) => void): () => void;
  onFailure(listener: (failure: StoreError | undefined) => void): () => void;
  /** Resolves when everything that was added before the call is durable. */
  flush(): Promise<void>;
  /** Works in slices, so other calls are not blocked. Never deletes a job that is not retired, or that a retry may need. */
  prune(query: PruneQuery): Promise<Pruned>;
  /**
   * Copies everything added so far to a durable file, while other calls continue. The copy is checked, and has no
   * bytes of deleted jobs. An archive in memory lacks this.
   */
  copyTo?(path: string): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}

/** Every read. The archive's thread serves them, and sends `results` as one block (sqlite/wire.ts). */
export interface ArchiveReads extends FactReads, StepReads, TaskActivityReads {
  /** The blocks after a position, in recorded order. The first is returned even if it exceeds `bytesMax`. */
  blocks(job: JobNumber, after: Position, bytesMax: number): Promise<readonly RecordedBlock[]>;
  results(job: JobNumber, query: ResultsQuery): Promise<ResultsPage>;
  task(job: JobNumber, task: TaskNumber): Promise<TaskRecord>;
  /** Input lines, verbatim. Returns fewer than `count` if they exceed 8 MiB or are missing. */
  inputs(job: JobNumber, first: TaskNumber, count: number): Promise<InputLines>;
  /** Ended tasks in recorded order. */
  endedTasks(job: JobNumber, query: EndedTasksQuery): Promise<EndedTasks>;
  /** Ended tasks in the order of their numbers. */
  endedInOrder(job: JobNumber, query: EndedInOrderQuery): Promise<EndedInOrder>;
  /** The outcomes of those of these tasks that have one. Neighboring tasks cost little more than one. */
  taskOutcomes(job: JobNumber, tasks: readonly TaskNumber[]): Promise<TaskOutcomes>;
  /** Where and how long these tasks ran, in any order. Tasks without an outcome are left out. */
  ranTasks(job: JobNumber, tasks: readonly TaskNumber[]): Promise<readonly RanTask[]>;
  /** The job's task stream, as the JSON of a `StreamView`. */
  stream(job: JobNumber, query: StreamQuery): Promise<Uint8Array>;
  /** One byte for each task: the code of its end reason, or `noCode`. */
  codes(job: JobNumber, count: number): Promise<Uint8Array>;
  /** Groups up to `scanMax` failures by their error. */
  errors(job: JobNumber, scanMax: number): Promise<ErrorGroups>;
  /** Up to `limit` timeline rows after a position. */
  timelineAfter(after: Position, limit: number): Promise<TimelineSpan>;
  timeline(query: TimelineQuery): Promise<TimelinePage>;
  /** The ended attempts of a job or a worker, newest first. */
  endedAttempts(query: AttemptsQuery): Promise<EndedAttempts>;
  /** Finds jobs by number, id or id prefix. Returns at most 11 matches. */
  job(ref: JobNumber | string): Promise<readonly JobRow[]>;
  jobs(query: JobsQuery): Promise<JobsPage>;
  /** Finds a job by its number or its entire id. */
  jobHead(ref: JobNumber | JobId): Promise<JobHead | undefined>;
  /** Like `jobs`, but it counts nothing. */
  jobHeads(query: JobsQuery): Promise<readonly JobHead[]>;
  /** False means that the job has no child, undo or retry. False positives are rare. */
  mayBeLinked(job: JobNumber, id: JobId): Promise<boolean>;
  /** Whether any other job has, or has had, this caller's id. */
  sharesCallerId(job: JobNumber, caller: CallerRef): Promise<boolean>;
  /** See `isPlainFailure`. A false result is inconclusive. */
  isPlainFailure(job: JobNumber): Promise<boolean>;
  /** Returns the job with its input if `isPlainFailure` holds. */
  plainFailure(job: JobNumber): Promise<PlainFailure | undefined>;
  /** The rows of the given jobs that the archive has. They do not reflect any batch that is added after this call. */
  jobRows(jobs: readonly JobNumber[]): Promise<readonly JobRow[]>;
  /** Unlike `jobs`, it counts nothing, so a page costs the same however many follow. */
  tenantJobs(query: TenantJobsQuery): Promise<TenantJobs>;
  /** For each caller's id, its newest job, unless that job has released the id. */
  callerJobs(
    callers: readonly CallerRef[],
    detail?: CallerDetail,
  ): Promise<readonly (CallerJob | null)[]>;
  /** Filters `ids` to the retired single-task jobs whose task ended on this worker. The result may be incomplete. */
  endedBy(worker: string, ids: readonly JobId[]): Promise<readonly JobId[]>;
  jobCounts(terms: JobsQuery["terms"]): Promise<JobCounts>;
  /** One preview for each of these jobs, in their order. */
  jobPreviews(jobs: readonly JobNumber[]): Promise<readonly JobPreview[]>;
  /** Groups the newest `scanMax` failed jobs that match by their first failure. */
  jobErrors(terms: JobsQuery["terms"], scanMax: number): Promise<JobErrors>;
  queueActivity(query: ActivityQuery): Promise<QueueActivity[]>;
  usage(): Promise<ArchiveUsage>;
}

export const archiveLimits = {
  resultsMax: 4_096,
  resultsBytesDefault: 4 * 1024 * 1024,
  inputsBytesMax: 8 * 1024 * 1024,
  jobsMatchedMax: 11,
} as const;

/** Returns false if the index was already added. Throws if an earlier one is missing, which is a bug. */
export function isNewIndex(added: number, index: number): boolean {
  if (index <= added) return false;
  if (index === added + 1) return true;
  throw new RangeError(
    `index ${index} was added after ${added}: the indexes in between are missing (see skipTo)`,
  );
}

// ── what is added ────────────────────────────────────────────────────────────────────────

export interface AddedBatch {
  readonly index: number;
  readonly wall: number;
  readonly events: readonly ArchiveEvent[];
}

export type ArchiveEvent =
  | JobAdded
  | InputsAdded
  | OutcomesRecorded
  | AttemptEnded
  | StepsRecorded
  | FactsRecorded
  | TasksMeasured
  | JobEnded
  | JobClosedLate
  | JobRetired
  | JobTakenOver
  | JobCancelledLate
  | Noted;

export interface JobAdded {
  readonly kind: "job";
  readonly job: JobNumber;
  readonly facts: JobFacts;
  /** Whether the cluster identifies its users. If so, the job's timeline row names its submitter. */
  readonly audited: boolean;
}

/** The input lines of tasks first … first + count - 1, verbatim. */
export interface InputsAdded {
  readonly kind: "inputs";
  readonly job: JobNumber;
  readonly first: TaskNumber;
  readonly count: number;
  readonly bytes: Uint8Array;
}

/** A block of outcomes, recorded as effect `n` of the batch. Each task appears in one block. */
export interface OutcomesRecorded {
  readonly kind: "outcomes";
  readonly job: JobNumber;
  readonly n: number;
  /** Empty if no worker was involved. */
  readonly worker: string;
  readonly block: Uint8Array;
}

/** An attempt that ended without being its task's outcome. */
export interface AttemptEnded {
  readonly kind: "attempt";
  readonly job: JobNumber;
  readonly task: TaskNumber;
  readonly attempt: number;
  readonly worker: string;
  /** An end reason's code. */
  readonly code: number;
  readonly charged: boolean;
  /** Wall clock time. 0 if the attempt never started or the time is unknown. */
  readonly started: number;
  readonly micros: number;
  readonly logBytes: number;
  readonly error: Uint8Array | null;
  /** The task is now held for a manual retry. Only the timeline records this. */
  readonly isHeld?: boolean;
}

export interface JobEnded {
  readonly kind: "jobEnded";
  readonly job: JobNumber;
  readonly state: EndState;
  readonly facts: JobFacts;
}

/** The job with the id `by` retries or replaces this one, or reuses its caller's id. */
export interface JobTakenOver {
  readonly kind: "retried" | "replaced" | "idReused";
  readonly job: JobNumber;
  readonly by: JobId;
}

export type JobCancelledLate = Omit<CancelledLate, "v">;

/** An ended job is no longer incomplete (K1). */
export interface JobClosedLate extends Pick<JobFacts, "progress"> {
  readonly kind: "closedLate";
  readonly job: JobNumber;
}

export interface JobRetired {
  /** Deletion follows retirement. It removes the job's rows, and its timeline rows except for the audit trail. */
  readonly kind: "retired" | "deleted";
  readonly job: JobNumber;
}

/** A timeline row that cannot be derived from the other events. See docs/reference/events.md. */
export interface Noted extends Omit<TimelineEvent, "kind"> {
  readonly kind: "note";
  readonly about: EventKind;
}

// ── what is read ─────────────────────────────────────────────────────────────────────────

export interface RecordedBlock extends Position {
  readonly block: Uint8Array;
}

export interface TaskSpan {
  readonly first: TaskNumber;
  readonly count: number;
}

export interface ResultsQuery {
  readonly from: TaskNumber;
  /** The number of tasks. One read covers at most 4,096. */
  readonly count: number;
  /** The limit on the values' total size. The first item is returned even if it is larger. */
  readonly bytesMax?: number;
  /** False leaves values out. */
  readonly values?: boolean;
}

/** Covers tasks from … next - 1. `items` are the outcomes in task order, and `missing` the tasks without one. */
export interface ResultsPage {
  readonly items: readonly OutcomeItem[];
  readonly missing: readonly TaskSpan[];
  readonly next: TaskNumber;
}

export interface RecordedOutcome extends OutcomeItem, Position {
  readonly worker: string;
  /** Wall clock time of the batch that recorded the outcome. */
  readonly wall: number;
}

export interface AttemptRecord extends Omit<AttemptEnded, "kind" | "job" | "task" | "isHeld"> {
  /** Wall clock of the batch that recorded its end. */
  readonly ended: number;
}

export type TaskOutcomes = ReadonlyMap<TaskNumber, Pick<RecordedOutcome, "code" | "value">>;

export interface TaskRecord {
  readonly outcome: RecordedOutcome | undefined;
  /** The attempts in recorded order, except the one that produced `outcome`. */
  readonly attempts: readonly AttemptRecord[];
}

export interface InputLines extends TaskSpan {
  readonly bytes: Uint8Array;
}

export interface EndedTasksQuery {
  readonly states: readonly EndState[];
  /** Where the previous page ended. Omit it to start at the beginning. */
  readonly after?: Position;
  /** A page ends with the block that brings it to this many tasks. */
  readonly limit: number;
}

export interface EndedTask {
  readonly task: TaskNumber;
  readonly attempt: number;
  readonly code: number;
}

export interface EndedTasks {
  readonly tasks: readonly EndedTask[];
  /** Undefined on the last page. */
  readonly next: Position | undefined;
}

export interface EndedInOrderQuery {
  /** The end reason codes to match. */
  readonly codes: readonly number[];
  /** Filter terms on the worker. All must match. */
  readonly workers: readonly Term[];
  readonly from: TaskNumber;
  readonly limit: number;
}

/** An ended task with its worker and run time. `code` does not include the stored bit. */
export interface EndedRun extends EndedTask, Omit<RanTask, "wall"> {}

export interface EndedInOrder {
  readonly tasks: readonly EndedRun[];
  /** The first matching task after this page. */
  readonly next: TaskNumber | undefined;
  /** The number of matches on all pages. */
  readonly total: number;
}

/** Times are wall clock ms. */
export interface StreamQuery {
  readonly from: number;
  readonly to: number;
  /** With more attempts than this, the chart has cells instead of bars. */
  readonly barsMax: number;
  /** The running attempts, which the archive does not know about. */
  readonly live: readonly LiveRun[];
  readonly now: number;
  /** How many attempts of this job a worker runs at once, where that is known. */
  readonly slots: ReadonlyMap<string, number>;
}

export interface LiveRun {
  readonly worker: string;
  readonly task: number;
  readonly attempt: number;
  readonly start: number;
}

export interface ErrorGroup {
  /** Equal for errors of one kind (error-kinds.ts). */
  readonly fingerprint: string;
  readonly reason: string;
  readonly message: string;
  readonly count: number;
  /** The first recorded occurrence. */
  readonly first: {
    readonly task: number;
    readonly attempt: number;
    readonly worker: string;
    readonly at: number;
  };
}

export interface ErrorGroups {
  /** The largest first. */
  readonly groups: readonly ErrorGroup[];
  /** The number of failures examined. There may be more unless `complete` is true. */
  readonly looked: number;
  readonly complete: boolean;
}

export interface JobRow {
  readonly number: JobNumber;
  readonly id: JobId;
  readonly queue: string;
  readonly labels: Labels;
  readonly task: string;
  readonly by: string;
  /** Null until the job has ended. */
  readonly state: EndState | null;
  readonly created: number;
  readonly ended: number | null;
  /** The index of the batch that ended the job. */
  readonly endedIndex: number | null;
  readonly retired: boolean;
  /** The job as it was created, or as it has ended. See job-json.ts. */
  readonly json: string;
}

/** What the caller will read next. An archive adds it to each job if a second call would cost a round trip. */
export type CallerDetail = "row" | "outcome";

export interface CallerJob extends Pick<JobRow, "number" | "id" | "state"> {
  readonly callKey?: string | undefined;
  readonly tenant?: string | undefined;
  readonly row?: JobRow | undefined;
  readonly outcome?: TaskRecord["outcome"];
}

export interface JobsQuery {
  readonly limit: number;
  readonly order: "newest" | "oldest";
  /** Returns only the jobs that follow this one in `order`. */
  readonly beyond?: JobNumber;
  /** The states to match. Omit it to match every state. */
  readonly states?: readonly (EndState | "unfinished")[];
  /** Filter terms on queue, task, app, label.*, by, created, ended, error, retried, search and those of job-traits.ts. All must match. */
  readonly terms: readonly Term[];
}

export interface JobsPage {
  readonly items: readonly JobRow[];
  /** The number of matches on all pages. */
  readonly total: number;
}

/** A timeline row without its position and time. */
export interface TimelineEvent {
  readonly kind: EventKind;
  readonly level: EventLevel;
  readonly text: string;
  /** This id and the next three are empty where they do not apply. */
  readonly job: string;
  readonly worker: string;
  readonly queue: string;
  readonly master: string;
  /** The name of the token that requested the change. The rows that have one form the audit trail (D8). */
  readonly by?: string;
  readonly trouble?: NonNullable<EventView["trouble"]>;
  readonly facts?: EventFacts;
}

/** `n` counts the rows of a batch from 1. */
export interface TimelineRow extends Position, TimelineEvent {
  readonly wall: number;
}

export interface TimelineQuery {
  /** Rows before this position only. */
  readonly before?: Position;
  readonly limit: number;
  /** Filter terms on kind, job (an id prefix), worker, queue, master and at. All must match. */
  readonly terms: readonly Term[];
}

export interface TimelinePage {
  /** Newest first. */
  readonly rows: readonly TimelineRow[];
  /** The number of matches on all pages. */
  readonly total: number;
  readonly floor: Position;
}

export interface TimelineSpan {
  /** Oldest first. */
  readonly rows: readonly TimelineRow[];
  /** Every row up to this position has been returned or is missing. */
  readonly through: Position;
  /** Rows up to here may be missing. */
  readonly floor: Position;
}

export interface PruneQuery {
  /** The number of timeline rows to keep. Each group of events gets this many. */
  readonly rowsMax?: number;
  /** Deletes retired jobs that ended before this wall clock time. */
  readonly endedBefore?: number;
  /** Deletes further retired jobs, earliest end first, until the archive is no larger than this. */
  readonly bytesMax?: number;
  /** The space that is guaranteed to retired jobs, even if the archive then exceeds `bytesMax`. */
  readonly retiredBytesMin?: number;
  /** Returns unused pages to the file system even if they are a small part of the file. */
  readonly compacts?: boolean;
}

export interface Pruned {
  readonly jobs: number;
  readonly bytes: number;
}

export interface ArchiveExtent {
  readonly bytes: number;
  /** The part of `bytes` that cannot be pruned, because its jobs are still in the state. */
  readonly unretiredBytes: number;
  /** The size of the file, and of the pages in it that are in use. */
  readonly fileBytes: number;
  readonly usedBytes: number;
  /** The latest end of a pruned job, in wall clock time. It is 0 while none was pruned. */
  readonly prunedUntil: number;
}

export interface ArchiveUsage {
  readonly jobs: number;
  /** The size of everything that was added and not pruned. */
  readonly bytes: number;
  readonly fileBytes: number;
}

/** Indexes first … last. */
export interface IndexRange {
  readonly first: number;
  readonly last: number;
}
