// Finds the variables of a Slurm job that a line or its local scripts use. Here they would be empty, so that tasks
// would share a scratch directory or a shard.

import { listed } from "../../protocol/text.ts";
import type { Submitter } from "./exported-names.ts";
import { inheritedUses } from "./script-variables.ts";

/** The exceptions configure Slurm's own commands. */
const ofJob = /^SLURM_(?!CONF|CLUSTERS|JWT|TIME_FORMAT)/;
/** A default lets a script run outside Slurm. That of an array's variable would still choose the wrong share of the work. */
const withDefault = /\$\{(?!SLURM_ARRAY)\w+(?=:?[-=+])/g;

/** Scripts derive seeds and ports from these ids, so they must be numbers. */
const jobNumber = "16#${SKEIN_JOB:0:7}";
const replacements = new Map([
  ["SLURM_ARRAY_TASK_ID", "{}"],
  ["SLURM_ARRAY_JOB_ID", `$((${jobNumber}))`],
  ["SLURM_JOB_ID", `$((${jobNumber} + SKEIN_TASK))`],
  ["SLURM_JOBID", `$((${jobNumber} + SKEIN_TASK))`],
  ["SLURM_SUBMIT_DIR", '"$PWD"'],
  ["SLURM_CPUS_PER_TASK", "$SKEIN_CPUS"],
  ["SLURM_TMPDIR", '"$TMPDIR"'],
]);

export interface UnsetVariables {
  readonly problem: string;
  /** The text with which a line of --bash can begin. */
  readonly assignments: string;
}

export function unsetSlurmVariables(
  line: string,
  known: readonly string[],
  { passed = [], scripts = [] }: Submitter,
): UnsetVariables | undefined {
  const isWanted = (name: string) => ofJob.test(name) && !passed.includes(name);
  const withoutDefaults = scripts.map((script) =>
    script.isShell ? { ...script, text: script.text.replace(withDefault, "$${_") } : script,
  );
  const uses = inheritedUses(line, known, withoutDefaults, isWanted);
  if (uses.length === 0) return undefined;
  const user = uses[0]?.script?.name ?? "the line";
  const names = [...new Set(uses.map(({ name }) => name))];
  const valueOf = (name: string) => {
    const value = replacements.get(name);
    // Bash rejects the brackets, so the advice cannot be pasted without a value.
    return value === undefined || (value === "{}" && !known.includes("")) ? "<value>" : value;
  };
  return {
    problem: `${user} uses ${listed(names.map((name) => `$${name}`))}, which Skein does not set.`,
    assignments: `export ${names.map((name) => `${name}=${valueOf(name)}`).join(" ")};`,
  };
}
