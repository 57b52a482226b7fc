// The API's response schemas for jobs, tasks, workers, queues, and the cluster.

import { z } from "zod";
import { lazyObject } from "./lazy-object.ts";
import { measuredSchema } from "./compute/slot-samples.ts";
import { batchSchema } from "./apps/batch-schema.ts";
import { eventKinds, eventLevels } from "./event.ts";
import { devicesSchema } from "./fields.ts";
import { archiveGapsSchema } from "./masters/master-views.ts";
import { attemptStates, jobPhases, jobStates, shownTaskStates } from "./model.ts";
import { workerStates } from "./model/workers.ts";
import { serviceStates } from "./services/service-views.ts";
import { jobFailureSchema, workSchema } from "./summary-views.ts";
import { deletionPreviewSchema } from "./apps/deleted-view.ts";
import { undoSchema, waitSchema } from "./apps/step-views.ts";
import { takesSchema } from "./job-spec.ts";
import { databaseSchema, storeSchema } from "./data/store-views.ts";
import { historySchema, memorySchema } from "./data/usage-views.ts";
import { attemptUseSchema } from "./compute/use-view.ts";
import type { jobLogsSchema, logLineSchema } from "./data/log-views.ts";
import { permitCountsSchema, permitsSchema } from "./apps/permit-views.ts";
import { parkedSchema } from "./apps/parked-view.ts";

export const counts = lazyObject(() => ({
  waiting: z.int(),
  ready: z.int(),
  backoff: z.int(),
  assigned: z.int(),
  succeeded: z.int(),
  failed: z.int(),
  cancelled: z.int(),
}));

