// What the archive stores of a job, and the JSON that it makes from that. Only this file writes and parses the two.
//
// Both are storage formats, because 0.1.0 and 0.6.0 stored the JSON itself. Rows are never migrated, so a new field
// needs a default in `recordOf` and `decodeJob`. The API builds its job view on top of the record. A field that only
// the API needs belongs in that view.

import { countsOf, jobStateOf } from "../../../core/explain/job-status.ts";
import { stoppedText } from "../../../core/explain/stopped.ts";
import type { LateCancel } from "../../../core/ids/entries.ts";
import { labelsOf, rareOf, specFrom, type OwnFields } from "../../../core/jobs/kinds.ts";
import type { Job, JobSettings } from "../../../core/state.ts";
import { iso } from "../../../lib/clock.ts";
import { shownKind } from "../../../protocol/model.ts";
import type { Dependency, JobSpec, JobState, Labels, TaskCounts } from "../../../protocol/model.ts";
import type { CallerRef } from "../../../protocol/apps/caller-id.ts";

/** A job at one moment. The texts are JSON. */
export interface JobFacts {
  readonly id: string;
  /** The spec of the job's kind. */
  readonly spec: string;
  /** Its own fields, except the labels. */
  readonly own: string;
  readonly labels: string;
  readonly created: number;
  readonly progress: string;
  /** Repeats what `spec` and `own` say, for the filter of ids. The archive's thread does not get it. */
  readonly caller?: CallerRef | undefined;
}

/** What changes while a job runs. Times count from its creation. */
// oxfmt-ignore
type Progress = readonly [
  state: JobState, tasks: number, open: 0 | 1,
  waiting: number, ready: number, backoff: number, assigned: number,
  succeeded: number, failed: number, cancelled: number,
  attempts: number, attemptsLost: number, runMs: number, started: number | null, ended: number | null,
  rare?: { readonly reason: string | null; readonly round?: number | undefined; readonly children: number;
    readonly memory?: number | undefined; readonly cached?: Job["cached"]; readonly incomplete?: true | undefined;
    readonly closedBySilence?: true | undefined },
];

export interface JobRecord {
  readonly id: string;
  readonly number: number;
  readonly state: JobState;
  /** Why the job was stopped early. Older rows lack this field. */
  readonly reason: string | null;
  readonly task: string;
  readonly kind: "function" | "command";
  readonly queue: string;
  readonly priority: number;
  readonly labels: Labels;
  readonly namespace: string;
  readonly by: string;
  readonly parent: string | null;
  readonly retryOf: string | null;
  readonly after: Dependency[];
  readonly tasks: number;
  readonly open: boolean;
  readonly incomplete?: true;
  readonly closedBySilence?: true;
  readonly counts: TaskCounts;
  readonly attempts: number;
  readonly attemptsLost: number;
  readonly runMs: number;
  /** Times are in ISO 8601. */
  readonly created: string;
  readonly started: string | null;
  readonly ended: string | null;
  /** The JSON is written before the job retires. `JobRow.retired` has the current value. */
  readonly retired: false;
  /** The number of children that its tasks have submitted. Absent without any. */
  readonly children?: number;
  readonly gang?: { readonly size: number; readonly round: number };
  readonly memoryRaisedMiB?: number;
  readonly cache?: Readonly<Record<"reused" | "computed" | "unstored", number>>;
  readonly callerId?: string;
  readonly retriedBy?: string;
  readonly idReusedBy?: string;
  readonly cancelledAfterFailure?: { readonly at: string; readonly reason?: string } | undefined;
}

export interface JobJson extends JobRecord {
  readonly spec: JobSpec;
  /** A later job with its unique name that has been deleted, so that no search finds it anymore (I14). */
  readonly supersededBy?: string | undefined;
  /** The latest retry that does its work again, unless that is `retriedBy` (I20). */
  readonly replacedBy?: string | undefined;
}

