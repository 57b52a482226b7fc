// The definitions about the cache that submitters, workers and readers share.

import { SkeinError } from "../errors.ts";

interface Cacheable {
  readonly cache?: unknown;
  readonly gang?: unknown;
  readonly code?: { readonly kind: string; readonly cwd?: string | undefined };
}

/** @throws SkeinError `invalid` */
export function checkCache({ cache, gang, code }: Cacheable): void {
  if (!cache) return;
  const refusal = (why: string, hint: string) =>
    new SkeinError("invalid", `The cache (--cache) ${why}.`, { hint });
  if (code?.kind === "app") {
    const why = "cannot be used with a named task, because its code changes with its app";
    throw refusal(why, "Give the job an id so that it is created only once.");
  }
  if (gang)
    throw refusal("cannot be used with a gang, because all members must run", "Remove the option.");
  if (code?.cwd !== undefined)
    throw refusal("cannot track the files in --cwd", "Send them with --in or --dir instead.");
}

/**
 * If a task's number were always in the key, one inserted input would invalidate all later ones. So it is in the key
 * only if the command, its variables or its input mention it.
 */
export const varyingVariables = ["SKEIN_TASK"] as const;
export type VaryingVariable = (typeof varyingVariables)[number];

/** The variables that hold the number of reserved CPUs, which is in the key on the same condition. */
export const cpuVariables = ["SKEIN_CPUS", "OMP_NUM_THREADS"] as const;

/** A variable whose only purpose is to mention the variables above, on behalf of a program that reads them. */
export const keyedVariablesName = "SKEIN_CACHE_KEY";

/** Begins a log record that warns about all hits of a job. Each worker writes it once per job. */
export const reuseWarningMark = "skein: Reusing results ";

/**
 * What keeps a result out of the cache: the members of `ctx` that no key covers, output that cannot be replayed, a
 * request to stop, after which a task may return half of its work, and directories or written files of the worker.
 */
export const unstoredReasons = [
  "kept",
  "skein",
  "task",
  "labels",
  "tenant",
  "stepKey",
  "stdout",
  "stopped",
  "files",
] as const;
export type UnstoredReason = (typeof unstoredReasons)[number];