export const jobSchema = z.object({
  id: z.string(),
  number: z.int(),
  state: z.enum(jobStates),
  /** What an unfinished job is doing now. */
  phase: z.enum(jobPhases).optional(),
  /** The reason that the job was stopped early, or null. */
  reason: z.string().nullable(),
  task: z.string(),
  kind: z.enum(["function", "command"]),
  /** For a named job: the app that provided its task when it was created. */
  app: z.string().optional(),
  /** For a command: the shell-quoted command line, or the line of `--bash`. A long one is truncated with "…". */
  command: z.string().optional(),
  /** For a command, except in lists: all arguments, with `{}` standing for the input. */
  argv: z.array(z.string()).optional(),
  /** The names of the added environment variables. Their values are omitted because they may be secret. */
  env: z.array(z.string()).optional(),
  /** The working directory, if one was set. */
  cwd: z.string().optional(),
  queue: z.string(),
  priority: z.int(),
  labels: z.record(z.string(), z.string()),
  namespace: z.string(),
  by: z.string(),
  parent: z.string().nullable(),
  retryOf: z.string().nullable(),
  /** For a resumed map: the newest earlier job with the same command. */
  resumes: z.string().optional(),
  /** The caller-assigned id, or the job's own id if the caller specified none. */
  callerId: z.string().optional(),
  /**
   * The only retry of a named job, an invoked child, or a job with unfinished invokes. It takes over the caller-assigned id.
   */
  retriedBy: z.string().optional(),
  /** The job that was enqueued with `reuseId` after this one had finished, and took over the caller-assigned id. */
  idReusedBy: z.string().optional(),
  /** Set if the job was cancelled after it had failed. It stays failed, and bulk retries skip it. */
  cancelledAfterFailure: z.object({ at: z.string(), reason: z.string().optional() }).optional(),
  /** In the response to a retry or a cancel: ways in which its effect may be unexpected. */
  warnings: z.array(z.string()).optional(),
  after: z.array(
    z.object({ job: z.string(), mode: z.enum(["all", "each"]), on: z.literal("ended").optional() }),
  ),
  tasks: z.int(),
  /** Whether the job accepts more inputs. This is independent of `state`. */
  open: z.boolean(),
  /** For an open job in the leader's lists: the time since a request last named it. */
  silentMs: z.number().optional(),
  /** The job was stopped before all its inputs were sent, so its results are partial and it cannot be retried. */
  incomplete: z.literal(true).optional(),
  /** The job was closed because its client had stopped responding, so it may lack inputs even if it has succeeded. */
  closedBySilence: z.literal(true).optional(),
  counts,
  /** Attempts started, and those that ended without an outcome because their worker was lost. */
  attempts: z.int(),
  attemptsLost: z.int(),
  /** Run time of all attempts that ended, in milliseconds. */
  runMs: z.number(),
  /** ISO 8601 times. `started` and `ended` are null until they happen. */
  created: z.string(),
  started: z.string().nullable(),
  ended: z.string().nullable(),
  /** Retired to the archive. */
  retired: z.boolean(),
  /** The task that submitted this job as its child. */
  childOf: z.object({ job: z.string(), task: z.int() }).optional(),
  /** The number of children that its tasks have submitted. Absent if there are none. */
  children: z.int().optional(),
  /** The task that this job undoes. */
  undoOf: z.object({ job: z.string(), task: z.int() }).optional(),
  /** Set for an unfinished undo that is retried until it succeeds. Absent in lists. */
  unlimitedAttempts: z.literal(true).optional(),
  /** The undos of its tasks: up to 10, those that have not succeeded first. Absent if there are none, and in lists. */
  undos: z.object({ total: z.int(), items: z.array(undoSchema) }).optional(),
  /** With `?deletion=true`: what deleting the job by its id would remove. */
  deletion: deletionPreviewSchema.optional(),
  /** For a failed or cancelled job: why a plain retry would be refused. Absent in lists. */
  retryWarning: z.string().optional(),
  /** Set if `retryWarning` rules out a retry for now, even with `force`. */
  retryRefused: z.boolean().optional(),
  /** Set if a retry with `force` accepts what `retryWarning` says. */
  retryNeedsForce: z.boolean().optional(),
  /** The held tasks, and when they will be marked as failed. `counts` includes them under `backoff`. */
  asks: z.object({ tasks: z.int(), until: z.string() }).optional(),
  /** The tasks that wait for children or for the store. `counts` includes them under `assigned`. Absent if there are none. */
  asleep: z.int().optional(),
  /** The tasks that wait on a worker for a free slot. `counts` includes them under `assigned`. Absent if there are none. */
  ahead: z.int().optional(),
  /** The hosted workers on which an attempt of this ended job has not stopped yet. Absent if there are none. */
  stillRunningOn: z.array(z.string()).optional(),
  /** The suspended tasks, and up to 10 waits of one of them. `counts` includes them under `backoff`. */
  suspended: z.object({ tasks: z.int(), task: z.int(), waits: z.array(waitSchema) }).optional(),
  /** Set while any of its tasks is parked. */
  parked: parkedSchema.optional(),
  /** The requested delay, which ends at `due`. Both are absent if the job has no delay. */
  delayMs: z.int().optional(),
  due: z.string().optional(),
  /** For a single-task job that is `retrying`: when its backoff ends. */
  retryAt: z.string().optional(),
  /** For a job that is `blocked`: one of the jobs that it waits for, such as the holder of its key. */
  blockedBy: z.string().optional(),
  /** For a job that is `ready`: the batch of a commit loss that must be acknowledged before it starts. */
  loss: z.int().optional(),
  /** For a job that is `ready`: what else keeps it from starting, other than a lack of workers. */
  limitedBy: z
    .enum(["queuePause", "queueLimit", "keyPause", "heldKey", "keyLimit", "rate", "batch"])
    .optional(),
  /** For a job that is `ready`: the limits in its `uses` that it is waiting for. */
  limits: z.array(z.string()).optional(),
  unique: z.string().optional(),
  /** The maximum total delay of its debounce. `delayMs` is capped at the part of that delay that remained. */
  delayMaxMs: z.int().optional(),
  tenant: z.string().optional(),
  /** The field of the input that the tenant came from, if it was not given. */
  tenantFrom: z.string().optional(),
  concurrencyKey: z.string().optional(),
  /** The latest progress of an unfinished single-task job. Lists include it only with `values`. */
  progress: z.object({ percent: z.number(), message: z.string().optional() }).optional(),
  /** Set if its inputs run in batches. `key` is their value of the field `keyFrom`. */
  batch: batchSchema.extend({ key: z.string().optional() }).optional(),
  /** The maximum number of attempts that share one process. Absent if each has its own. */
  perSlot: z.int().optional(),
  environment: z
    .object({
      layers: z.array(z.object({ name: z.string(), hash: z.string() })),
      revision: z.string().optional(),
    })
    .optional(),
  /** The memory that each attempt gets, once `retry.memoryMax` has raised it. */
  memoryRaisedMiB: z.number().optional(),
  /** The successes of a job with `cache`. `unstored` counts the computed results that cannot be reused. */
  cache: z.object({ reused: z.int(), computed: z.int(), unstored: z.int() }).optional(),
  /**
   * With `?kept=true`: the stored files of attempts that did not succeed. `stopping` counts the attempts that may still
   * add files.
   */
  kept: z
    .object({
      attempts: z.array(
        z.union([
          z.object({
            task: z.int(),
            attempt: z.int(),
            hash: z.string(),
            size: z.int(),
            isResult: z.literal(true).optional(),
          }),
          z.object({ task: z.int(), attempt: z.int(), result: z.string() }),
        ]),
      ),
      stopping: z.int(),
    })
    .optional(),
  /** The schedule that created this job. */
  schedule: z.string().optional(),
  /** Set for a gang. `round` is 0 until it has started. */
  gang: z.object({ size: z.int(), round: z.int() }).optional(),
  /** In a list with `preview`: the start of the first input as JSON. Absent for null and for a stored value. */
  inputText: z.string().optional(),
  /** In a list with `preview`, for the job of a hook: what triggered it. */
  trigger: z.string().optional(),
  /** In a list with `preview`: the first task that failed, or else the first failed attempt of an unfinished job. */
  error: jobFailureSchema.optional(),
  /** In a list with `values`, for a single-task job. `error` is that of its outcome, or else of its latest failed attempt. */
  values: z
    .object({
      input: z.unknown(),
      result: z.unknown(),
      error: z.unknown(),
      /** The values that exist but are not included, because they are stored separately or are not JSON. */
      omitted: z.array(z.enum(["input", "result"])),
    })
    .partial()
    .optional(),
});
export type JobView = z.infer<typeof jobSchema>;

