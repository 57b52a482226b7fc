// Identifies the code that has written a record, for an undo's `mayHaveRun` and for the record of a parsed input.

import { hash } from "node:crypto";

/** `code` is an app's version, or the hash of its files or of a bundle. */
export function codeDigest(code: string): string {
  return hash("sha256", code, "base64url").slice(0, 8);
}

/** An empty digest stands for unknown code. */
export function isSameCode(one: string, other: string): boolean {
  return one !== "" && one.split(".")[0] === other.split(".")[0];
}

/** Until 0.11.0, a digest had further parts for the machine and its environment. */
export function isOfEarlierRelease(digest: string): boolean {
  return digest.includes(".");
}
