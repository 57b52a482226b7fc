// Detects writes that failed for lack of space, which is recoverable. A full disk, an exhausted quota and a
// file size limit all count.

import { constants } from "node:os";

const noSpace: ReadonlySet<string> = new Set(["ENOSPC", "EDQUOT", "EFBIG"]);

/** Checks an error from Node's file functions. */
export function isNoSpace(error: unknown): boolean {
  return noSpace.has(systemCode(error));
}

/** Returns a code like "ENOENT", or "" if there is none. Node calls EDQUOT "Unknown system error -122". */
export function systemCode(error: unknown): string {
  if (!(error instanceof Error) || !("code" in error)) return "";
  const isQuota = "errno" in error && error.errno === -constants.errno.EDQUOT;
  return isQuota ? "EDQUOT" : String(error.code);
}

/**
 * Checks another program's output for the system's out-of-space messages, because its exit code does not show the
 * cause.
 */
export function saysNoSpace(output: string): boolean {
  return /ENOSPC|No space left on device|quota exceeded/i.test(output);
}
