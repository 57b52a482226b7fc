// The per-job fields that most jobs lack. A job that has none uses its kind's settings unchanged.

import type { JobSpec } from "../../protocol/model.ts";
import { fieldNames, type NameInScope } from "../../protocol/model/job-fields.ts";

export interface RareFields extends Partial<Pick<JobSpec, RareName>> {
  /** The name of the concurrency key. Its limit and rate belong to the kind. */
  readonly key?: string;
}

/** Labels and the delay are fields of the job itself, and `key` stands for the concurrency. */
const storedApart = ["labels", "delayMs", "concurrency"] as const;

type RareName = Exclude<NameInScope<"job">, (typeof storedApart)[number]>;

export const rareNames = fieldNames({ scope: "job" }).filter(
  (name): name is RareName => !storedApart.some((other) => other === name),
);
