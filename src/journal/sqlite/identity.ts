// Reads the identity of a journal's file: its inode and its birth time. A copy often gets the inode of the file that was
// deleted to make room for it, so the inode alone is not enough. The device, the path and the ctime are left out,
// because a redeploy, a rename or a chown changes them.

import { realpathSync, statSync, type BigIntStats } from "node:fs";
import { dirname } from "node:path";
import { keepsInodes } from "../../lib/files/file-systems.ts";
import type { Identity } from "../journal.ts";

type Times = Pick<BigIntStats, "birthtimeNs" | "ctimeNs">;

/** Call this while the journal is open. */
export function fileIdentity(path: string): Identity {
  const folder = dirname(realpathSync(path));
  const file = statSync(path, { bigint: true });
  return {
    ...(keepsInodes(folder) && { inode: String(file.ino) }),
    ...(hasBirthTime(file, statSync(folder, { bigint: true })) && {
      birth: String(file.birthtimeNs),
    }),
  };
}

/**
 * Without a birth time, Node reports zero or the ctime. A file that was just copied may really have two equal times,
 * but its folder has changed since, when the WAL was created.
 */
export function hasBirthTime(file: Times, folder: Times): boolean {
  return file.birthtimeNs > 0n && [file, folder].some((one) => one.birthtimeNs !== one.ctimeNs);
}
