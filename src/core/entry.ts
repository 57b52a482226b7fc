// Entries are the decisions stored in the journal (J1). `apply` never refuses or reconsiders one, so a new
// version of Skein cannot disagree with its own history. Every kind has a version `v`.

import type { JobNumber, PayloadHash, WorkerNumber } from "../protocol/ids.ts";
import type { KeptAttempt, JobSpec } from "../protocol/model.ts";
import type {
  FeatureLevels,
  QueueSettings,
  TokenRole,
  StorageIdentity,
} from "../protocol/model/cluster.ts";
import type { BatchingEntry } from "./batching/input-batch.ts";
import type { ReplicaEndpoint } from "../protocol/model/services.ts";
import type { LossCause, WorkerInfo } from "../protocol/model/workers.ts";
import type { ReplicaRecord, ServiceChange, ServiceRecord } from "./services/service.ts";
import type { ScheduleChanged, ScheduleFired } from "./schedules/schedule.ts";
import type {
  AttemptOverdue,
  FlowEntry,
  JobBlocked,
  JobFollows,
  PlaceLent,
} from "./flows/entries.ts";
import type { GangEntry } from "./gangs/gang.ts";
import type { RareFields } from "./jobs/rare-fields.ts";
import type { RequestKey } from "./jobs/request-key.ts";
import type { StepSaved } from "./saves/entry.ts";
import type { AlertSet } from "./alerts/alert.ts";
import type { AppSet, PinsRegrouped } from "./apps/app.ts";
import type {
  CancelledLate,
  IdReused,
  JobChanged,
  JobReplaced,
  JobRetried,
} from "./ids/entries.ts";
import type { HookChanged, HookFired } from "./hooks/hook.ts";
import type { TopicChanged } from "./topics/topic.ts";
import type { StepsAdded, SuspensionsSet, UndosWaived } from "./steps/steps.ts";
import type { StoreEntry } from "./store/list.ts";
import type { AttemptFacts } from "../protocol/outcome-block.ts";
import type { AppScope } from "../protocol/access/app-scope.ts";
import type { WorkerProbed } from "./retries/records.ts";
import type { LossNarrowed } from "./lost-commits/commit-loss.ts";
import type { ErasureSet, ErasuresForgotten } from "./tenancy/erasure.ts";
import type { SessionEnded } from "./tokens/session-table.ts";
import type { ParkingEntry } from "./parking/parking.ts";
import type { LimitEntry } from "./call-limits/ledger.ts";

export type { RequestKey };

// ── leading ──────────────────────────────────────────────────────────────────────────────

export interface Elected {
  readonly kind: "elected";
  readonly v: 1;
  readonly term: number;
  readonly id: string;
  readonly incarnation: string;
  readonly addresses: readonly string[];
  readonly digest: string;
  readonly process?: ProcessId;
  /** The feature levels that the master can read and write. */
  readonly levels?: FeatureLevels;
}
/** Uniquely identifies an OS process. A pid can be reused, but not with the same start time. */
export interface ProcessId {
  readonly pid: number;
  /** The start time as the kernel reports it, in the kernel's units. */
  readonly started: string;
  /** Identifies the machine and its current boot, so that the pid is not looked up on another one. */
  readonly machine: string;
}
/** Renews the leader's lease and changes nothing else. */
export interface Renewed {
  readonly kind: "renewed";
  readonly v: 1;
}
export interface Resigned {
  readonly kind: "resigned";
  readonly v: 1;
  readonly to: string | null;
  readonly digest: string;
}
export interface MasterJoined {
  readonly kind: "masterJoined";
  readonly v: 1;
  readonly id: string;
  readonly incarnation: string;
  readonly addresses: readonly string[];
  readonly process?: ProcessId;
  readonly levels?: FeatureLevels;
}
/** A master has been away so long that nothing waits for it anymore. */
export interface MasterLeft {
  readonly kind: "masterLeft";
  readonly v: 1;
  readonly id: string;
}
export interface FeatureLevel {
  readonly kind: "featureLevel";
  readonly v: 1;
  readonly level: number;
}
/** The digest of the state before this batch. */
export interface DigestTaken {
  readonly kind: "digest";
  readonly v: 1;
  readonly digest: string;
}