const attemptSchema = lazyObject(() => ({
  attempt: z.int(),
  worker: z.string(),
  /** For a named job, except in lists: the version of the app that the worker ran. */
  version: z.string().optional(),
  state: z.enum(attemptStates),
  reason: z.string().nullable(),
  charged: z.boolean(),
  started: z.string().nullable(),
  ended: z.string().nullable(),
  runMs: z.number().nullable(),
  /** Except in lists: how long an attempt ran before it was suspended or handed over. Its `runMs` is null. */
  haltedAfterMs: z.number().optional(),
  /** Absent in lists, and if it was not measured. */
  use: attemptUseSchema.optional(),
  /** Until the attempt has ended, only the leader knows them. */
  devices: devicesSchema.optional(),
  log: z.object({ worker: z.string(), file: z.string(), length: z.int() }).nullable(),
  error: z.unknown().nullable(),
}));

/** An attempt in a list, with its job, its task, and the start of its error message. */
export const listedAttemptSchema = lazyObject(() => ({
  ...attemptSchema.omit({ error: true }).shape,
  job: z.string(),
  task: z.int(),
  name: z.string(),
  /** The name of the task definition, or null if the job has left the archive. */
  definition: z.string().nullable(),
  message: z.string().nullable(),
}));
export type ListedAttemptView = z.infer<typeof listedAttemptSchema>;

