// The state of the cluster, which is the result of folding the journal. It is plain data that only `apply`
// changes. Tasks are not objects: a job holds them in columns of typed arrays (see columns.ts).

import type { Charge } from "./call-limits/ledger.ts";
import type { Permits } from "../protocol/apps/permits.ts";
import type { LateCancel } from "./ids/entries.ts";
import type { SharedSlots } from "../protocol/compute/mixing.ts";
import { createBatching, type Batching } from "./batching/input-batch.ts";
import type { JobNumber, PayloadHash, WorkerNumber } from "../protocol/ids.ts";
import type { EndState, JobPhase, JobSpec } from "../protocol/model.ts";
import type { FeatureLevels, QueueSettings, StorageIdentity } from "../protocol/model/cluster.ts";
import type { Hosted, WorkerInfo } from "../protocol/model/workers.ts";
import type { InvitationTerms, ProcessId, TokenEnded, TokenMade } from "./entry.ts";
import { callerKey, JobIndex } from "./packing/job-index.ts";
import { JobTable } from "./packing/job-table.ts";
import { createPacking, MemorySpill, type Packing, type Spill } from "./packing/spill.ts";
import type { Service } from "./services/service.ts";
import { createTimers, type StepTimer, type Timers } from "./timers.ts";
import type { Schedule } from "./schedules/schedule.ts";
import type { Family, JobFlow, Loan } from "./flows/flow.ts";
import { createGangs, type Gang, type Gangs } from "./gangs/gang.ts";
import type { JobSaves } from "./saves/entry.ts";
import type { KeyClaim, KeyPace, Pace } from "./rates/pace-state.ts";
import type { RecordedAlert } from "./alerts/alert.ts";
import type { App, Definition, Regrouping } from "./apps/app.ts";
import type { Hook } from "./hooks/hook.ts";
import type { Topic } from "./topics/topic.ts";
import type { JobSteps, TaskSteps } from "./steps/steps.ts";
import { createStoreList, type StoreList } from "./store/list.ts";
import type { JobRetries, Streaks } from "./retries/records.ts";
import type { CommitLosses } from "./lost-commits/commit-loss.ts";
import type { Parking, ParkingIndex } from "./parking/parking.ts";
import type { Erasure } from "./tenancy/erasure.ts";
import type { EndedSessions } from "./tokens/session-table.ts";
import { createLedger, createWaiters, type Ledger, type Waiters } from "./call-limits/ledger.ts";

export interface State {
  readonly journalId: string;
  /** The last batch applied. */
  index: number;
  term: number;
  /** Cluster time in ms (T1). `wall` is the matching wall-clock time. */
  time: number;
  wall: number;
  /** Waits that begin before this cluster time ignore the wall clock, because that clock was set back. */
  wallDoubtedUntil: number;
  featureLevel: number;
  leader: Leader | null;
  /** The latest elections, in order. They distinguish the forks of a journal (see elections.ts). */
  readonly elections: Election[];
  readonly masters: Map<string, MasterRecord>;
  /** Tokens and invitations by the hash of their secret, oldest first. It includes those that have ended. */
  readonly tokens: Map<string, Token>;
  readonly endedSessions: EndedSessions;
  /** The pin of the cluster's key, once a leader has listened for other machines. */
  pin: string | null;
  /** Where the journal has moved to, and the index of the batch that says so. */
  moved: { readonly cluster: string; readonly prefix: string; readonly index: number } | null;
  /** The identity of the storage that was last known to hold the complete journal. Null below level 12. */
  storage: StorageIdentity | null;

  readonly kinds: Kinds;
  readonly jobs: JobTable<Job, PackedJob>;
  /** Derived: where the packed jobs are stored. */
  readonly packing: Packing;
  /** Derived: the jobs by their ids. */
  readonly jobNumbers: JobIndex;
  nextJob: JobNumber;
  /** Finished jobs in the order they ended: the first is the first to be retired. */
  readonly finished: Set<JobNumber>;
  finishedTasks: number;
  /** Jobs that are deleted as soon as they can retire. */
  readonly deleting: Set<JobNumber>;
  /** The erasures of tenants that are under way or have ended lately, by `erasureKey`. */
  readonly erasures: Map<string, Erasure>;

  readonly workers: Map<WorkerNumber, Worker>;
  readonly workerNumbers: Map<string, WorkerNumber>;
  nextWorker: WorkerNumber;