// ── jobs ─────────────────────────────────────────────────────────────────────────────────

/** Stores what many jobs have in common (feature level 7). */
export interface KindAdded {
  readonly kind: "kindAdded";
  /** It follows from the fields that the spec has: see `specVersion`. */
  readonly v: number;
  readonly number: number;
  readonly spec: Omit<JobSpec, "labels" | "delayMs">;
}
/** An open job of a stored kind, with its own fields. */
export interface JobAdded extends Pick<
  JobCreated,
  "job" | "id" | "waitsFor" | "pairedWith" | "key"
> {
  readonly kind: "jobAdded";
  readonly v: 1;
  /** The number of its kind. */
  readonly of: number;
  /** JSON. */
  readonly labels: string;
  readonly delayMs: number;
  readonly rare: RareFields | null;
  /** Empty or absent unless the job was enqueued. */
  readonly callerId?: string;
}
/** A job with its whole spec: a version of a service, or any job below feature level 7. */
export interface JobCreated {
  readonly kind: "jobCreated";
  /** It follows from the fields that the spec has: see `specVersion`. */
  readonly v: number;
  readonly job: JobNumber;
  readonly id: string;
  readonly spec: JobSpec;
  readonly open: boolean;
  /** The job numbers for `spec.after`. Dependencies in mode `all` that already succeeded are omitted. */
  readonly waitsFor: readonly JobNumber[];
  readonly pairedWith: readonly JobNumber[];
  readonly key: RequestKey | null;
}
export interface PartAdded {
  readonly kind: "partAdded";
  readonly v: 1 | 2;
  readonly job: JobNumber;
  readonly part: number;
  readonly count: number;
  /** The input lines, verbatim. */
  readonly bytes: Uint8Array;
  /** The CRC-32 of the bytes, used to recognize a repeated part. */
  readonly sum: number;
  readonly payloads: readonly PayloadHash[];
  /** Version 2: those of the payloads that workers keep. */
  readonly blobs?: readonly PayloadHash[];
}
export interface JobClosed {
  readonly kind: "jobClosed";
  /** Version 2 closes a job whose client has gone silent. */
  readonly v: 1 | 2;
  readonly job: JobNumber;
}
/** No more tasks of this job will be assigned. `swept` entries then end its unfinished tasks. */
export interface JobStopping {
  readonly kind: "jobStopping";
  readonly v: 1;
  readonly job: JobNumber;
  readonly reason: number;
  /** The reason that the user gave, if any. */
  readonly said?: string;
}
/** Ends the unfinished tasks in a range of at most one slice. */
export interface Swept {
  readonly kind: "swept";
  /**
   * Version 2: an operator has marked the task. `reason` may be a success, and `error` is then its result.
   * Version 3: the marked task has run in lost batches, so if this ends its job, no hooks fire.
   */
  readonly v: 1 | 2 | 3;
  readonly job: JobNumber;
  readonly first: number;
  readonly count: number;
  readonly reason: number;
  /** The tasks' error as JSON (TaskError). Absent if `reason` is enough. */
  readonly error?: Uint8Array;
}
/** Waiting or backed-off tasks become ready. */
export interface Woken {
  readonly kind: "woken";
  readonly v: 1;
  readonly job: JobNumber;
  readonly first: number;
  readonly count: number;
}
/** The job's delay is over by the wall clock, although not by cluster time (feature level 7). */
export interface DelayEnded {
  readonly kind: "delayEnded";
  readonly v: 1;
  readonly job: JobNumber;
}
/** A finished job leaves the state and remains only in the archive. */
export interface Retired {
  readonly kind: "retired";
  readonly v: 1;
  readonly job: JobNumber;
}
/** The stored payloads of these retired jobs stay as if the jobs had ended now. */
export interface KeptLonger {
  readonly kind: "keptLonger";
  readonly v: 1;
  readonly jobs: readonly JobNumber[];
}
/** The archive no longer keeps these retired jobs, so their stored payloads are released. */
export interface Forgotten {
  readonly kind: "forgotten";
  readonly v: 1;
  readonly jobs: readonly JobNumber[];
}