export const taskSchema = lazyObject(() => ({
  job: z.string(),
  task: z.int(),
  name: z.string(),
  state: z.enum(shownTaskStates),
  /** What a task that is `waiting` or in `backoff` is doing. */
  phase: z.enum(jobPhases).optional(),
  reason: z.string().nullable(),
  attempt: z.int(),
  /** The worker that is running the task or that produced its outcome. */
  worker: z.string().nullable(),
  /** The run time of the attempt that produced the outcome. */
  runMs: z.number().nullable(),
  fence: z.int().nullable(),
  progress: z.object({ percent: z.number(), message: z.string().optional() }).nullable(),
  /** In lists: the start of the error message and of the JSON input. Each is omitted if absent or unknown. */
  message: z.string().optional(),
  inputText: z.string().optional(),
  /** In lists: the input as one short line, such as a file's path or `rate=0.1 seed=2`. */
  inputLabel: z.string().optional(),
  /** The input as it was submitted: in a list with `inputs`, up to 8 MiB per page, and for one task if it has a date. */
  inputJson: z.string().optional(),
  /** In a job's list: when the task's outcome was recorded. */
  ended: z.string().optional(),
  /** The task is held: it has failed permanently and awaits a manual retry. Its state is `backoff`. */
  asks: z.literal(true).optional(),
  /** The task is waiting for children or for the store, and has released its cpu and memory. */
  asleep: z.literal(true).optional(),
  /** Set if the task is in `backoff` because it is suspended. Lists up to 10 of its waits. */
  suspended: z.array(waitSchema).optional(),
  /** Set if the task is in `backoff` because it is parked. */
  parked: parkedSchema.optional(),
  /** Only in the response to a mark: work that continues although the task has ended. */
  warnings: z.array(z.string()).optional(),
}));
export type TaskView = z.infer<typeof taskSchema>;

export const taskDetailSchema = lazyObject(() => ({
  ...taskSchema.shape,
  attempts: z.array(attemptSchema),
  /** For a command: the shell-quoted command line, with the input filled in. */
  command: z.string().optional(),
  /** For a command that starts in an empty directory: the names of the files placed there. */
  sent: z.array(z.string()).optional(),
  /** For a result from the cache: the task that computed it, and when. */
  origin: z.object({ job: z.string(), task: z.int(), at: z.string() }).optional(),
  /** For an input that a resumed map has skipped: the task that ran it. */
  reusedFrom: z.object({ job: z.string(), task: z.int() }).optional(),
  input: z.unknown().optional(),
  result: z.unknown().optional(),
  unusable: z.string().optional().describe("Why the result of a success could not be stored."),
  error: z.unknown().optional(),
}));
export type TaskDetailView = z.infer<typeof taskDetailSchema>;

