// Remembers which cluster a worker's blobs belong to. A leader deletes every blob that its journal does not
// know, so a worker that is pointed at another cluster would lose what may be the last copies.
//
//   <worker>/blobs-owner                 the id of the journal that the worker has worked for last
//   <worker>/set-aside/blobs-<journal>   the blobs that it had when it left that cluster

import { link, mkdir, readFile, rename, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { unlessMissing } from "../../lib/files/missing.ts";
import { systemCode } from "../../lib/files/no-space.ts";
import { syncFolder, writeWhole } from "../../lib/files/whole-file.ts";
import type { Log } from "../../lib/log.ts";
import { blobFile, listBlobFiles, type BlobId } from "./blob-files.ts";

const ownerFile = (workerDir: string): string => join(workerDir, "blobs-owner");

export function ownerOf(workerDir: string): Promise<string | undefined> {
  return unlessMissing(readFile(ownerFile(workerDir), "utf8"));
}

/**
 * Sets the blobs of the previous cluster aside, and returns those that came back for this one. The previous
 * ones also stay in the store, because a cluster that was restored from a backup has a new id and needs them.
 * After a crash, the next call finishes the work.
 */
export async function changeOwner(
  workerDir: string,
  journalId: string,
  log: Log,
): Promise<BlobId[]> {
  const store = join(workerDir, "blobs");
  const asideFor = (id: string) => join(workerDir, "set-aside", `blobs-${encodeURIComponent(id)}`);
  const before = await ownerOf(workerDir);
  if (before !== undefined && before !== journalId) {
    const folder = asideFor(before);
    const { length: blobs } = await linkAll(store, folder);
    const hint = "Delete the directory if this worker will not return to that cluster.";
    if (blobs > 0) log.warn("quarantined blobs from another cluster", { blobs, folder, hint });
  }
  if (before !== journalId) await writeWhole(ownerFile(workerDir), journalId);
  const back = await linkAll(asideFor(journalId), store);
  await rm(asideFor(journalId), { recursive: true, force: true });
  return back;
}

async function linkAll(from: string, to: string): Promise<BlobId[]> {
  const blobs = await listBlobFiles(from);
  if (blobs.length === 0) return blobs;
  const folders = new Set(blobs.map((blob) => dirname(blobFile(to, blob))));
  for (const folder of folders) await mkdir(folder, { recursive: true, mode: 0o700 });
  for (const blob of blobs) {
    const [source, target] = [blobFile(from, blob), blobFile(to, blob)];
    // Some file systems have no hard links.
    await link(source, target).catch(async (error: unknown) => {
      if (systemCode(error) !== "EEXIST") await rename(source, target);
    });
  }
  for (const folder of [...folders, to, dirname(to)]) await syncFolder(folder);
  return blobs;
}