/** These jobs are deleted: a retired one now, and any other when it retires (feature level 7). */
export interface JobsDeleted {
  readonly kind: "jobsDeleted";
  readonly v: 1;
  readonly jobs: readonly JobNumber[];
}

// ── attempts ─────────────────────────────────────────────────────────────────────────────

export interface Assigned {
  readonly kind: "assigned";
  readonly v: 1;
  readonly job: JobNumber;
  readonly first: number;
  readonly count: number;
  readonly attempt: number;
  readonly worker: WorkerNumber;
}
/** New, final task outcomes, encoded as in protocol/outcome-block.ts. */
export interface Outcomes {
  readonly kind: "outcomes";
  readonly v: 1 | 2 | 3;
  readonly job: JobNumber;
  readonly worker: WorkerNumber;
  readonly block: Uint8Array;
  /** Stored payloads referenced inside the values, such as a command's outputs. */
  readonly payloads?: readonly PayloadHash[];
  /** Version 2: those of the stored values and payloads that workers keep. */
  readonly blobs?: readonly PayloadHash[];
  /** Version 3. */
  readonly facts?: readonly AttemptFacts[];
}
/** An attempt failed, and the task will be retried. It is ready again at `until` (cluster time). */
export interface AttemptFailed {
  readonly kind: "attemptFailed";
  readonly v: 1 | 2 | 3;
  readonly job: JobNumber;
  readonly task: number;
  readonly attempt: number;
  readonly worker: WorkerNumber;
  readonly reason: number;
  readonly charged: boolean;
  readonly until: number;
  readonly micros: number;
  readonly logBytes: number;
  readonly error: Uint8Array;
  /** Version 2: the payload that the attempt lacked, or "" if the worker did not say which. */
  readonly lacked?: PayloadHash;
  /** Version 3. */
  readonly facts?: AttemptFacts;
}
/** No attempt with this concurrency key starts before the cluster time `until`. The job `by` was told to retry later. */
export interface KeyPaused {
  readonly kind: "keyPaused";
  readonly v: 1;
  readonly key: string;
  readonly until: number;
  readonly by: string;
}
export interface KeyResumed {
  readonly kind: "keyResumed";
  readonly v: 1;
  readonly key: string;
}
/** Attempts that outlived their tasks are over, and their amounts are free. */
export interface Released {
  readonly kind: "released";
  /** Version 2 also says that none of them had started. */
  readonly v: 1 | 2;
  readonly job: JobNumber;
  readonly worker: WorkerNumber;
  readonly tasks: readonly number[];
}
/** A command's attempt that does not become a success has left files, which its job keeps. */
export type FilesKept = KeptAttempt & {
  readonly kind: "filesKept";
  readonly v: 1;
  readonly job: JobNumber;
  /** The files that a kept result names. */
  readonly payloads?: readonly PayloadHash[];
  readonly blobs?: readonly PayloadHash[];
};
/** Attempts that never started are back in their class, uncharged. */
export interface Unassigned {
  readonly kind: "unassigned";
  readonly v: 1;
  readonly job: JobNumber;
  readonly worker: WorkerNumber;
  readonly first: number;
  readonly count: number;
}
/** Reports of a worker up to `n` are in this or an earlier batch. */
export interface Reported {
  readonly kind: "reported";
  readonly v: 1;
  readonly worker: WorkerNumber;
  readonly n: number;
}

