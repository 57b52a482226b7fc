// Finds the jobs that a resumed map continues: those with its owner, directory, command and environment (K17).

import { resumeLabel } from "../../../../protocol/compute/resume.ts";
import { savedVariablesName } from "../../../../protocol/compute/saved-variables.ts";
import { excludeVariable } from "../../../../protocol/data/kept-files.ts";
import { isSentLayout } from "../../../../values/layout.ts";
import { fieldIs } from "../../../../protocol/filter.ts";
import { labelPrefix } from "../../../../protocol/filter-fields.ts";
import type { JobSpec, JobState } from "../../../../protocol/model.ts";
import { withoutChecks } from "../../../../text/shell/wrapped-command.ts";
import type { JobJson } from "../../../storage/archive/job-json.ts";
import type { ApiContext } from "../../http/handler.ts";
import { matchingJobs } from "../matching-jobs.ts";
import { checkNotDeleted, isNotFound, storedJob } from "../lookup.ts";

export type MapSpec = Pick<JobSpec, "by" | "labels" | "code" | "environment">;

/** With --here, 0.11.0 put these into the job. */
const earlierHereVariables = ["VIRTUAL_ENV", "CONDA_PREFIX", "CONDA_DEFAULT_ENV"];

/** Yields the newest first. A manual retry is among them, because it has the spec of its job. */
export async function* sameJobs(
  context: ApiContext,
  spec: MapSpec,
  states: readonly JobState[],
  upTo?: number,
): AsyncGenerator<JobJson> {
  const terms = [
    fieldIs("by", spec.by),
    fieldIs(labelPrefix + resumeLabel, spec.labels[resumeLabel] ?? ""),
  ];
  for (const { number } of await matchingJobs(context, terms, states, { upTo })) {
    const job = await unlessDeleted(context, number);
    if (!job) continue;
    const ignored = ignoredVariables(spec, job.spec);
    if (commandOf(job.spec, ignored) === commandOf(spec, ignored)) yield job;
  }
}

/** The names that a resume excludes, but that may be among the outputs of an earlier job of its map. */
export function newlyExcluded({ code }: MapSpec, earlier: MapSpec): string[] {
  if (code.kind !== "command" || hasVariable(earlier, excludeVariable)) return [];
  return code.env[excludeVariable]?.split("/") ?? [];
}

function hasVariable({ code }: MapSpec, name: string): boolean {
  return code.kind === "command" && name in code.env;
}

function ignoredVariables(spec: MapSpec, earlier: MapSpec): string[] {
  const isAdded = (name: string) => hasVariable(spec, name) && !hasVariable(earlier, name);
  const isOnSharedDisk = spec.code.kind === "command" && spec.code.cwd !== undefined;
  return [
    // These differ in the next terminal. The CLI compares the saved variables.
    ...(isOnSharedDisk ? ["PATH", savedVariablesName] : []),
    ...(isAdded(savedVariablesName) ? earlierHereVariables : []),
    // Results from which nothing was excluded lack no file that the resume asks for.
    ...(isAdded(excludeVariable) ? [excludeVariable] : []),
  ];
}

/** Leaves out what only decides where and when the command runs, so a resume may have more memory or time. */
function commandOf(spec: MapSpec, ignored: readonly string[]): string | undefined {
  if (spec.code.kind !== "command") return undefined;
  const { argv, fill, cwd, stdin, pieces, env } = spec.code;
  const variables = Object.entries(env)
    .filter(([name]) => !ignored.includes(name))
    .sort(([a], [b]) => (a < b ? -1 : 1));
  const names = sentContents(spec).map(([name]) => name);
  const environment = environmentOf(spec);
  const command = withoutChecks(argv);
  return JSON.stringify([command, fill, cwd, stdin, pieces, variables, names, environment]);
}

/**
 * What the user has asked for. A layer's hash also covers Skein's own scripts, which differ between releases, and an upgrade
 * must not make a map forget its successes.
 */
function environmentOf({ environment }: MapSpec) {
  const layers = environment?.layers.map(({ name, files, prepare = [] }) => [
    files.map((file) => [file.name, file.hash, file.encoding, !!file.executable]),
    // The others are `sh -c SCRIPT NAME ARGUMENT…`.
    name === "prepare" ? withoutChecks(prepare)[2] : prepare.slice(3),
  ]);
  return [layers, environment?.revision];
}

/** The name and the hash of each file of --in and --dir. */
export function sentContents({ code }: MapSpec): [string, string][] {
  const files = (code.kind === "command" && code.files) || [];
  return files.filter((file) => !isSentLayout(file)).map((one) => [one.name, one.hash]);
}

export function hasSameContents(one: MapSpec, other: MapSpec): boolean {
  return JSON.stringify(sentContents(one)) === JSON.stringify(sentContents(other));
}

async function unlessDeleted(context: ApiContext, number: number): Promise<JobJson | undefined> {
  try {
    await checkNotDeleted(context, number);
    return await storedJob(context, number);
  } catch (error) {
    if (isNotFound(error)) return undefined;
    throw error;
  }
}