  readonly queues: Map<string, Queue>;
  readonly classes: Map<string, TaskClass>;
  readonly concurrency: Map<string, KeyUse>;
  /** The rates of concurrency keys (S7). */
  readonly keyPaces: Map<string, KeyPace>;
  /** By task. */
  readonly regroupings: Map<string, Regrouping>;
  /** The concurrency keys that are paused (S11). */
  readonly keyPauses: Map<string, KeyPause>;
  /** The limits on calls, and what has been taken from them (S19). */
  readonly ledger: Ledger;
  /** By `parentKey`, in the order of their last failures (S16). */
  readonly streaks: Map<string, Streaks>;
  readonly batching: Batching<BatchWaitQueue>;
  readonly clients: Map<string, ClientKeys>;
  readonly userKeys: Map<string, UserKey>;
  /** Derived from `userKeys`, for deletions. Nearly every job here has one key, which needs no set. */
  readonly userKeysByJob: Map<JobNumber, string | Set<string>>;
  readonly payloads: Map<PayloadHash, PayloadUse>;
  readonly store: StoreList;
  /** Retired jobs whose stored inputs and results the archive still references, in order of retirement. */
  readonly kept: Map<JobNumber, KeptPayloads>;
  /** Kept values. Use `findName`, which leaves out those that have just expired. */
  readonly names: Map<string, KeptValue>;
  readonly apps: Map<string, App>;
  /** By task name: the last wall-clock time at which a dropped version with its undo had a worker. */
  readonly removedUndos: Map<string, number>;
  /** Empty from level 12 on (see masters/old-once-tasks.ts). */
  readonly oldOnceTasks: Map<string, "own" | "below">;
  readonly services: Map<string, Service>;
  readonly schedules: Map<string, Schedule>;
  readonly hooks: Map<string, Hook>;
  readonly topics: Map<string, Topic>;
  /** The open alerts by `alertKey`, in the order they were recorded. */
  readonly alerts: Map<string, RecordedAlert>;
  readonly losses: CommitLosses;
  brakeUntil: number;
  snapshotIndex: number;
  trimIndex: number;
  totals: Totals;
  /** The estimated memory use of all jobs, payloads, and names. */
  bytes: number;

  /** Derived: the sums of the hashes of all jobs, and of all concurrency keys (see digest.ts). */
  readonly sums: { jobsA: number; jobsB: number; keysA: number; keysB: number };
  /** Derived: what `bytes` leaves out (see footprint.ts). */
  readonly footprint: Footprint;
  /** Derived: replaced whenever a schedule is set or removed, so that readers can cache the list of names by it. */
  schedulesVersion: object;
  /** Derived: the pending deadlines. Derived fields are never stored in a snapshot. */
  readonly timers: Timers;
  /** Derived: when delays and long backoffs end, in wall-clock time. */
  readonly wallTimers: Timers;
  /** Derived: the deadlines of waits that have passed while memory was short, oldest first (see steps/deadlines.ts). */
  readonly overdue: StepTimer[];
  /** Derived: the same for the delays of packed jobs, by queue (see packing/wake.ts). */
  readonly overdueDelays: Map<string, Timers>;
  /** Derived: when names expire, in wall-clock time. */
  readonly nameTimers: Timers;
  /** Derived: the sum of `copies` over all payloads. */
  copiesWanted: number;
  /** Derived: jobs whose waiting tasks may now be able to start or end → the next task to check. */
  readonly wakeChecks: Map<JobNumber, number>;
  /** Derived: the unpacked, unfinished jobs that are open or have run columns. No other job runs or has held tasks. */
  readonly underway: Set<Job>;
  /** Derived: the unfinished jobs that have `outgrown`. */
  readonly outgrown: Set<Job>;
  /** Derived: jobs whose sweep is under way. */
  readonly sweeping: Set<JobNumber>;
  /** Derived: finished jobs that nothing needs anymore, in the order they became retirable. */
  readonly retirable: Set<JobNumber>;
  /** Derived: the classes of each queue that has any. */
  readonly classesOf: Map<Queue, Set<TaskClass>>;
  /** Derived: concurrency key → its ready jobs, in one wait queue for each class. Those with `hold` are apart. */
  readonly keyWaitQueues: Map<string, readonly KeyWaitQueue[]>;
  /** Derived: the jobs and steps that wait for limits (S20). */
  readonly waiters: Waiters<WaitQueue>;
  /** Derived: worker → the class that has reserved it. */
  readonly reserved: Map<WorkerNumber, TaskClass>;
  /** Derived: the classes that found no room during a placement pass that spans several turns. */
  readonly passedOver: Set<string>;
  /** Derived: see workers/suspects.ts. */
  readonly isolation: {
    /** A superset of the unfinished tasks that are suspected of killing ordinary workers. */
    readonly suspects: Map<JobNumber, Set<number>>;
    /** The workers that the last placement kept for suspects. */
    readonly closed: Set<WorkerNumber>;
  };
  /** Derived: a backlog → those that it waits for → the time of the last refusal (see jobs/wait-cycles.ts). */
  readonly awaitedBacklogs: Map<string, Map<string, number>>;
  /** Derived: lost and gone workers, in the order they left. */
  readonly away: Set<WorkerNumber>;
  /** Derived: `parentKey` → worker → the number of such attempts that sleep there. */
  readonly asleep: Map<string, Map<WorkerNumber, number>>;
  /** Derived: the families whose task has ended. */
  readonly orphans: Set<Family>;
  /** Derived: the children in such families that have come to rest since (see flows/orphans.ts). */
  readonly rested: Set<Job>;
  /** Derived: the tasks whose undo is due and waits for nothing. */
  readonly undosReady: Map<TaskSteps, Job>;
  /** Derived: the latest job of each undo that has failed or was cancelled, until a retry succeeds. They stay in the state (Q19). */
  readonly failedUndos: Set<JobNumber>;
  /** Derived: an undo's name → its jobs that have `failingSince`, the earliest first. They are never packed. */
  readonly failingUndos: Map<string, Set<Job>>;
  /** Derived: the id of a job → its outstanding children and undos (see settling/settled.ts). */
  readonly outstanding: Map<string, Set<JobNumber>>;
  /** Derived: the unsuccessful jobs that are outstanding, by each name that a successor may share. */
  readonly predecessors: Map<string, Set<Job>>;
  /** Derived: the wait queue of each ordered key, and by a holder's number that of its descendants (see settling/ordered-keys.ts). */
  readonly orderedKeys: Map<string | number, OrderedKey>;
  /** Derived: the unfinished jobs of each unique name, in all scopes (see flows/unique.ts). */
  readonly unique: JobIndex;
  /** Derived: the tasks of all kept versions of apps, by their names. */
  readonly definitions: Map<string, Definition>;
  /** Derived: `callerKey` → the job in the state that has this caller's id. */
  readonly callerIds: JobIndex;
  /** Derived: the id of a job → the unfinished jobs that come after it (see deletion/readers.ts). */
  readonly readers: Map<string, Set<Job>>;
  readonly parking: ParkingIndex<Job>;
  /** Derived: the gangs that are ready, and the one that reserves. */
  readonly gangs: Gangs;
  /** Derived: the jobs, workers, tokens, names and schedules that must be rehashed for the digest. */
  readonly touched: Touched;
}

