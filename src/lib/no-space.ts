// Whether it was lack of space that made a write fail: that passes as soon as something is deleted. A full disk, a quota
// that is used up and a limit on the size of files are alike in this.

import { closeSync, openSync, rmSync, statSync, writeSync } from "node:fs";
import { constants } from "node:os";

const noSpace: ReadonlySet<string> = new Set(["ENOSPC", "EDQUOT", "EFBIG"]);

/** Of what Node's file functions throw. */
export function isNoSpace(error: unknown): boolean {
  return noSpace.has(systemCode(error));
}

/** Like "ENOENT"; "" of what is no error of the system. Node has no name for EDQUOT: its code is "Unknown system error -122". */
export function systemCode(error: unknown): string {
  if (!(error instanceof Error) || !("code" in error)) return "";
  const isQuota = "errno" in error && error.errno === -constants.errno.EDQUOT;
  return isQuota ? "EDQUOT" : String(error.code);
}

/** SQLITE_FULL; of the reasons above SQLite calls only ENOSPC so. */
const full = 13;
/** SQLITE_CANTOPEN, SQLITE_IOERR_WRITE and SQLITE_IOERR_SHMSIZE: for lack of space, or because the disk fails. */
const unclear: ReadonlySet<number> = new Set([14, 778, 4874]);
/** More than a transaction writes at once. */
const triedBytes = 4 * 1024 * 1024;

/** Of what SQLite throws about the database at `path`. Where its code leaves it open, a write beside it tells. */
export function isSqliteNoSpace(error: unknown, path: string): boolean {
  const code = error instanceof Error && "errcode" in error ? Number(error.errcode) : 0;
  return (code & 0xff) === full || (unclear.has(code) && !takesMore(path));
}

function takesMore(path: string): boolean {
  const file = `${path}-room`;
  const sizeOf = (name: string) => statSync(name, { throwIfNoEntry: false })?.size ?? 0;
  try {
    const handle = openSync(file, "w", 0o600);
    try {
      // As far from its beginning as the database's own writes: a limit on the size of files counts from there.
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
