// Detects writes that failed for lack of space, which is recoverable. A full disk, an exhausted quota and a
// file size limit all count.

import { closeSync, openSync, rmSync, statSync, writeSync } from "node:fs";
import { constants } from "node:os";
import { sqliteCode, sqliteCodes, sqliteExtendedCode } from "../sqlite-code.ts";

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

/** SQLITE_CANTOPEN, SQLITE_IOERR_WRITE and SQLITE_IOERR_SHMSIZE can mean a full or a failing disk. */
const unclear: ReadonlySet<number> = new Set([14, 778, 4874]);
/** More than a transaction writes at once. */
const triedBytes = 4 * 1024 * 1024;

/** Checks an error from the database at `path`. If the code is ambiguous, a test write next to it decides. */
export function isSqliteNoSpace(error: unknown, path: string): boolean {
  // SQLite reports SQLITE_FULL for ENOSPC, but not for EDQUOT or EFBIG.
  if (sqliteCode(error) === sqliteCodes.full) return true;
  return unclear.has(sqliteExtendedCode(error)) && !takesMore(path);
}

function takesMore(path: string): boolean {
  const file = `${path}-room`;
  const sizeOf = (name: string) => statSync(name, { throwIfNoEntry: false })?.size ?? 0;
  try {
    const handle = openSync(file, "w", 0o600);
    try {
      // Write at the same offset as the database would, in order to hit any file size limit.
      const end = Math.max(sizeOf(path), sizeOf(`${path}-wal`));
      for (let done = 0; done < triedBytes;) {
        done += writeSync(
          handle,
          Buffer.alloc(triedBytes - done),
          0,
          triedBytes - done,
          end + done,
        );
      }
      return true;
    } finally {
      closeSync(handle);
      rmSync(file, { force: true });
    }
  } catch (error) {
    return !isNoSpace(error);
  }
}