export interface Footprint {
  /** The bytes of unpacked jobs, tenants and concurrency keys that `State.bytes` does not count, and those of idempotency keys. */
  extra: number;
  keys: number;
  /** The part of `keys` that is not for users' own keys. */
  clients: number;
  /** The part of `clients` that is for events, cancels and deletions. */
  pins: number;
  /** The bytes of the state that are in buffers, and so do not count against V8's heap limit. */
  offHeap: number;
}

export interface Leader {
  readonly id: string;
  readonly incarnation: string;
  readonly addresses: readonly string[];
  readonly term: number;
  readonly electedAt: number;
  readonly electedWall: number;
  readonly process: ProcessId | null;
}

export interface Election {
  readonly term: number;
  /** The index of the batch that holds the election. */
  readonly index: number;
  /** The incarnation of the elected master. */
  readonly incarnation: string;
  /** The wall-clock times of the election, and of the last batch of a term that is over. Since 0.10.0. */
  readonly wall?: number;
  lastWall?: number;
  /** It took place in the cluster from whose backup this one was restored. */
  readonly isInherited?: true;
  /** It replaced lost batches (X30). `leader` is the incarnation that the first witness had followed, or "". */
  loss?: { readonly witness: string; readonly leader: string; readonly isAcknowledged: boolean };
}

export interface MasterRecord {
  readonly id: string;
  readonly incarnation: string;
  readonly addresses: readonly string[];
  readonly levels: FeatureLevels;
  readonly process: ProcessId | null;
}

export interface Token extends Omit<TokenMade, "kind" | "v" | "forgets"> {
  readonly invitation: (InvitationTerms & { readonly used: number }) | null;
  readonly madeWall: number;
  /** Null also for a token that has only expired or is used up. Ask `tokenStatus` whether it is valid. */
  readonly ended: TokenEnd | null;
}

export interface TokenEnd extends Pick<TokenEnded, "by" | "why"> {
  readonly wall: number;
}

export interface Totals {
  submitted: number;
  attempts: number;
  attemptsLost: number;
  succeeded: number;
  failed: number;
  cancelled: number;
}

/** A spec without the two fields that differ between most jobs. */
export type JobSettings = Omit<JobSpec, "labels" | "delayMs">;

export type JobKeys = Pick<Job, "classKey" | "shareKey" | "parentKey">;

/** What many jobs have in common (see jobs/kinds.ts). */
export interface Kind {
  /** 0 if the journal has the whole spec of each of its jobs. */
  readonly number: number;
  /** The JSON of `spec`. */
  readonly key: string;
  readonly spec: JobSettings;
  readonly keys: JobKeys;
  /** Derived: the keys of its jobs that are children, by their position in a flow. */
  readonly childKeys: JobKeys[];
  readonly amounts: readonly Amount[];
  /** Derived: the shape of its plain class. A class lasts only while it has ready tasks, so each lone job creates one. */
  readonly shape: string;
  /** The payloads of a job that uses only its bundle. */
  readonly payloads: ReadonlyMap<PayloadHash, number>;
  /** Derived: its jobs in the state. */
  jobs: number;
  /** Derived: its unfinished jobs by phase, with the children apart (see jobs/phases.ts). */
  readonly phases: number[];
  /** Derived: the tallies of its queue and, if its jobs are named, of its task. */
  readonly tallies: readonly Tally[];
  /** The same object as `Kinds.watched`, shared by all kinds. */
  readonly watched: WatchedJobs;
  /** Derived: the total run time of its latest `runCount` attempts. It is only a hint for placement. */
  runMicros: number;
  runCount: number;
  /** Derived: a task of this kind has slept, so its run time says nothing about its slot. */
  sleeps: boolean;
}

/** The unfinished jobs and tasks of several kinds, by phase (see jobs/phases.ts). */
export interface Tally {
  kinds: number;
  readonly jobs: number[];
  readonly tasks: number[];
}

