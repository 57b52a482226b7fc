// Checks a backup file without restoring it. Its metadata has only the hashes of what it lacks, so the names come
// from its own state. That works for the backups of every version.

import { existsSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { BackupEnd } from "./backup.ts";
import { archiveGapOf, gapsOf, type Gap } from "./blobs.ts";
import { foldAll } from "./fold.ts";
import { unpack } from "./pack.ts";

/** Verifies every hash, and returns what the backup lacks. @throws SkeinError `data_unusable` */
export async function checkBackupFile(file: string): Promise<Gap[]> {
  const names = new Set<string>();
  const noteName = (name: string) => {
    names.add(name);
    return false;
  };
  // The hash has matched, so backup.ts wrote this.
  const end = (await unpack(file, "", noteName)) as Partial<BackupEnd>;
  const { journalId = "", lacks = [], missing, leftOut = 0 } = end;
  // Version 0.1.0 wrote only `lacks`.
  if ((missing ?? lacks.length - leftOut) <= 0) return archiveGapOf(end);
  const folder = await mkdtemp(join(tmpdir(), "skein-backup-"));
  try {
    await unpack(file, folder, (name) => name === "snapshot.skein" || name.startsWith("history/"));
    const snapshot = join(folder, "snapshot.skein");
    using folded = await foldAll({
      dir: folder,
      snapshot: existsSync(snapshot) ? snapshot : undefined,
      history: join(folder, "history"),
      journalId,
    });
    return [...archiveGapOf(end), ...gapsOf(folded.state, (hash) => names.has(`payloads/${hash}`))];
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}