export const whySchema = lazyObject(() => ({
  task: z.string(),
  state: z.string(),
  /** The same as the task's. */
  phase: z.enum(jobPhases).optional(),
  /** For a command: the shell-quoted command line. */
  command: z.string().optional(),
  /** The task's input as one short line. */
  inputLabel: z.string().optional(),
  /** One sentence. */
  verdict: z.string(),
  reasons: z.array(
    z.object({
      /** The filter or rule that gives this reason. */
      rule: z.string(),
      text: z.string(),
      workers: z.array(z.string()),
    }),
  ),
  /** For a parked task: the cause and the remedy. */
  parked: parkedSchema.optional(),
  /** For a ready task: the tasks ahead of it in its queue. */
  line: z.object({ tasks: z.int(), jobs: z.int(), text: z.string() }).nullable(),
  /** The estimated time until the task starts. `ms` is null if nothing has been measured. */
  forecast: z.object({ ms: z.number().nullable(), text: z.string() }).nullable(),
  /** True if the task will not start without intervention. Absent once it has ended. */
  stuck: z.boolean().optional(),
  /** The smallest set of changes that would let the task run. Empty if waiting is enough. */
  change: z.array(z.object({ text: z.string(), command: z.string() })),
  /** How each finished attempt ended, and why the task was retried. */
  attempts: z.array(z.object({ attempt: z.int(), worker: z.string(), text: z.string() })),
  /** For a failed task: the step or wait whose recorded failure a plain retry would replay. `from` runs it again. */
  retryFrom: z.string().optional(),
  /** For a failed or cancelled task: the retry to suggest for its job, if not a plain one. */
  retry: z.enum(["fromStart", "none"]).optional(),
  /** With `waited=true`: what the task waited for before it started. Each reason's `ms` is an estimate. */
  waited: z
    .object({
      ms: z.number(),
      reasons: z.array(z.object({ rule: z.string(), text: z.string(), ms: z.number() })),
    })
    .optional(),
}));
export type WhyView = z.infer<typeof whySchema>;
export type JobLogsView = z.infer<typeof jobLogsSchema>;
export type LogLineView = z.infer<typeof logLineSchema>;

export const workerSchema = lazyObject(() => ({
  id: z.string(),
  number: z.int(),
  incarnation: z.string(),
  state: z.enum(workerStates),
  hostname: z.string(),
  pid: z.int(),
  version: z.string(),
  node: z.string(),
  app: z.object({ name: z.string(), version: z.string() }).optional(),
  address: z.string(),
  pool: z.string(),
  /** Absent if it accepts jobs of every queue and priority. */
  takes: takesSchema.optional(),
  labels: z.record(z.string(), z.string()),
  /**
   * Only for a hosted worker, which has no resource amounts: its concurrency limit for each queue or task, and how much
   * of it is in use.
   */
  places: z.array(permitsSchema).optional(),
  amounts: z.record(z.string(), z.number()),
  /** The names of the individual devices that it assigns, by resource. */
  devices: devicesSchema.optional(),
  used: z.record(z.string(), z.number()),
  /** What its slots actually use, whereas `used` is what tasks have reserved. Only the leader knows it. */
  measured: measuredSchema.optional(),
  assigned: z.int(),
  ahead: z.int(),
  /** The attempts that have started, including `replicas` and `asleep`. */
  running: z.int(),
  /** Each is absent if there are none. */
  replicas: z.int().optional(),
  asleep: z.int().optional(),
  connected: z.boolean(),
  /** The attempts that the responding master saw end on this worker, and how many failed on their own. */
  lastHour: z.object({ ended: z.int(), failed: z.int() }),
  /** A phrase to follow the worker's name if it fails far more often than others do on the same tasks. */
  fault: z.string().nullable(),
  /** The blobs of a draining worker that still need a copy elsewhere. Only the leader knows them. */
  copying: z.object({ blobs: z.int(), bytes: z.number() }).optional(),
  /**
   * For a draining or disconnected worker: the needed blobs of which it may have the last copy. It is absent if there are
   * none, and null while the responding master does not know.
   */
  lastCopies: z.int().nullable().optional(),
}));
export type WorkerView = z.infer<typeof workerSchema>;

export const workerDetailSchema = lazyObject(() => ({
  ...workerSchema.shape,
  /** The time of the last state change. For a lost worker, `reason` gives the cause. */
  changed: z.string().nullable(),
  reason: z.string().nullable(),
  /** Whether a draining worker exits when it is empty. */
  exits: z.boolean(),
  /** The assigned tasks, by job. */
  jobs: z.array(z.object({ job: z.string(), tasks: z.int() })),
  /**
   * The services with replicas on it, each with its ready replicas on other workers, and whether one of those workers has
   * room for another. Absent if there are none.
   */
  services: z
    .array(
      z.object({ name: z.string(), replicas: z.int(), elsewhere: z.int(), canMove: z.boolean() }),
    )
    .optional(),
}));
export type WorkerDetailView = z.infer<typeof workerDetailSchema>;