export interface Kinds {
  readonly byNumber: Map<number, Kind>;
  next: number;
  /** The numbered kinds that have no job, in the order they lost their last one. */
  readonly unused: Set<Kind>;
  /** Derived: the kinds with a number, and those without one, by their keys. */
  readonly byKey: Map<string, Kind>;
  readonly unnumbered: Map<string, Kind>;
  /** Derived: task name → the spec for which the leader last found a numbered kind, and that kind's number. */
  readonly lately: Map<string, { readonly spec: JobSettings; readonly number: number }>;
  /** Derived: the tallies by queue, and those of named jobs by task name. */
  readonly byQueue: Map<string, Tally>;
  readonly byTask: Map<string, Tally>;
  readonly watched: WatchedJobs;
}

/** Reports to a master which jobs of the watched tenants have changed phase. No decision or digest reads it. */
export interface WatchedJobs {
  readonly tenants: Set<string>;
  /** The master empties it after each batch. */
  changed: Set<JobNumber>;
}

/** Its read-only collections may be shared with other jobs. Change them through lean.ts. */
export interface Job {
  readonly number: JobNumber;
  readonly id: string;
  readonly kind: Kind;
  /** The kind's own object, unless the job has rare fields. `wholeSpec` adds the next two fields. */
  readonly spec: JobSettings;
  /** JSON. Read it with `labelsOf`. */
  readonly labels: string;
  /** The time from its creation until the start time that was set most recently. */
  delayMs: number;
  /** Empty unless the job was enqueued. */
  readonly callerId: string;
  /** The id of the job that retries this named one, and has taken over its caller's id. */
  retriedBy?: string;
  /** The id of the job that was enqueued with `reuseId`, and has taken over this one's caller's id. */
  idReusedBy?: string;
  /** It was cancelled after it had failed (I19). */
  lateCancel?: LateCancel;
  /** The leader closed it because its client had gone silent, so it may lack inputs (K1). */
  closedBySilence?: true;
  /** The id of the first successor that started while this job was outstanding (F12). */
  overtakenBy?: string;
  /** For an unfinished undo: the cluster time of its first failure since it last made progress (Q20). */
  failingSince?: number;
  /** It holds its ordered key, and is not settled yet (F13). */
  holdsKey?: true | undefined;
  readonly classKey: string;
  /** Derived: equal for jobs whose attempts can share a slot. It is empty without `perSlot`. */
  readonly shareKey: string;
  /** Derived: equal for jobs that are alike as parents (see flows/crowds.ts). */
  readonly parentKey: string;
  /** Derived: while its ready tasks are in a class of their own, that class's key (see classes.ts). */
  apartKey: string | null;
  /** Its position in the round-robin of tenants, or 0 (see tenants.ts). */
  ticket: number;
  /** Amounts as sorted pairs, ready for arithmetic. */
  readonly amounts: readonly Amount[];
  readonly createdTime: number;
  readonly createdWall: number;
  startedWall: number;
  endedTime: number;
  endedWall: number;
  open: boolean;
  ended: "" | EndState;
  /** Once this is set, no more tasks are assigned, and a sweep ends the unfinished ones from `next` on. */
  stopping: null | (Stopped & { next: number });
  /** Jobs that must end before any task starts: those in mode `all`, and its predecessors. */
  waitsFor: ReadonlySet<JobNumber>;
  /** Derived: it has `waitsFor` or an ordered key, and neither blocks it anymore. */
  hasUpstreamEnded?: true | undefined;
  /** Jobs whose task with the same number must succeed before a task starts (mode `each`). */
  pairedWith: readonly JobNumber[];
  /** Unfinished jobs that wait for this one. */
  dependents: ReadonlySet<JobNumber>;
  /** Derived: the dependents that wait in mode `each`. */
  paired: ReadonlySet<JobNumber>;
  /** The cluster time at which its delay ends. */
  wakeTime: number;
  /** Its delay does not end by the wall clock (see wall-waits.ts). */
  ignoresWall?: true;
  /** Task → the wall-clock time at which its long backoff ends. Absent without any. */
  backoffWalls?: Map<number, number>;
  tasks: Columns;
  parts: readonly Part[];
  /** Reference counts of the stored payloads that this job uses: its bundle, inputs, and results. */
  payloads: ReadonlyMap<PayloadHash, number>;
  /** Null unless the job reads or returns blobs. */
  data: JobData | null;
  flow: JobFlow | null;
  /** Absent unless the job is a gang. */
  gang?: Gang;
  saves?: JobSaves;
  /** By hash and name: the JSON of the fields of stored inputs that its limits read (see call-limits/charges.ts). */
  storedFields?: Record<string, string | null>;
  /** Set while one of its unfinished tasks has steps or events, or an ended one has an undo that has not succeeded. */
  steps?: JobSteps | undefined;
  /** The rank of the newest version of its app that has run it with steps, or run its parent (see apps/pins.ts). */
  versionRank?: number;
  /** One of its tasks, or the task that it undoes, has begun a step with `once` (see steps/once.ts). */
  hasOnce?: true;
  /** It is being deleted, so its tasks get no undo. */
  waivesUndos?: true;
  /** Absent until an attempt has died with its shared slot or with that slot's worker. */
  suspects?: Map<number, Suspect>;
  /** Set while one of its unfinished tasks has failed on a worker. */
  retries?: JobRetries | undefined;
  /** Set while one of its tasks is parked or on trial. */
  parking?: Parking | undefined;
  /** By task. Absent until an attempt has requested a later retry with `ctx.retryAfter`. */
  laterRetries?: Map<number, LaterRetries>;
  /** The tasks that wait for more memory. With `halts`, no other task starts either (see memory/raise.ts). */
  outgrown?: { readonly tasks: Set<number>; halts: boolean };
  /** It replaces the memory of the spec, also in `amounts` and the keys. */
  raisedMemory?: number;
  /** The successes that came from the cache, those that could not go into it, and those that a resume copied. */
  cached?: readonly [reused: number, unstored: number, copied?: number];
  attempts: number;
  attemptsLost: number;
  /** The total run time of the `runCount` attempts that have ended. */
  runMicros: number;
  runCount: number;
  /** Task → the workers that died while running it, one number per death. Almost always empty. */
  deaths: ReadonlyMap<number, WorkerNumber[]>;
  /** The incremental digest of the columns. */
  sumA: number;
  sumB: number;
  /** Derived: the incremental digest of parts, payloads, and dependents (see sums.ts). */
  otherA: number;
  otherB: number;
  /** Derived: what the job last added to the state's sums. */
  hashA: number;
  hashB: number;
}

