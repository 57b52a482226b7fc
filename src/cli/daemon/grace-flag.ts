// Reads --grace, the time that a worker's running tasks have to finish after a stop signal.

import { parseDuration } from "../../protocol/units/sizes.ts";
import type { Io } from "../process/io.ts";
import { usageError } from "../text/errors.ts";

const dayMs = 86_400_000;

interface GraceFlag {
  readonly grace?: string | undefined;
}

/** Fills in SKEIN_GRACE for a missing --grace. @throws like `graceMsOf` */
export function withGrace<Flags extends GraceFlag>(flags: Flags, env: Io["env"]): Flags {
  const grace = env["SKEIN_GRACE"];
  if (flags.grace !== undefined || !grace) return flags;
  graceMsOf({ grace }, "SKEIN_GRACE");
  return { ...flags, grace };
}

/** @throws SkeinError `invalid` or `usage` */
export function graceMsOf({ grace = "10s" }: GraceFlag, name = "--grace"): number {
  const ms = parseDuration(grace, name);
  // For a drain, 0 means no deadline.
  if (ms <= dayMs) return Math.max(1, ms);
  throw usageError(`${name} cannot exceed one day.`, "For longer tasks, use `skein worker drain`.");
}

/** Finds the grace period in a worker's arguments, for a parent process that must not kill the worker sooner. */
export function graceMsAmong(words: readonly string[] = [], env: Io["env"] = {}): number {
  const at = words.lastIndexOf("--grace");
  return graceMsOf(withGrace({ grace: at === -1 ? undefined : words[at + 1] }, env));
}
