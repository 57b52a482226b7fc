// A kind is what many jobs have in common: their spec without the per-job fields. The state holds each kind once
// (kind-table.ts), and measures how long its tasks run. The term is internal, and never shown to users.

import type { JobSpec, Labels } from "../../protocol/model.ts";
import { fieldNames } from "../../protocol/model/job-fields.ts";
import type { Job, JobSettings, Kind } from "../state.ts";
import { rareNames, type RareFields } from "./rare-fields.ts";

/** What a job adds to its kind. Fields at their default are absent. */
export type OwnFields = RareFields & Partial<Pick<JobSpec, "labels" | "delayMs">>;

const nothing: readonly never[] = [];
export const noLabels = "{}";

const commonNames = fieldNames({ scope: "kind" });
const ownNames: ReadonlySet<string> = new Set(fieldNames({ scope: "job" }));

/** The part of a spec that belongs to its kind. Its JSON is the kind's key, so the fields keep their order. */
export function commonOf(spec: JobSpec): JobSettings {
  const concurrency = spec.concurrency && { ...spec.concurrency, key: "" };
  // Every spec has these own fields, so the kind has placeholders for them.
  const placeholders = { concurrency, after: nothing, parent: null, retryOf: null };
  const common: Record<string, unknown> = {};
  for (const name of Object.keys(spec)) {
    if (!ownNames.has(name) || name in placeholders) common[name] = spec[name as keyof JobSpec];
  }
  // The casts only restore the key types.
  return Object.assign(common as JobSettings, placeholders);
}

/**
 * Whether both specs are copies of one, apart from their own fields. Then they have the same kind. The API keeps one
 * validated spec for each task, so this usually saves building the kind's key.
 */
export function isCopyOf(a: JobSettings, b: JobSettings): boolean {
  const [one, other] = [a.concurrency, b.concurrency];
  // A job with a rate is rare, and slow anyway.
  if (one?.limit !== other?.limit || one?.rate !== other?.rate) return false;
  if (one?.hold !== other?.hold) return false;
  for (const name of commonNames) if (a[name] !== b[name]) return false;
  return true;
}

export function rareOf(spec: JobSettings): RareFields | null {
  let rare: Record<string, unknown> | null = null;
  for (const name of rareNames) {
    const value = spec[name];
    const isSet = name === "after" ? spec.after.length > 0 : value !== undefined && value !== null;
    if (isSet) (rare ??= {})[name] = value;
  }
  if (spec.concurrency) (rare ??= {})["key"] = spec.concurrency.key;
  return rare;
}

export function withRare(common: JobSettings, rare: RareFields | null): JobSettings {
  if (rare === null) return common;
  const { key = "", ...fields } = rare;
  const concurrency = common.concurrency && { ...common.concurrency, key };
  return { ...common, ...fields, concurrency };
}

/** Labels as a job keeps them. One string takes less memory than an object and its values. */
export function labelsText(labels: Labels): string {
  const text = JSON.stringify(labels);
  return text === noLabels ? noLabels : text;
}

export function labelsOf({ labels }: Pick<Job, "labels">): Labels {
  return JSON.parse(labels) as Labels; // `labelsText` wrote it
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
