// The fields that each list in the API can be filtered by, the values they accept, and how a term names them.

import { attemptStates, jobPhases, jobStates, shownTaskStates } from "./model.ts";
import { workerStates } from "./model/workers.ts";

export const labelPrefix = "label.";
/** Matches a value under any name. No label is called "*". */
export const anyLabel = `${labelPrefix}*`;

export type FieldKind =
  /** One of a fixed set of words. */
  | { readonly kind: "word"; readonly words: readonly string[] }
  /** Text that must match exactly. */
  | { readonly kind: "text" }
  /** label.NAME=VALUE */
  | { readonly kind: "labels" }
  /** A time, which supports only > and <. */
  | { readonly kind: "time" };

const text = { kind: "text" } as const;
const time = { kind: "time" } as const;
const labels = { kind: "labels" } as const;
const words = (...all: readonly string[]) => ({ kind: "word", words: all }) as const;
const flag = words("true", "false");

/** `unfinished` matches every state except the three final ones. `waiting` appears only in JSON output. */
export const jobStateWords = [...new Set([...jobPhases, ...jobStates, "unfinished"])];
export const taskStateWords = [...new Set([...shownTaskStates, "sleeping", ...jobPhases])].filter(
  (word) => word !== "open",
);

export const filterFields = {
  jobs: {
    state: words(...jobStateWords),
    queue: text,
    task: text,
    /** Only a named job has an app. */
    app: text,
    label: labels,
    by: text,
    created: time,
    ended: time,
    /** The job whose tasks submitted this one as a child. */
    parent: text,
    child: flag,
    /** The job of the task that this one undoes. */
    undoOf: text,
    asks: flag,
    /** A job that has ended has no phase. */
    phase: words(...jobPhases),
    /** Whether the job has `retriedBy`. */
    retried: flag,
    /** Whether a retry has taken over the job's work. Unlike `retried`, this field covers every kind of job. */
    replaced: flag,
    unique: text,
    callerId: text,
    tenant: text,
    schedule: text,
    /** Any of the job's ids, its tenant, or the value of any label. */
    search: text,
    /** The group of a failed job's errors, as `GET /v1/jobs:errors` names it. */
    error: text,
  },
  tasks: { state: words(...taskStateWords), worker: text, reason: text, asks: flag },
  attempts: { state: words(...attemptStates), worker: text, reason: text },
  workers: { state: words(...workerStates), label: labels, pool: text },
  queues: { state: words("paused", "open") },
  events: { kind: text, job: text, worker: text, queue: text, master: text, by: text, at: time },
} as const satisfies Record<string, Readonly<Record<string, FieldKind>>>;

export type FilterResource = keyof typeof filterFields;

/** Formats an equality term for a field, or for a label if the field begins with "label.". */
export function isTerm(field: string, ...values: readonly string[]): string {
  const sign = field.startsWith(labelPrefix) ? "=" : ":";
  return `${field}${sign}${values.map(valueText).join(",")}`;
}

export function stateTerm(state: string): string {
  return isTerm("state", state);
}

/** Adds a term that excludes the jobs that a retry has replaced, unless the filter already selects by that property. */
export function unreplaced(filter = ""): string {
  return hasTerm(filter, /^!?(replaced|retried):/) ? filter : `${filter} replaced:false`.trim();
}

/** Splits a filter into its terms, which need not be valid. A quoted space does not end a term. */
export function splitTerms(filter: string): string[] {
  return filter.match(/(?:"(?:[^"\\]|\\.)*"?|[^\s"])+/gs) ?? [];
}

/** A pattern that begins with `^` cannot mistake a quoted value for a term. */
export function hasTerm(filter: string, pattern: RegExp): boolean {
  return splitTerms(filter).some((term) => pattern.test(term));
}

function valueText(value: string): string {
  return value !== "" && !/[\s,"]/.test(value) ? value : JSON.stringify(value);
}