/** This runs in the master's loop, twice for each job. */
export function factsOf(job: Job): JobFacts {
  const { id, kind, labels, delayMs, createdWall: created } = job;
  const rare = job.spec === kind.spec ? null : rareOf(job.spec);
  let fields = rare ? `,${JSON.stringify(rare).slice(1, -1)}` : "";
  if (delayMs > 0) fields += `,"delayMs":${delayMs}`;
  const caller = job.callerId === "" ? undefined : { task: job.spec.task, id: job.callerId };
  if (caller) fields += `,"callerId":${JSON.stringify(caller.id)}`;
  const [own, progress] = [`{${fields.slice(1)}}`, JSON.stringify(progressOf(job))];
  return { id, spec: kind.key, own, labels, created, progress, caller };
}

/** For each kind of takeover, the field that names the job that has taken over from this one. */
export const takeoverFields = {
  retried: "retriedBy",
  replaced: "replacedBy",
  idReused: "idReusedBy",
  superseded: "supersededBy",
} as const;

/** Adds such a field to a job's `own`, or to its JSON. */
export function withTakeover(json: string, kind: keyof typeof takeoverFields, by: string): string {
  return JSON.stringify({ ...(JSON.parse(json) as object), [takeoverFields[kind]]: by });
}

/** Adds the cancel of a failed job to its `own`, or to its JSON. */
export function withLateCancel(json: string, cancel: LateCancel): string {
  return JSON.stringify({ ...(JSON.parse(json) as object), ...lateCancelOf(cancel) });
}

function lateCancelOf({ wall, said }: LateCancel): Pick<JobRecord, "cancelledAfterFailure"> {
  const at = new Date(wall).toISOString();
  return { cancelledAfterFailure: { at, ...(said !== undefined && { reason: said }) } };
}

type TakeoverField = (typeof takeoverFields)[keyof typeof takeoverFields];

/** Only `OwnFields` are part of the spec. */
type StoredOwn = OwnFields & Pick<JobJson, "callerId" | "cancelledAfterFailure" | TakeoverField>;

/** What a job adds to the archive's size, without its kind, inputs and outcomes. The constant is measured. */
export function bytesOfJob({ own, labels }: Pick<JobFacts, "own" | "labels">): number {
  return 230 + own.length + labels.length;
}

export function encodeJob(number: number, facts: JobFacts): string {
  // `factsOf` wrote these.
  const {
    spec,
    callerId = "",
    retriedBy,
    idReusedBy,
    ...marks
  } = specAndMarks(JSON.parse(facts.spec) as JobSettings, facts);
  const { id, created: createdWall } = facts;
  const job = { id, number, spec, createdWall, callerId, retriedBy, idReusedBy };
  const record = recordOf(job, spec.labels, JSON.parse(facts.progress) as Progress);
  // Spreading the record would take longer than building it.
  return JSON.stringify(Object.assign(record, { spec }, marks));
}

/** Splits a job's `own` into the fields that complete its spec, and the others. */
export function specAndMarks(kind: JobSettings, facts: Pick<JobFacts, "own" | "labels">) {
  // `factsOf` wrote this.
  const {
    callerId,
    retriedBy,
    idReusedBy,
    supersededBy,
    replacedBy,
    cancelledAfterFailure,
    ...own
  } = JSON.parse(facts.own) as StoredOwn;
  const spec = specFrom(kind, Object.assign(own, { labels: labelsOf(facts) }));
  return { spec, callerId, retriedBy, idReusedBy, supersededBy, replacedBy, cancelledAfterFailure };
}

/** Returns what `headOf` needs. It builds much less than `encodeJob` does. */
export function narrowJob(
  number: number,
  kind: JobSettings,
  facts: Pick<JobFacts, "id" | "own" | "labels" | "progress">,
) {
  // `factsOf` wrote these.
  const own = JSON.parse(facts.own) as StoredOwn;
  const progress = JSON.parse(facts.progress) as Progress;
  const { task, by, code, serves, concurrency, batch } = kind;
  const { childOf, undoOf, retryOf, tenant, callKey, origin, unique, after, key = "" } = own;
  const { callerId, retriedBy, replacedBy, idReusedBy, cancelledAfterFailure } = own;
  const { 0: state, 1: tasks, 7: succeeded, 15: rare } = progress;
  // oxfmt-ignore
  return {
    id: facts.id, number, state, tasks, labels: labelsOf(facts), counts: { succeeded },
    children: rare?.children, incomplete: rare?.incomplete,
    callerId, retriedBy, replacedBy, idReusedBy, cancelledAfterFailure,
    spec: {
      task, by, code, serves, childOf, undoOf, retryOf, tenant, callKey, origin, unique, after, batch,
      concurrency: concurrency && { key, hold: concurrency.hold },
    },
  };
}