// ── workers ──────────────────────────────────────────────────────────────────────────────

export interface WorkerRegistered {
  readonly kind: "workerRegistered";
  /** Version 2 is that of a hosted worker. It also changes how the worker's attempts and its loss are applied. */
  readonly v: 1 | 2;
  readonly worker: WorkerNumber;
  readonly info: WorkerInfo;
}
/** A change in a worker's availability, which placement needs to know. */
export interface WorkerChanged {
  readonly kind: "workerChanged";
  readonly v: 1;
  readonly worker: WorkerNumber;
  readonly state: "active" | "suspect" | "draining" | "drained";
  readonly deadline: number;
  readonly exit: boolean;
  /** The reason that the user gave for the drain, if any. */
  readonly reason?: string;
}
/** A worker is lost, and its tasks are ready again. `charged` lists those that could have been running. */
export interface WorkerLost {
  readonly kind: "workerLost";
  /** Version 2 has a `cause`. */
  readonly v: 1 | 2;
  readonly worker: WorkerNumber;
  readonly reason: string;
  readonly cause?: LossCause;
  readonly gone: boolean;
  readonly charged: readonly (readonly [job: JobNumber, task: number])[];
}
/** Whether a worker that is cordoned or draining is silent. An active one becomes suspect instead. */
export interface WorkerSilent {
  readonly kind: "workerSilent";
  readonly v: 1;
  readonly worker: WorkerNumber;
  readonly isSilent: boolean;
}
/** Whether a worker has blobs that may matter if it goes away (B14). */
export interface WorkerHolds {
  readonly kind: "workerHolds";
  readonly v: 1;
  readonly worker: WorkerNumber;
  readonly holds: boolean;
}
export interface WorkerForgotten {
  readonly kind: "workerForgotten";
  readonly v: 1;
  readonly worker: WorkerNumber;
}
/** No worker is lost by silence before `until` (cluster time). An `until` of 0 releases the partition guard. */
export interface PartitionGuardSet {
  readonly kind: "braked";
  readonly v: 1;
  readonly until: number;
  readonly silent: number;
}

/** The worker gets no task with this environment for a while (S13). */
export interface EnvironmentFailed {
  readonly kind: "environmentFailed";
  readonly v: 1;
  readonly worker: number;
  readonly hash: string;
  readonly until: number;
  /** The builds that have failed in a row. */
  readonly count: number;
  readonly why: string;
}

export interface EnvironmentResumed {
  readonly kind: "environmentResumed";
  readonly v: 1;
  readonly worker: number;
  readonly hash: string;
}
export interface Reserved {
  readonly kind: "reserved";
  readonly v: 1;
  readonly classKey: string;
  readonly worker: WorkerNumber;
}

// ── tokens, the key, the audit and the journal's location (feature level 2) ─────────────────