/**
 * A waiting job that is stored as a row of bytes (see packing/packable.ts). Every read of a field decodes it. Prefer
 * `kind.spec` to `spec`, which may have to parse the rare fields, and `phase` to `tasks` and `steps`, which may have to
 * build a copy of the job.
 */
export interface PackedJob extends Readonly<Pick<Job, PackedField>> {
  readonly phase: JobPhase;
  readonly isChild: boolean;
  /** Whether it has a `versionRank`. */
  readonly isPinned: boolean;
  readonly hasUnique: boolean;
  readonly ignoresWall: Job["ignoresWall"];
  readonly backoffWalls: Job["backoffWalls"];
  /** The end of its delay or its backoff, or the deadlines of its waits. */
  readonly deadlines: readonly Deadline[];
  /** Continues a hash of `JobIndex` with one of its ids, without building the string. Undefined if it has no such id. */
  hashOf(name: "id" | "callerId", seed: number): number | undefined;
  /** Whether the text occurs in its ids, or in the JSON of its labels or rare fields. */
  mentions(text: string): boolean;
  toJob(): Job;
  /** Like `toJob`, for reading. It holds no long input, so a request can look at thousands of jobs. */
  toCopy(): Job;
}

// oxfmt-ignore
type PackedField =
  | "number" | "id" | "callerId" | "kind" | "spec" | "labels" | "payloads" | "tasks" | "steps" | "flow"
  | "createdTime" | "createdWall" | "delayMs" | "wakeTime" | "ended" | "endedWall" | "runMicros" | "runCount"
  | "hashA" | "hashB" | "retriedBy" | "idReusedBy" | "startedWall" | "ticket" | "classKey" | "parentKey" | "apartKey"
  | "waivesUndos";

/** `wall` is undefined if only cluster time applies. */
export interface Deadline {
  readonly time: number;
  readonly wall: number | undefined;
}

/** A job as `jobs.scan` yields it. */
export type ScannedJob = Job | PackedJob;

export interface JobData {
  /** Some input lines name blobs. */
  namesBlobs: boolean;
  /** The blob that a task returned last, or "". Placement assumes that the other results are as large. */
  lastBlob: PayloadHash;
  /** Task → its latest attempt that lacked a payload. Almost always empty. */
  readonly lacks: Map<number, MissingInput>;
}

/** What has happened to the shared attempts of one task (see jobs/suspects.ts and hosted/suspects.ts). */
export interface Suspect {
  readonly deaths: number;
  readonly wasLost: boolean;
  /** Absent until a hosted worker was lost while it ran the task. */
  readonly hostLosses?: number;
  /** The losses, at most two, that it shared with a suspect before it became one. */
  readonly shared?: readonly SharedLoss[];
}

/** A suspect, and the number of losses that counted against it until then. */
export type SharedLoss = readonly [job: number, task: number, lossesBefore: number];

/** How often a task has been retried uncharged because of `ctx.retryAfter`, and the last attempt that requested it. */
export interface LaterRetries {
  readonly count: number;
  readonly attempt: number;
}

export interface KeyPause {
  /** In cluster time. */
  readonly until: number;
  /** The id of the job whose `ctx.retryAfter` caused the pause. */
  readonly by: string;
}

export interface MissingInput {
  readonly hash: PayloadHash;
  readonly attempt: number;
  readonly worker: WorkerNumber;
  /** How many attempts have lacked this payload. */
  readonly times: number;
}

export type Amount = readonly [name: string, thousandths: number];

/** Input lines as submitted. The bytes are dropped when all of the part's tasks have ended. */
export interface Part {
  readonly first: number;
  readonly count: number;
  readonly createdTime: number;
  readonly sum: number;
  /** A short single line is a string with one character for each byte. Read it with `inputsOf`. */
  bytes: Uint8Array | string | null;
  offsets: Uint32Array | null;
  /** Tasks that have not ended, or whose undo is due. */
  left: number;
}

export interface Columns {
  count: number;
  /** taskState, one byte each. */
  state: Uint8Array;
  /** The columns that describe attempts. Null until first needed. */
  run: RunColumns | null;
  /** No task below this is ready. */
  readyFrom: number;
  readonly counts: Int32Array; // by taskState 0…6
  /** The number of ended tasks whose attempt still holds its amounts. */
  terminating: number;
  /** Other jobs have the same object, so a write needs `ownColumns` first. */
  readonly shared: boolean;
}