export const queueSchema = lazyObject(() => ({
  name: z.string(),
  paused: z.boolean(),
  pausedReason: z.string().nullable(),
  weight: z.int(),
  runningMax: z.int(),
  queuedMax: z.int(),
  /** Jobs are deleted this long after they finish. Absent if only the archive's limits apply. */
  keepMs: z.int().optional(),
  /** Like `keepMs`, for failed jobs. Absent if `keepMs` applies to them too. */
  keepFailedMs: z.int().optional(),
  /** How long due work may go without progress before the status is bad. Absent for the default, ten minutes. */
  stallAfterMs: z.int().optional(),
  /** At most `count` attempts start in `perMs`. Absent if there is no rate limit. */
  rate: z.object({ count: z.int(), perMs: z.int() }).optional(),
  /** Tasks that are not assigned: ready, in back-off, or waiting for something. */
  waiting: z.int(),
  assigned: z.int(),
  /** The assigned tasks that wait for a free slot, and those that sleep. Each is absent if there are none. */
  ahead: z.int().optional(),
  asleep: z.int().optional(),
  jobs: z.int(),
  phases: workSchema,
  /** Only in the response to a pause: a warning that the queue is not in use, so its name may be misspelled. */
  warning: z.string().optional(),
}));
export type QueueView = z.infer<typeof queueSchema>;

export const queueDetailSchema = lazyObject(() => ({
  ...queueSchema.shape,
  by: z.string(),
  namespace: z.string(),
  /** Amounts that its tasks hold now, in thousandths. */
  used: z.record(z.string(), z.number()),
  /** The ready tasks, grouped by needs. `idleMs` is the time since one of the group was last started. */
  ready: z.array(
    z.object({ needs: z.string(), priority: z.int(), tasks: z.int(), idleMs: z.number() }),
  ),
}));
export type QueueDetailView = z.infer<typeof queueDetailSchema>;

export const statusSchema = z.object({
  verdict: z.string(),
  journal: z.object({
    id: z.string(),
    engine: z.string(),
    index: z.int(),
    trimmed: z.int(),
    bytes: z.number(),
  }),
  master: z.object({
    id: z.string(),
    incarnation: z.string(),
    version: z.string(),
    node: z.string(),
    pid: z.int(),
    leads: z.boolean(),
    term: z.int(),
    address: z.string(),
    since: z.string(),
  }),
  /** Null while no leader is known. */
  leader: z
    .object({ id: z.string(), term: z.int(), address: z.string(), since: z.string() })
    .nullable(),
  /** The ids of the other masters, as this master sees them. */
  masters: z.object({
    standingBy: z.array(z.string()),
    away: z.array(z.string()),
    unknown: z.array(z.string()),
  }),
  /** A description of the failures that the cluster can survive. */
  survives: z.string(),
  /** The journal's feature level. */
  featureLevel: z.int(),
  /** Set while `masters` keep the feature level from rising, so that the cluster can be rolled back to `release`. */
  levelHold: z
    .object({ level: z.int(), release: z.string(), masters: z.array(z.string()) })
    .optional(),
  workers: z.object({
    active: z.int(),
    suspect: z.int(),
    draining: z.int(),
    /** `draining` includes these. Absent if there are none. */
    cordoned: z.int().optional(),
    lost: z.int(),
  }),
  slots: z.object({ cpu: z.number(), used: z.number() }),
  /** The permits of all hosted workers that are neither lost nor gone. Absent if there is no such worker. */
  places: permitCountsSchema.optional(),
  jobs: z.object({ unfinished: z.int(), finished: z.int() }),
  tasks: counts,
  phases: workSchema,
  /** The assigned tasks that wait for a free slot, and those that sleep. Each is absent if there are none. */
  ahead: z.int().optional(),
  asleep: z.int().optional(),
  /** The number of services in each state. Absent if there are none. `jobs` and `tasks` exclude services. */
  services: z.partialRecord(z.enum(serviceStates), z.int()).optional(),
  /** The held tasks, with the ids of at most 5 of their jobs. `tasks` includes them under `backoff`. */
  asks: z.object({ tasks: z.int(), jobs: z.array(z.string()) }).optional(),
  stateBytes: z.number(),
  /** The state's memory, and the limit at which new jobs are rejected. */
  memory: memorySchema,
  snapshot: z.object({ index: z.int() }).nullable(),
  archive: z.object({
    watermark: z.int(),
    bytes: z.int(),
    bytesMax: z.int(),
    /** Every job that ended after this time is kept. Absent while no job has been deleted. */
    since: z.string().optional(),
    /** True if the lack of space makes the archive cover less time than `archiveMs`. */
    cutBySize: z.boolean(),
    /** Null if the archive is complete. */
    gaps: archiveGapsSchema.nullable(),
    /** The size that the archive can really reach, if the database or the disk has less space than `bytesMax`. */
    fits: z.object({ bytes: z.int(), in: z.enum(["database", "disk"]) }).optional(),
  }),
  /** How long the id of a finished job prevents duplicates at present, and the queues that keep ids for less. */
  ids: z.object({
    keptMs: z.int(),
    queues: z.array(z.object({ name: z.string(), keptMs: z.int() })),
  }),
  /** The earliest time that this master can rebuild, and the disk space used by its history. */
  history: historySchema.optional(),
  /** Only the leader of a cluster on PostgreSQL reports this. */
  database: databaseSchema.optional(),
  /** Only the leader of a cluster on PostgreSQL, or with a bucket, reports this. */
  store: storeSchema.optional(),
});
export type StatusView = z.infer<typeof statusSchema>;

