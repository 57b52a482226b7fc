// Kept files are those that a command wrote, but that are not its outputs. An attempt stores them as one directory. A
// success names it in its result, so that the cache and a resumed map keep it. A failure reports it beside its outcome.
// If a success does not become its task's outcome, the job keeps its entire result in the same way.

import type { KeptPayload } from "../model.ts";

/** The name of that directory in a result. Releases before 0.12.0 treat it as an output, so it is hidden. */
export const keptName = ".skein-kept";

/** Below this feature level, the journal cannot hold the files of a failure, and they stay on the worker's disk. */
export const keptLevel = 12;

/** The variable with the names that are not kept from the working directory, separated by slashes. */
export const excludeVariable = "SKEIN_EXCLUDE";

/**
 * Stands for $SKEIN_OUT in the arguments of a command with its own working directory. Nothing can be
 * created below this path, so the command fails on an older worker, which does not replace it.
 */
export const outMark = "/dev/null/SKEIN_OUT";

/** Inside a string, the quotes would be escaped. */
const keptField = /,"kept":\{"\$skein":"File"[^{}]*"name":"\.skein-kept"[^{}]*\}/g;

/** Removes the kept files from all results of commands in a value, so that only outputs are downloaded or passed on. */
export function withoutKept(json: string): string {
  return json.includes(keptName) ? json.replace(keptField, "") : json;
}

/** A task that an operator has marked as succeeded may have any value. */
export function keptIn(result: unknown): KeptPayload | undefined {
  const { name, hash, size } = Object(Object(result).kept);
  return name === keptName ? { hash, size } : undefined;
}