export interface RunColumns {
  /** The latest attempt's number; 0 means none yet. */
  attempt: Uint32Array;
  worker: Uint32Array;
  /** The journal index of the latest assignment. */
  fence: Float64Array;
  /** The time of the assignment, the end of the backoff, or becoming ready, in ms after the job's creation. */
  since: Float64Array;
  /** Charged failures. */
  failures: Uint16Array;
  /** End reason of a task that has ended. */
  reason: Uint8Array;
}

/** The numbers of jobs in order, in blocks that are never empty. Use it through wait-queue.ts. */
export interface WaitQueue {
  readonly jobs: State["jobs"];
  blocks: JobNumber[][];
  /** The ticket of each job in `blocks`, or null while all are 0. */
  tickets: number[][] | null;
  size: number;
}

/** The jobs that have ready tasks and share the same needs, queue, and priority, oldest first. */
export interface TaskClass extends WaitQueue {
  readonly key: string;
  readonly queue: string;
  readonly priority: number;
  /** 0 unless its jobs are children. */
  readonly depth: number;
  /** An ancestor of its tasks holds resources while it waits, so no reservation may block them (F8). */
  readonly belowKeeper: boolean;
  /** The needs as text. It is equal for classes that differ only in queue and priority. */
  readonly shape: string;
  /** If its jobs are split off because they may not use all workers, their `parentKey` (see classes.ts). */
  readonly splitFrom: string | null;
  /** The jobs that their concurrency keys allow to run, in the order of their turns (see open-jobs.ts). */
  readonly open: WaitQueue;
  ready: number;
  /** The time since which the class has had ready tasks but no assignment, or -1 if none are ready. */
  headSince: number;
  /** The reserved worker, or 0. Only `reserve` sets it. */
  reserved: WorkerNumber;
}

/** The jobs of a class that share a concurrency key. */
export interface KeyWaitQueue extends WaitQueue {
  readonly name: "plain" | "held" | "lost";
  readonly own: TaskClass;
  /** Its jobs that are not set aside for a limit. Absent until one is. */
  admitted?: WaitQueue;
  /** The job that represents this wait queue in the class's `open` list, or 0, and its ticket. */
  shown: JobNumber;
  shownTicket: number;
}

/** The jobs whose ready tasks may be batched together (see batching/wait-queues.ts). */
export interface BatchWaitQueue extends WaitQueue {
  readonly key: string;
  /** The number of those tasks. */
  ready: number;
  /** The cluster time at which a batch starts although it is not full, and whether that time has come. */
  dueAt: number;
  hasWaited: boolean;
  /** The job that represents this wait queue among the open jobs of a class, or 0. */
  shown: JobNumber;
  shownIn: TaskClass | undefined;
  /** What its next batch takes from limits, once placement has considered that under these `uses`. */
  cost: { readonly uses: object | undefined; readonly charges: readonly Charge[] } | undefined;
}

/** The unsettled jobs with one ordered key, oldest first. */
export interface OrderedKey extends WaitQueue {
  /** The job that has `holdsKey`, or 0. */
  holder: JobNumber;
}

export interface Queue {
  readonly name: string;
  readonly namespace: string;
  readonly by: string;
  settings: QueueSettings;
  /** Null unless the settings have a rate. */
  pace: Pace | null;
  /** Priority → its tenants. Null unless ready jobs have tickets. */
  tickets: Map<number, Tickets> | null;
  paused: boolean;
  pausedReason: string;
  /** Derived: the pause that a job without a key has asked for (see rates/key-pauses.ts). */
  retryPause: KeyPause | null;
  /** Amounts assigned now, in thousandths. An attempt in a shared slot counts with its part. */
  readonly used: Map<string, number>;
  assigned: number;
  /** Derived: attempts of ended tasks that still hold their amounts. They count toward `runningMax`. */
  terminating: number;
  /** Derived: assigned tasks that sleep. They do not count toward `runningMax`. */
  asleep: number;
  /** Derived: attempts that are overdue on hosted workers. They do not count toward `runningMax` either. */
  overdue: number;
  /** Derived: the attempts in input batches, less one for each batch, which counts once toward `runningMax`. */
  batched: number;
  /** Derived: waiting tasks that are suspended, and so do not count toward `queuedMax`. Most of them are dormant. */
  suspended: number;
  dormant: number;
  /** Derived: waiting tasks that are parked. They do not count toward `queuedMax` either. */
  parked: number;
  waiting: number;
  jobs: number;
}

/** The tenants that have ready jobs in one queue and priority. Jobs without a tenant have the name "". */
export interface Tickets {
  /** The highest ticket that the starts so far have reached. */
  serving: number;
  readonly tenants: Map<string, Tenant>;
}

export interface Tenant {
  /** The ticket of its last ready task. */
  last: number;
  jobs: number;
}

/** The reason that a job was stopped early. */
export interface Stopped {
  /** Code of an end reason. */
  readonly reason: number;
  /** The reason that the user gave, if any. */
  readonly said?: string;
  /** The job was still open, so it may lack inputs (K1). */
  readonly incomplete?: true;
}

