// Installs a copy of another master's files in this master's folder, all of them or none (A6). The copy may come
// from a peer, a cluster checkpoint or a backup.
//
// No order of plain renames is safe. The old archive is corrupt without its WAL, the new one is corrupt with it, and
// an archive is useless without a snapshot that it reaches. So the files are first gathered in one folder, whose
// rename commits the install. Moving them into place can then be repeated after a crash.

import { existsSync } from "node:fs";
import { mkdir, readdir, rename, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { renameDurably, syncFolder } from "../../lib/files/whole-file.ts";

/** Verified and fsynced files on the folder's disk, by the relative path that each one gets. */
export type StagedFiles = Readonly<Record<string, string>>;

const stagingName = "installing.draft";
const committedName = "installing";
/** The folders of copies in transit. */
export const temporaryNames = ["incoming", "outgoing", "archive-copies", "repair", stagingName];

/** If a file that is replaced is open, `whileClosed` must close it around the move. */
export async function install(
  dir: string,
  files: StagedFiles,
  whileClosed = (move: () => Promise<void>) => move(),
): Promise<void> {
  const staging = join(dir, stagingName);
  await rm(staging, { recursive: true, force: true });
  await mkdir(staging, { recursive: true, mode: 0o700 });
  for (const [name, file] of Object.entries(files)) {
    await rename(file, join(staging, encodeURIComponent(name)));
  }
  await syncFolder(staging);
  await renameDurably(staging, join(dir, committedName));
  await whileClosed(() => moveIntoPlace(dir));
}

/** Completes a committed install, and deletes the copies that a crash left behind. No file may be open yet. */
export async function recoverInstall(dir: string): Promise<void> {
  if (existsSync(join(dir, committedName))) await moveIntoPlace(dir);
  for (const name of temporaryNames) await rm(join(dir, name), { recursive: true, force: true });
}

async function moveIntoPlace(dir: string): Promise<void> {
  const committed = join(dir, committedName);
  for (const name of await readdir(committed)) {
    const to = join(dir, decodeURIComponent(name));
    await mkdir(dirname(to), { recursive: true });
    for (const suffix of ["-wal", "-shm"]) await rm(`${to}${suffix}`, { force: true });
    await syncFolder(dir);
    await renameDurably(join(committed, name), to);
  }
  await rm(committed, { recursive: true });
  await syncFolder(dir);
}