export function decodeJob(json: string): JobJson {
  // `encodeJob` wrote this, possibly in an earlier version.
  const stored = JSON.parse(json) as Omit<JobJson, "reason"> & Partial<Pick<JobJson, "reason">>;
  return { ...stored, reason: stored.reason ?? null };
}

export function jobRecord(job: Job): JobRecord {
  const record = recordOf(job, labelsOf(job), progressOf(job));
  return job.lateCancel ? { ...record, ...lateCancelOf(job.lateCancel) } : record;
}

function progressOf(job: Job): Progress {
  const { waiting, ready, backoff, assigned, succeeded, failed, cancelled } = countsOf(job);
  const since = (wall: number) => (wall === 0 ? null : wall - job.createdWall);
  // oxfmt-ignore
  const usual = [
    jobStateOf(job), job.tasks.count, job.open ? 1 : 0,
    waiting, ready, backoff, assigned, succeeded, failed, cancelled,
    job.attempts, job.attemptsLost, Math.round(job.runMicros / 1000), since(job.startedWall), since(job.endedWall),
  ] as const;
  const children = job.flow?.children ?? 0;
  const { raisedMemory: memory, cached, closedBySilence } = job;
  if (!job.stopping && !job.gang && children === 0 && !memory && !cached && !closedBySilence)
    return usual;
  const reason = job.stopping && stoppedText(job.stopping);
  const incomplete = job.stopping?.incomplete;
  const round = job.gang?.round;
  return [...usual, { reason, round, children, memory, cached, incomplete, closedBySilence }];
}

interface Recorded extends Pick<Job, "id" | "number" | "spec" | "createdWall" | "callerId"> {
  readonly retriedBy?: string | undefined;
  readonly idReusedBy?: string | undefined;
}

function recordOf(
  { id, number, spec, createdWall, callerId, retriedBy, idReusedBy }: Recorded,
  labels: Labels,
  progress: Progress,
): JobRecord {
  // oxfmt-ignore
  const [
    state, tasks, open, waiting, ready, backoff, assigned, succeeded, failed, cancelled,
    attempts, attemptsLost, runMs, started, ended, rare,
  ] = progress;
  const record: JobRecord = {
    id,
    number,
    state,
    reason: rare?.reason ?? null,
    task: spec.task,
    kind: shownKind(spec.code),
    queue: spec.queue,
    priority: spec.priority,
    labels,
    namespace: spec.namespace,
    by: spec.by,
    parent: spec.parent,
    retryOf: spec.retryOf,
    after: [...spec.after],
    tasks,
    open: open === 1,
    counts: { waiting, ready, backoff, assigned, succeeded, failed, cancelled },
    attempts,
    attemptsLost,
    runMs,
    created: new Date(createdWall).toISOString(),
    started: started === null ? null : iso(createdWall + started),
    ended: ended === null ? null : iso(createdWall + ended),
    retired: false,
  };
  if (callerId !== "") Object.assign(record, { callerId });
  if (retriedBy !== undefined) Object.assign(record, { retriedBy });
  if (idReusedBy !== undefined) Object.assign(record, { idReusedBy });
  if (rare?.incomplete) Object.assign(record, { incomplete: true });
  if (rare?.closedBySilence) Object.assign(record, { closedBySilence: true });
  if (rare?.memory) Object.assign(record, { memoryRaisedMiB: rare.memory / 1_000 });
  if (spec.cache) {
    const [hits, unstored, copied = 0] = rare?.cached ?? [0, 0];
    const reused = hits + copied;
    Object.assign(record, { cache: { reused, computed: succeeded - reused, unstored } });
  }
  if (rare?.round !== undefined)
    Object.assign(record, { gang: { size: tasks, round: rare.round } });
  return rare?.children ? Object.assign(record, { children: rare.children }) : record;
}