export interface KeyUse {
  limit: number;
  active: number;
  jobs: number;
  /** The key's holder has started, so all active attempts of the key run under that holder (F14). */
  isExclusive?: true;
  /** From feature level 12 on. They determine `limit` (see rates/key-limits.ts). */
  claims?: KeyClaim[];
}

export interface Worker {
  readonly number: WorkerNumber;
  info: WorkerInfo;
  state: "active" | "suspect" | "draining" | "drained" | "lost" | "gone";
  /** The term in which the worker last registered. If it is old, the current leader has not heard from it. */
  term: number;
  registeredTime: number;
  changedWall: number;
  /** The time at which the worker became lost or gone, or 0 if it is neither. */
  lostTime: number;
  lostReason: string;
  drainDeadline: number;
  drainExit: boolean;
  /** Empty if no reason was given. */
  drainReason: string;
  /** The worker was cordoned when it left, so it will be cordoned again when it returns. */
  cordoned: boolean;
  /** Replaces the state `suspect` during a drain or a cordon. Read it with `isSilent`. */
  isSilentInDrain?: true;
  /** It has blobs, or had some that are not replaced yet. Ask `mayHoldData`. */
  holdsData?: true;
  /** The oldest comes first. Absent until a build of this incarnation has failed. */
  failedBuilds?: readonly FailedBuild[];
  /** The highest recorded report number of this incarnation. */
  reports: number;
  /** The times of recent changes of incarnation. */
  changes: number[];
  readonly total: Map<string, number>;
  readonly used: Map<string, number>;
  /** Job → the number of its attempts that hold amounts here, including those of ended tasks. */
  readonly active: Map<JobNumber, number>;
  /** By the active job that has borrowed a permit, while there is one. Read it with `loanOf`. */
  loans?: Map<JobNumber, Loan> | undefined;
  /** By active job: its tasks whose attempts are overdue here, while there is one (see hosted/overdue.ts). */
  overdue?: Map<JobNumber, readonly number[]> | undefined;
  /** Attempts sent ahead, in the order sent. */
  ahead: { job: JobNumber; count: number }[];
  aheadCount: number;
  activeCount: number;
  /** Derived: the jobs in `active` that share no slots. Thousands of others may wait or sleep beside them. */
  readonly alone: Set<JobNumber>;
  /** Derived: queue → its attempts among those ahead. A hosted worker counts them by their permits instead. */
  readonly aheadIn: Map<string, number>;
  /** Derived: the most slots that may have awake attempts here (S8), and how many have. */
  slotsMax: number;
  slotsUsed: number;
  /** Derived: share key → the awake attempts that have it, by `perSlot`, and the slots that they take. */
  readonly sharing: Map<string, SharedSlots & { readonly amounts: readonly Amount[] }>;
  /** Derived: null unless the worker is hosted. It then uses no amounts and no slots. */
  hosted: HostedUse | null;
  /** Derived, and only a hint for placement (see placement/small-jobs.ts). */
  readonly ends: RecentEnds;
  /**
   * Another hint for placement: since the worker's latest order, the peak number of that job's tasks on other workers.
   */
  assignedElsewhere: number;
  /** Derived: the ranges that may still be assigned here, `ranged` tasks in total (see on-worker.ts). */
  ranges: TaskRange[];
  ranged: number;
}

/** The permits of a hosted worker (see hosted/permits.ts). */
export interface HostedUse {
  readonly limits: Hosted;
  /** A cache by task name: the permits of its latest job, and that job's queue. They are read about ten times per job. */
  readonly permitsByTask: Map<string, { readonly queue: string; readonly permits: Permits }>;
  /** The attempts that are awake, by the key of their permits. */
  readonly taken: Map<string, number>;
  /** A superset of the active jobs that have a suspect on this worker. */
  readonly suspected: Set<Job>;
}

export interface RecentEnds {
  period: number;
  /** The attempts that ended in that period, and in the one before it. */
  count: number;
  before: number;
  /** Attempts have waited there for too long, and none has ended since. The leader's placement sets this. */
  stalled: boolean;
}

/** The derived fields of a worker that has no attempts. */
export function idleWorker() {
  return {
    alone: new Set<JobNumber>(),
    aheadIn: new Map<string, number>(),
    slotsUsed: 0,
    sharing: new Map<string, never>(),
    hosted: null,
    ends: { period: 0, count: 0, before: 0, stalled: false },
    assignedElsewhere: 0,
    ranges: [],
    ranged: 0,
  };
}

/** Consecutive tasks of one job. */
export interface TaskRange {
  readonly job: JobNumber;
  readonly first: number;
  count: number;
}

/** The idempotency keys of one SDK client's latest requests. */
export interface ClientKeys {
  highest: number;
  seenTime: number;
  /** n → job number and fingerprint, for the last `clientWindow` numbers. */
  readonly recent: Map<number, KeyAnswer>;
}

export interface KeyAnswer {
  readonly job: JobNumber;
  readonly fingerprint: string;
  readonly skipped?: true;
}

export interface UserKey extends KeyAnswer {
  readonly expires: number;
}

export interface PayloadUse {
  uses: number;
  /** The time since which the payload has been unused, or -1 while it is in use. */
  freeSince: number;
  /** Bundles are small and needed for retries, so they are kept as long as the archive keeps jobs. */
  readonly bundle: boolean;
  /** The copies that workers must keep of a blob: 1 for scratch data. Absent if the masters keep the payload. */
  copies?: 1 | 2;
}

