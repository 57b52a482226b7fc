// What submitters, workers and readers all know about the cache.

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
 * The variables that a cached command does not get. They differ between equal tasks, so they cannot always be in
 * the key. A script that read one unseen would be given the result of another task.
 */
export function withheldVariables(argv: readonly string[]): string[] {
  const isNamed = (name: string) => argv.some((word) => word.includes(name));
  return ["SKEIN_TASK", "SKEIN_SCHEDULED"].filter((name) => !isNamed(name));
}

/**
 * What keeps a result out of the cache: the members of `ctx` that no key covers, output that cannot be replayed, and a
 * request to stop, after which a task may return half of its work.
 */
export const unstoredReasons = [
  "kept",
  "skein",
  "task",
  "labels",
  "stepKey",
  "stdout",
  "stopped",
] as const;
export type UnstoredReason = (typeof unstoredReasons)[number];
