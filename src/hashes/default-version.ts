// The version of a hosted worker that was given none. Masters recognize such workers by it, so it must not change.

import { createHash } from "node:crypto";

/** A closure cannot be hashed, so only a change of the tasks' names or settings is a new version. */
export function defaultVersion(tasks: readonly unknown[]): string {
  return createHash("sha256").update(JSON.stringify(tasks)).digest("hex").slice(0, 12);
}