export interface KeptValue {
  readonly name: string;
  readonly namespace: string;
  /** The owner, who kept the value. */
  readonly by: string;
  /** JSON, or a reference line for a stored value. */
  readonly value: string;
  readonly payloads: readonly PayloadHash[];
  readonly keptWall: number;
  /** 0 means that it stays until it is removed. */
  readonly untilWall: number;
}

export interface KeptPayloads {
  /** The job's id, if it read or returned blobs. */
  readonly id?: string;
  readonly endedWall: number;
  readonly uses: readonly (readonly [hash: PayloadHash, uses: number])[];
}

export interface Touched {
  readonly jobs: Set<JobNumber>;
  readonly workers: Set<WorkerNumber>;
  readonly tokens: Set<string>;
  readonly names: Set<string>;
  readonly schedules: Set<string>;
}

export function createState(journalId: string, spill: Spill = new MemorySpill()): State {
  return {
    journalId,
    index: 0,
    term: 0,
    time: 0,
    wall: 0,
    wallDoubtedUntil: 0,
    featureLevel: 1,
    leader: null,
    elections: [],
    masters: new Map(),
    tokens: new Map(),
    endedSessions: { byId: new Map(), throughWall: 0 },
    pin: null,
    moved: null,
    storage: null,
    kinds: {
      byNumber: new Map(),
      next: 1,
      unused: new Set(),
      byKey: new Map(),
      unnumbered: new Map(),
      lately: new Map(),
      byQueue: new Map(),
      byTask: new Map(),
      watched: { tenants: new Set(), changed: new Set() },
    },
    ...createJobs(journalId),
    packing: createPacking(spill),
    nextJob: 1,
    finished: new Set(),
    finishedTasks: 0,
    deleting: new Set(),
    erasures: new Map(),
    workers: new Map(),
    workerNumbers: new Map(),
    nextWorker: 1,
    queues: new Map(),
    classes: new Map(),
    concurrency: new Map(),
    keyPaces: new Map(),
    regroupings: new Map(),
    keyPauses: new Map(),
    ledger: createLedger(),
    streaks: new Map(),
    batching: createBatching(),
    clients: new Map(),
    userKeys: new Map(),
    payloads: new Map(),
    store: createStoreList(),
    kept: new Map(),
    names: new Map(),
    apps: new Map(),
    removedUndos: new Map(),
    oldOnceTasks: new Map(),
    services: new Map(),
    schedules: new Map(),
    hooks: new Map(),
    topics: new Map(),
    alerts: new Map(),
    losses: { known: [], withheld: new Map(), needsReview: false },
    brakeUntil: 0,
    snapshotIndex: 0,
    trimIndex: 0,
    totals: { submitted: 0, attempts: 0, attemptsLost: 0, succeeded: 0, failed: 0, cancelled: 0 },
    bytes: 0,
    ...createDerived(),
  };
}

function createJobs(journalId: string) {
  const jobs = new JobTable<Job, PackedJob>();
  const jobNumbers = new JobIndex(journalId, (number) => jobs.peek(number)?.id);
  const callerIds = new JobIndex(journalId, (number) => {
    const job = jobs.peek(number);
    return job && callerKey(job.kind.spec.task, job.callerId);
  });
  const unique = new JobIndex(journalId, (number) => jobs.peek(number)?.spec.unique);
  return { jobs, jobNumbers, callerIds, unique };
}

function createDerived() {
  return {
    sums: { jobsA: 0, jobsB: 0, keysA: 0, keysB: 0 },
    footprint: { extra: 0, keys: 0, clients: 0, pins: 0, offHeap: 0 },
    schedulesVersion: {},
    timers: createTimers(),
    overdue: [] as StepTimer[],
    overdueDelays: new Map(),
    wallTimers: createTimers(),
    nameTimers: createTimers(),
    copiesWanted: 0,
    userKeysByJob: new Map(),
    wakeChecks: new Map(),
    underway: new Set(),
    outgrown: new Set(),
    sweeping: new Set(),
    retirable: new Set(),
    classesOf: new Map(),
    keyWaitQueues: new Map(),
    waiters: createWaiters<WaitQueue>(),
    reserved: new Map(),
    passedOver: new Set(),
    isolation: { suspects: new Map(), closed: new Set() },
    awaitedBacklogs: new Map(),
    away: new Set(),
    asleep: new Map(),
    orphans: new Set(),
    rested: new Set(),
    undosReady: new Map(),
    failedUndos: new Set(),
    failingUndos: new Map(),
    outstanding: new Map(),
    predecessors: new Map(),
    orderedKeys: new Map(),
    definitions: new Map(),
    readers: new Map(),
    parking: { byName: new Map(), due: new Set(), areAllDue: false },
    gangs: createGangs(),
    touched: {
      jobs: new Set(),
      workers: new Set(),
      tokens: new Set(),
      names: new Set(),
      schedules: new Set(),
    },
  } satisfies Partial<State>;
}

/** An environment that a worker could not build. */
export interface FailedBuild {
  readonly hash: string;
  readonly until: number;
  readonly count: number;
  readonly why: string;
  readonly isPaused: boolean;
}
