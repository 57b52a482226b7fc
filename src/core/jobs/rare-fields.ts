// The own fields that most jobs lack. A job that has none uses its kind's settings as they are.

import type { JobSpec } from "../../protocol/model.ts";

export interface RareFields extends Partial<Pick<JobSpec, RareName>> {
  /** The name of the concurrency key. Its limit and rate belong to the kind. */
  readonly key?: string;
}

type RareName =
  | "traceparent"
  | "after"
  | "tenant"
  | "unique"
  | "overlap"
  | "childOf"
  | "undoOf"
  | "scheduled"
  | "parent"
  | "origin"
  | "retryOf";
