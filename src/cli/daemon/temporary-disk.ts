// Decides whether a data directory may disappear with its container or at a reboot (B15).

import { existsSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { volatileName } from "../../lib/files/file-systems.ts";
import type { Io } from "../process/io.ts";
import { usageError } from "../text/errors.ts";

/**
 * SKEIN_DISK takes precedence, because a volume such as an emptyDir looks like any other disk.
 * @throws SkeinError `usage`
 */
export function isTemporaryDisk(dir: string, env: Io["env"], { isCache = false } = {}): boolean {
  const declared = env["SKEIN_DISK"];
  if (declared === "temporary" || declared === "durable") return declared === "temporary";
  if (declared) {
    const hint = 'Set it to "temporary" or "durable", or unset it.';
    throw usageError(`SKEIN_DISK: ${JSON.stringify(declared)} is not a valid kind of disk.`, hint);
  }
  return isCache || volatileName(nearestExisting(resolve(dir))) !== undefined;
}

const nearestExisting = (path: string): string =>
  existsSync(path) || dirname(path) === path ? path : nearestExisting(dirname(path));