export interface TokenMade {
  readonly kind: "tokenMade";
  readonly v: 1 | 2 | 3;
  /** Version 2: any number of workers or gateways may use the token. */
  readonly shared?: true;
  /** Version 3: the limits of a token with the role `app`. No other role has them. */
  readonly scope?: AppScope;
  /** The SHA-256 of the token's secret, in hex. */
  readonly hash: string;
  readonly name: string;
  /** With `master` and no `invitation`, the record grants no access. It only serves to recognize a repeated join. */
  readonly role: TokenRole;
  readonly invitation: InvitationTerms | null;
  /** The wall-clock time at which it expires, or 0 for never. */
  readonly untilWall: number;
  /** The machine that joined, as it described itself. Empty if the token did not come from a join. */
  readonly on: string;
  /** Who made the token, or the invitation that it came from. */
  readonly by: string;
  /** The hash of that invitation, which loses one use. */
  readonly from: string | null;
  /** The hash of a token that ended long ago, and leaves the full table to make room. */
  readonly forgets: string | null;
}
export interface InvitationTerms {
  /** How many machines may join; 0 means any number. */
  readonly uses: number;
  /** Whoever joins gets the invitation's name, instead of choosing one. */
  readonly named: boolean;
}
export interface TokenEnded {
  readonly kind: "tokenEnded";
  readonly v: 1;
  readonly hashes: readonly string[];
  readonly by: string;
  /** Somebody asked for it, the worker got a new token, or the cluster got a new key. */
  readonly why: "asked" | "replaced" | "keyed";
}
/** The cluster has this key from now on. */
export interface Keyed {
  readonly kind: "keyed";
  readonly v: 1;
  readonly pin: string;
  readonly endsTokens: boolean;
}
/** Says who asked for a change in the same batch. It does not change the state. */
export interface Asked {
  readonly kind: "asked";
  readonly v: 1;
  readonly by: string;
  readonly what:
    | "cancelJob"
    | "deleteJob"
    | "eraseTenant"
    | "eraseWithoutUndos"
    | "cancelTask"
    | "markTask"
    | "abandonTask"
    | "closeJob"
    | "changeJob"
    | "releaseJob"
    | "answer" // a retry of held tasks
    | "setQueue"
    | "pauseQueue"
    | "resumeQueue"
    | "drain"
    | "cordon"
    | "uncordon"
    | "forgetWorker"
    | "declareTasks"
    | "removeApp"
    | "unsubscribe"
    | "resumeLimit"
    | "acknowledgeLoss"
    | "stepDown";
  /** The public name of the job, task, queue, tenant, worker, app or master, or the first batch of a commit loss. */
  readonly on: string;
}
/** The journal is in the storage with this identity. */
export interface StorageSeen {
  readonly kind: "storageSeen";
  readonly v: 1;
  readonly identity: StorageIdentity;
}
/** The journal continues in etcd or PostgreSQL. */
export interface Moved {
  readonly kind: "moved";
  readonly v: 1;
  /** The id of the etcd cluster, or the address of the database. A whole URL may contain a password. */
  readonly cluster: string;
  /** In PostgreSQL, this is the schema. */
  readonly prefix: string;
}

// ── names and freed results (feature level 3) ────────────────────────────────────────────

/** A value is kept under a name. A `value` of null removes the name. */
export interface NameSet {
  readonly kind: "nameSet";
  readonly v: 1;
  readonly name: string;
  readonly namespace: string;
  /** Empty if the name has expired. */
  readonly by: string;
  readonly value: string | null;
  readonly payloads: readonly PayloadHash[];
  readonly blobs: readonly PayloadHash[];
  /** The wall-clock time at which it expires, or 0 for never. */
  readonly untilWall: number;
  readonly key: RequestKey | null;
}
/** These ended jobs no longer use their stored inputs and results. The archive keeps everything else. */
export interface ResultsFreed {
  readonly kind: "resultsFreed";
  readonly v: 1;
  readonly jobs: readonly (readonly [job: JobNumber, id: string])[];
  /** Only this many payloads of each job are freed: one slice (K7), or just the input (I18). */
  readonly count?: number;
  readonly why: "asked" | "room";
  readonly by: string;
}

// ── services (feature level 4) ───────────────────────────────────────────────────────────

/** Replaces the whole record of a service. The change `removed` deletes it. */
export interface ServiceSet {
  readonly kind: "serviceSet";
  /** Version 2 has a version with `loopbackOnly`. */
  readonly v: 1 | 2;
  readonly record: ServiceRecord;
  readonly change: ServiceChange;
  /** The key of the request, and the number that a repeat of it is answered with. */
  readonly request: { readonly key: RequestKey; readonly answer: number } | null;
}
/** `waiting` turns a free task into a replica. `free` turns a replica that is not running back into a free task. */
export interface ReplicaChanged {
  readonly kind: "replicaChanged";
  readonly v: 1;
  readonly job: JobNumber;
  readonly task: number;
  readonly attempt: number;
  readonly state: ReplicaRecord["state"] | "waiting" | "free";
  readonly place?: ReplicaEndpoint;
  /** With `ended`, if the replica ended by itself. */
  readonly ends?: { readonly count: number; readonly last: string };
}

