// The table of a job's fields. The SDK, the command line, the API and the core derive their lists of options from
// it, and the compiler requires a row for every field of `JobSpec`. Validators are in ../job-spec.ts, because the
// core imports this file and must not load zod.
//
// Never reorder the rows. Their order determines the JSON of a submit, which idempotency keys hash, and the JSON of
// a job's own fields, which the state digest and the archive contain. A new row can go anywhere.

import { unlimitedAttempts } from "./unlimited-attempts.ts";
import type { JobSpec } from "../model.ts";

interface Field {
  /**
   * The feature level that a spec needs if the field is set (L11), or a function if that depends on the value. A
   * new field gets the newest level, and a released level never changes.
   */
  readonly level: number | ((spec: Omit<JobSpec, "labels" | "delayMs">) => number);
  readonly scope: Scope;
  readonly source: Source;
}

/**
 * Jobs that agree in all "kind" fields share one stored spec. A field that differs between most jobs must have the
 * scope "job", or each job would create a kind. Changing a released scope changes the state digest.
 */
type Scope = "kind" | "job";

/** Who sets a field, and how. */
type Source =
  /** An option of a submit or an enqueue, with the same name and value in the SDK, the CLI, the API and the spec. */
  | "plain"
  /** An option of a submit or an enqueue whose name or value is converted, such as a duration. */
  | "converted"
  /** An option of a task's definition, which a submit or an enqueue can override. `policySpec` converts it. */
  | "policy"
  /** Like "policy", but named tasks cannot have it. */
  | "unnamedPolicy"
  /** Part of a submit's body, but not an option in the SDK. */
  | "body"
  /** Set only by the master. */
  | "master";

export const jobFields = {
  task: { scope: "kind", source: "body", level: 1 },
  code: {
    scope: "kind",
    source: "body",
    level: ({ code }) => {
      if (code.kind !== "app") return 1;
      return code.retry?.backoffListMs ? 10 : 7;
    },
  },
  encoding: { scope: "kind", source: "body", level: 1 },
  ifClientGone: { scope: "kind", source: "body", level: 1 },
  namespace: { scope: "kind", source: "body", level: 1 },
  group: { scope: "kind", source: "body", level: 1 },
  undo: { scope: "kind", source: "body", level: 8 },
  undoRetry: { scope: "kind", source: "body", level: 10 },
  keysFrom: { scope: "kind", source: "body", level: 10 },
  by: { scope: "kind", source: "master", level: 1 },
  serves: { scope: "kind", source: "master", level: 4 },
  hook: { scope: "kind", source: "master", level: 7 },
  mixes: { scope: "kind", source: "master", level: 8 },

  queue: { scope: "kind", source: "policy", level: 1 },
  priority: { scope: "kind", source: "policy", level: 1 },
  needs: { scope: "kind", source: "policy", level: 1 },
  timeouts: { scope: "kind", source: "policy", level: 1 },
  retry: {
    scope: "kind",
    source: "policy",
    level: ({ retry }) => {
      if (retry.attempts === unlimitedAttempts || retry.backoffListMs) return 10;
      return retry.memoryMax === undefined ? 1 : 7;
    },
  },
  // Only the key is stored per job. The other fields belong to the kind.
  concurrency: {
    scope: "job",
    source: "policy",
    level: ({ concurrency }) => {
      if (concurrency?.hold) return 9;
      return concurrency?.rate === undefined ? 1 : 5;
    },
  },
  onFailure: {
    scope: "kind",
    source: "policy",
    level: ({ onFailure }) => (onFailure === "ask" ? 5 : 1),
  },
  fenced: { scope: "kind", source: "policy", level: 1 },
  scratch: { scope: "kind", source: "policy", level: 3 },
  gang: { scope: "kind", source: "policy", level: 5 },
  perSlot: { scope: "kind", source: "policy", level: 7 },
  environment: { scope: "kind", source: "unnamedPolicy", level: 7 },
  cache: { scope: "kind", source: "unnamedPolicy", level: 7 },

  labels: { scope: "job", source: "converted", level: 1 },
  delayMs: { scope: "job", source: "converted", level: 1 },
  traceparent: { scope: "job", source: "master", level: 1 },
  after: {
    scope: "job",
    source: "converted",
    level: ({ after }) => (after.some(({ on }) => on !== undefined) ? 5 : 1),
  },
  unique: { scope: "job", source: "plain", level: 5 },
  uniqueScope: { scope: "job", source: "plain", level: 8 },
  overlap: { scope: "job", source: "plain", level: 5 },
  delayMaxMs: { scope: "job", source: "converted", level: 10 },
  debouncedMs: { scope: "job", source: "master", level: 10 },
  tenant: { scope: "job", source: "plain", level: 7 },
  childOf: { scope: "job", source: "master", level: 5 },
  undoOf: { scope: "job", source: "master", level: 8 },
  scheduled: { scope: "job", source: "master", level: 5 },
  origin: { scope: "job", source: "master", level: 8 },
  callKey: { scope: "job", source: "master", level: 8 },
  datesFrom: { scope: "job", source: "master", level: 11 },
  parentRank: { scope: "job", source: "master", level: 9 },
  firstRun: { scope: "job", source: "master", level: 10 },
  resumes: { scope: "job", source: "master", level: 10 },
  releases: { scope: "job", source: "master", level: 11 },
  parent: { scope: "job", source: "body", level: 1 },
  retryOf: { scope: "job", source: "master", level: 1 },
} as const satisfies Record<keyof JobSpec, Field>;

type Rows = typeof jobFields;

/** The names of the fields with one of these sources and scopes. */
export type FieldName<From extends Source = Source, In extends Scope = Scope> = {
  [Name in keyof Rows]: Rows[Name] extends { source: From; scope: In } ? Name : never;
}[keyof Rows];

export type NameInScope<In extends Scope> = FieldName<Source, In>;

/** Lists the matching fields in the order of the table. A filter that is omitted matches every field. */
export function fieldNames<From extends Source = Source, In extends Scope = Scope>({
  sources,
  scope,
}: { readonly sources?: readonly From[]; readonly scope?: In } = {}): FieldName<From, In>[] {
  const rows = Object.entries(jobFields)
    .filter(([, row]) => sources?.some((source) => source === row.source) ?? true)
    .filter(([, row]) => scope === undefined || row.scope === scope);
  return rows.map(([name]) => name as FieldName<From, In>); // Object.entries loses the key types
}

export const plainNames = fieldNames({ sources: ["plain"] });
export const policyNames = fieldNames({ sources: ["policy"] });

/** The options that differ between most jobs. The API validates them per job, and all others once per kind. */
export const ownOptionNames = fieldNames({
  sources: ["plain", "converted", "policy"],
  scope: "job",
});
