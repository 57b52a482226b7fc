// A kind is what many jobs have in common: their spec without its own fields. The state holds each kind once
// (kind-table.ts), and measures how long its tasks run. Users never meet the word.

import type { JobSpec, Labels } from "../../protocol/model.ts";
import type { Job, JobSettings, Kind } from "../state.ts";
import type { RareFields } from "./rare-fields.ts";

/** What a job adds to its kind. Fields at their default are absent. */
export type OwnFields = RareFields & Partial<Pick<JobSpec, "labels" | "delayMs">>;

const nothing: readonly never[] = [];
const noLabels = "{}";

/** The part of a spec that belongs to its kind. */
export function commonOf(spec: JobSpec): JobSettings {
  const {
    labels: _labels,
    delayMs: _delayMs,
    traceparent: _traceparent,
    tenant: _tenant,
    unique: _unique,
    overlap: _overlap,
    childOf: _childOf,
    undoOf: _undoOf,
    scheduled: _scheduled,
    origin: _origin,
    ...common
  } = spec;
  const concurrency = spec.concurrency && { ...spec.concurrency, key: "" };
  return Object.assign(common, { concurrency, after: nothing, parent: null, retryOf: null });
}

/**
 * Whether both specs are copies of one, apart from their own fields. Then they have the same kind. The API keeps one
 * validated spec for each task, so this usually saves building the kind's key.
 */
export function isCopyOf(a: JobSettings, b: JobSettings): boolean {
  const [one, other] = [a.concurrency, b.concurrency];
  // A job with a rate is rare, and slow anyway.
  if (one?.limit !== other?.limit || one?.rate !== other?.rate) return false;
  return commonNames.every((name) => a[name] === b[name]);
}

// The compiler demands that a new field of the spec is listed here, or among the own ones.
const commonNames = Object.keys({
  task: 0,
  code: 0,
  queue: 0,
  priority: 0,
  needs: 0,
  timeouts: 0,
  retry: 0,
  onFailure: 0,
  fenced: 0,
  encoding: 0,
  ifClientGone: 0,
  namespace: 0,
  group: 0,
  by: 0,
  scratch: 0,
  serves: 0,
  hook: 0,
  gang: 0,
  perSlot: 0,
  environment: 0,
  cache: 0,
  undo: 0,
} satisfies Record<
  Exclude<keyof JobSettings, keyof RareFields | "concurrency">,
  0
>) as (keyof JobSettings)[];

export function rareOf(spec: JobSettings): RareFields | null {
  const { traceparent, after, unique, childOf, scheduled, parent, retryOf, concurrency } = spec;
  const some = traceparent ?? unique ?? childOf ?? scheduled ?? parent ?? retryOf ?? concurrency;
  if (
    (spec.tenant ?? spec.origin ?? spec.undoOf ?? some) === null &&
    after.length === 0 &&
    spec.overlap === undefined
  )
    return null;
  return {
    ...(traceparent !== undefined && { traceparent }),
    ...(after.length > 0 && { after }),
    ...(unique !== undefined && { unique }),
    ...(spec.overlap !== undefined && { overlap: spec.overlap }),
    ...(spec.tenant !== undefined && { tenant: spec.tenant }),
    ...(childOf && { childOf }),
    ...(spec.undoOf && { undoOf: spec.undoOf }),
    ...(scheduled && { scheduled }),
    ...(spec.origin && { origin: spec.origin }),
    ...(parent !== null && { parent }),
    ...(retryOf !== null && { retryOf }),
    ...(concurrency && { key: concurrency.key }),
  };
}

export function withRare(common: JobSettings, rare: RareFields | null): JobSettings {
  if (rare === null) return common;
  const { key = "", ...fields } = rare;
  const concurrency = common.concurrency && { ...common.concurrency, key };
  // On Node 20, a spread that gains a field gets a shape of its own, which slows every reader of a spec.
  return Object.assign({}, common, fields, { concurrency });
}

/** Labels as a job keeps them. One string takes less memory than an object and its values. */
export function labelsText(labels: Labels): string {
  const text = JSON.stringify(labels);
  return text === noLabels ? noLabels : text;
}

export function labelsOf({ labels }: Pick<Job, "labels">): Labels {
  return JSON.parse(labels) as Labels; // `labelsText` wrote it
}

export function ownFieldsOf(job: Job): OwnFields {
  return {
    ...(job.spec !== job.kind.spec && rareOf(job.spec)),
    ...(job.labels !== noLabels && { labels: labelsOf(job) }),
    ...(job.delayMs > 0 && { delayMs: job.delayMs }),
  };
}

/** Puts a kind's settings and a job's own fields together again. */
export function specFrom(common: JobSettings, own: OwnFields): JobSpec {
  const { labels = {}, delayMs = 0, ...rare } = own;
  return { ...withRare(common, rare), labels, delayMs };
}

/** The job's spec as it was submitted. */
export function wholeSpec(job: Job): JobSpec {
  return { ...job.spec, labels: labelsOf(job), delayMs: job.delayMs };
}

// ── run times ────────────────────────────────────────────────────────────────────────────

/** Older runs fade, so that a kind that has become slow is soon known as slow. */
const runsMax = 1_024;

/** Adds attempts that have ended to the measures of a job and its kind. */
export function noteRuns(job: Job, micros: number, count: number): void {
  // These attempts ended while they waited for a build.
  if (micros === 0 && job.spec.environment) return;
  job.runMicros += micros;
  job.runCount += count;
  noteKindRuns(job.kind, micros, count);
}

export function noteKindRuns(kind: Kind, micros: number, count: number): void {
  kind.runMicros += micros;
  kind.runCount += count;
  while (kind.runCount > runsMax) {
    kind.runMicros = Math.floor(kind.runMicros / 2);
    kind.runCount = Math.floor(kind.runCount / 2);
  }
}
