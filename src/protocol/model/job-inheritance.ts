// Applies the column `inherit` of the table of job fields, for the code that derives one job from another (K19).

import type { JobSpec } from "../model.ts";
import type { Inheritance } from "./job-columns.ts";
import { fieldNames, jobFields, type FieldWith } from "./job-fields.ts";

/** The fields that have this rule for this kind of derived job. */
export type FieldWithRule<
  Job extends keyof Inheritance,
  Rule extends Inheritance[Job],
> = FieldWith<{ inherit: Record<Job, Rule> }>;

function fieldsWithRule<Job extends keyof Inheritance>(job: Job, rule: Inheritance[Job]) {
  return fieldNames().filter((field) => jobFields[field].inherit[job] === rule);
}

const ofUniqueRuns = fieldsWithRule("scheduled", "ifUnique");
const ofChildren = fieldsWithRule("child", "default");
const omitted = {
  undo: new Set<string>(fieldsWithRule("undo", "drop")),
  retry: new Set<string>(fieldsWithRule("retry", "drop")),
  scheduled: new Set<string>(ofUniqueRuns),
};

/**
 * The caller overwrites the "custom" fields in a copy. They are not removed here, because a kind's key depends on the
 * order of the fields.
 */
export function inheritedBy(job: keyof typeof omitted, source: JobSpec): JobSpec {
  if (!omitted[job].values().some((field) => field in source)) return source;
  const kept: object = Object.fromEntries(
    Object.entries(source).filter(([field]) => !omitted[job].has(field)),
  );
  return kept as JobSpec; // the table can omit only optional fields
}

/** What a scheduled run also inherits if it has a unique name. */
export function inheritedByUniqueRun(source: JobSpec): Partial<JobSpec> {
  return missingFrom({}, source, ofUniqueRuns);
}

export function inheritedByChild(child: JobSpec, parent: Partial<JobSpec>): Partial<JobSpec> {
  return missingFrom(child, parent, ofChildren);
}

function missingFrom(
  own: Partial<JobSpec>,
  source: Partial<JobSpec>,
  fields: readonly (keyof JobSpec)[],
) {
  const missing: Record<string, unknown> = {};
  for (const field of fields) {
    if (own[field] === undefined && source[field] !== undefined) missing[field] = source[field];
  }
  return missing;
}