export const versionSchema = z.object({ version: z.string(), protocol: z.int(), node: z.string() });

export const eventSchema = lazyObject(() => ({
  /** The event's position in the timeline: index.n. */
  id: z.string(),
  /** The wall-clock time of the event's batch, in ISO 8601. */
  at: z.string(),
  kind: z.enum(eventKinds),
  level: z.enum(eventLevels),
  text: z.string(),
  job: z.string().optional(),
  worker: z.string().optional(),
  queue: z.string().optional(),
  master: z.string().optional(),
  service: z.string().optional(),
  /** The name of the token that requested it. */
  by: z.string().optional(),
  /** For a lost worker: the cause (silence, exit, absence or restart), and the number of tasks that it held. */
  loss: z.object({ cause: z.string(), tasks: z.int() }).optional(),
  /** For the beginning and the end of an alert. It began before its event was recorded. */
  trouble: z
    .object({
      name: z.string(),
      about: z.string(),
      /** Complete sentences. The event for the alert's end has the final numbers. */
      text: z.string(),
      hint: z.string().nullable(),
      /** What the text says, as fields. Only some alerts have them, and only since 0.7.0. */
      facts: z.record(z.string(), z.union([z.string(), z.number(), z.boolean()])).optional(),
      since: z.string(),
      until: z.string().nullable(),
    })
    .optional(),
}));
export type EventView = z.infer<typeof eventSchema>;

/** The heartbeat that the event stream sends every second. */
export interface TickView {
  readonly index: number;
  readonly term: number;
  /** The leader's id, as far as this master knows. */
  readonly leader: string | null;
  readonly master: string;
  readonly leads: boolean;
  /** How stale this master's state may be. */
  readonly ageMs: number;
  readonly journal: string;
}

/** The changed items of a list. `all` is set if they are unknown or too many to name. */
export interface ChangedView {
  readonly changed: readonly string[];
  readonly all: boolean;
  readonly index: number;
}

/** The stream cannot resume from the requested position, so the client must reload its lists. */
export interface ResetView {
  readonly why: string;
  readonly index: number;
}
