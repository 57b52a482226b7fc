// Reads --grace, the time that a worker's running tasks have to finish after a stop signal.

import { parseDuration } from "../../protocol/policy/units.ts";
import { usageError } from "../text/errors.ts";

const dayMs = 86_400_000;

/** @throws SkeinError `invalid` or `usage` */
export function graceMsOf({ grace = "10s" }: { readonly grace?: string | undefined }): number {
  const ms = parseDuration(grace, "--grace");
  // For a drain, 0 means no deadline.
  if (ms <= dayMs) return Math.max(1, ms);
  throw usageError("--grace can be a day at most.", "For longer tasks, use `skein worker drain`.");
}

/** For whoever starts a worker with these words, and must not kill it sooner. */
export function graceMsAmong(words: readonly string[] = []): number {
  const at = words.lastIndexOf("--grace");
  return graceMsOf({ grace: at === -1 ? undefined : words[at + 1] });
}
