// The lists of options that follow from the table of job fields. Each is computed once, and has the table's order.

import { fieldNames, jobFields, type FieldName, type Rows } from "./job-fields.ts";

type OptionField = FieldName<"submit" | "policy" | "unnamedPolicy">;

/** The row of an option. `field` is its name in the spec, and `name` is the one that users write. */
export type OptionRow<Columns = unknown> = Extract<
  { [Field in OptionField]: Rows[Field] & { readonly field: Field } }[OptionField],
  Columns
>;

export const optionRows = fieldNames({ sources: ["submit", "policy", "unnamedPolicy"] }).map(
  // The compiler does not see that each field gets its own row.
  (field) => ({ ...jobFields[field], field }) as OptionRow,
);

export function namesOf<Row extends OptionRow>(rows: readonly Row[]): Row["name"][] {
  return rows.map(({ name }) => name);
}

/** The options that a named job can have. */
export const enqueueOptions: readonly OptionRow<{ source: "submit" | "policy" }>[] =
  optionRows.filter((row) => row.source !== "unnamedPolicy");

export const durationOptions: readonly OptionRow<{ unit: "duration" | "delay" }>[] =
  optionRows.filter((row) => row.unit === "duration" || row.unit === "delay");

/** The options of a task's definition. */
export const definitionOptionNames = namesOf(optionRows.filter((row) => row.source !== "submit"));

/** Those of them that a named task can have. */
export const policyNames = namesOf(optionRows.filter((row) => row.source === "policy"));

/** The options that no definition has, and that have the same name and value in the spec. */
export const plainNames = namesOf(
  optionRows
    .filter((row) => row.source === "submit")
    .filter((row) => row.unit === "none" || row.unit === "text"),
);

/** The options that differ between most jobs, by their names in the spec. The API validates all others once per kind. */
export const ownOptionNames = fieldNames({ sources: ["submit", "policy"], scope: "job" });

/** The options that `ctx.invoke` or a schedule rejects. */
export function refusedOptions<Job extends "child" | "scheduled">(job: Job) {
  return optionRows.filter(
    (row): row is OptionRow<{ inherit: Record<Job, "refuse"> }> => row.inherit[job] === "refuse",
  );
}

/** Maps the name or the field of each option to a value. */
export function recordOf<Row extends OptionRow, Key extends "name" | "field", const Value>(
  rows: readonly Row[],
  key: Key,
  valueOf: (row: Row) => Value,
): Record<Row[Key], Value> {
  const entries = rows.map((row) => [row[key], valueOf(row)] as const);
  return Object.fromEntries(entries) as Record<Row[Key], Value>; // Object.fromEntries loses the key types
}