// ── the rest ─────────────────────────────────────────────────────────────────────────────

export interface QueueSet {
  readonly kind: "queueSet";
  /** Version 2 has a rate, version 3 has retention settings, and version 4 has `stallAfterMs`. */
  readonly v: 1 | 2 | 3 | 4;
  readonly name: string;
  readonly namespace: string;
  readonly by: string;
  readonly settings: QueueSettings;
  readonly paused: boolean;
  readonly pausedReason: string;
}
export interface KeysForgotten {
  readonly kind: "keysForgotten";
  readonly v: 1 | 2;
  readonly clients: readonly string[];
  readonly userKeys: readonly string[];
  /** Version 2: concurrency keys whose rate no job names anymore. */
  readonly rateKeys?: readonly string[];
}
export interface PayloadsFreed {
  readonly kind: "payloadsFreed";
  readonly v: 1;
  readonly hashes: readonly PayloadHash[];
}
export interface SnapshotTaken {
  readonly kind: "snapshotTaken";
  readonly v: 1;
  readonly index: number;
  readonly digest: string;
  readonly file: string;
}
export interface Trimmed {
  readonly kind: "trimmed";
  readonly v: 1;
  readonly below: number;
}

export type Entry =
  | Elected
  | Renewed
  | Resigned
  | MasterJoined
  | MasterLeft
  | FeatureLevel
  | DigestTaken
  | KindAdded
  | JobAdded
  | JobChanged
  | MemoryRaised
  | LimitEntry
  | JobRetried
  | JobReplaced
  | IdReused
  | CancelledLate
  | JobCreated
  | PartAdded
  | JobClosed
  | JobStopping
  | Swept
  | Woken
  | DelayEnded
  | Retired
  | Forgotten
  | KeptLonger
  | JobsDeleted
  | Assigned
  | Outcomes
  | AttemptFailed
  | Released
  | FilesKept
  | Unassigned
  | Reported
  | WorkerRegistered
  | WorkerChanged
  | WorkerLost
  | WorkerSilent
  | WorkerHolds
  | AppSet
  | PinsRegrouped
  | WorkerForgotten
  | PartitionGuardSet
  | EnvironmentFailed
  | EnvironmentResumed
  | Reserved
  | WorkerProbed
  | PlaceLent
  | AttemptOverdue
  | TokenMade
  | TokenEnded
  | SessionEnded
  | ErasureSet
  | ErasuresForgotten
  | Keyed
  | Asked
  | Moved
  | StorageSeen
  | NameSet
  | ResultsFreed
  | FlowEntry
  | BatchingEntry
  | GangEntry
  | StepSaved
  | StepsAdded
  | SuspensionsSet
  | UndosWaived
  | ParkingEntry
  | LossNarrowed
  | JobBlocked
  | JobFollows
  | ServiceSet
  | ReplicaChanged
  | ScheduleChanged<RequestKey>
  | ScheduleFired
  | HookChanged<RequestKey>
  | HookFired
  | TopicChanged
  | AlertSet
  | QueueSet
  | KeysForgotten
  | KeyPaused
  | KeyResumed
  | PayloadsFreed
  | StoreEntry
  | SnapshotTaken
  | Trimmed;

export type EntryKind = Entry["kind"];

/** Sets the memory of a job's attempts, and wakes the tasks that waited for that. The amount may stay the same. */
export interface MemoryRaised {
  readonly kind: "memoryRaised";
  readonly v: 1;
  readonly job: JobNumber;
  readonly amount: number;
}
