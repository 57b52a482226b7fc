// Measures the disk of a master's data directory, and how much of it Skein takes. Adding up Skein's files is slow,
// so that happens only while `DiskFull` is raised, and at most once a minute. The calls that run on an idle master are
// synchronous, because each asynchronous call would wake two threads.

import { existsSync, statfsSync } from "node:fs";
import { lstat, opendir } from "node:fs/promises";
import { join } from "node:path";
import type { Clock } from "../../../lib/clock.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import { temporaryNames } from "../../storage/install.ts";

export interface Space {
  readonly usedBytes: number;
  readonly freeBytes: number;
  /** The part of `usedBytes` that temporary copies take, such as those for a backup or a cluster checkpoint. */
  readonly temporaryBytes?: number;
  /** Absent until Skein's files have been added up, and if they are too many. */
  readonly ownBytes?: number | undefined;
}

export interface Folders {
  readonly dataDir: string;
  /** This master's folder in the data directory, which holds its temporary copies. */
  readonly ownDir: string;
}

const scanMs = 60_000;

export class DiskSpace {
  readonly #dir: string;
  readonly #ownDir: string;
  readonly #clock: Clock;
  #space: Space | undefined;
  #isPolling = false;
  #scannedAt = -Infinity;

  constructor({ dataDir, ownDir }: Folders, clock: Clock) {
    this.#dir = dataDir;
    this.#ownDir = ownDir;
    this.#clock = clock;
  }

  /** Undefined before the first measurement. */
  get space(): Space | undefined {
    return this.#space;
  }

  /** Measures the disk, unless that is under way. The result is immediate if there are no files to add up. */
  poll(isAlert: boolean): void {
    if (this.#isPolling) return;
    this.#isPolling = true;
    void this.#measure(isAlert)
      // A deleted folder has its own alert, so the last measurement is kept.
      .catch(() => {})
      .finally(() => (this.#isPolling = false));
  }

  async #measure(isAlert: boolean): Promise<void> {
    // A copy may grow or be deleted between the two measurements, so it is measured before and after.
    const copies = temporaryFoldersIn(this.#ownDir);
    const before = copies.length > 0 ? await bytesIn(copies) : 0;
    const { blocks, bfree, bavail, bsize } = statfsSync(this.#dir);
    // Some file systems do not report their size.
    if (blocks === 0) return;
    const after = copies.length > 0 ? await bytesIn(temporaryFoldersIn(this.#ownDir)) : 0;
    const temporaryBytes = Math.max(before, after);
    const disk = { usedBytes: (blocks - bfree) * bsize, freeBytes: bavail * bsize, temporaryBytes };
    this.#space = { ...disk, ownBytes: this.#space?.ownBytes };
    if (!isAlert || this.#clock.now() - this.#scannedAt < scanMs) return;
    this.#space = { ...disk, ownBytes: await bytesUnder(this.#dir) };
    this.#scannedAt = this.#clock.now();
  }
}

/** These folders exist only while they are in use. */
function temporaryFoldersIn(dir: string): string[] {
  return temporaryNames.map((name) => join(dir, name)).filter((one) => existsSync(one));
}

async function bytesIn(folders: readonly string[]): Promise<number> {
  let bytes = 0;
  for (const folder of folders) bytes += (await bytesUnder(folder).catch(() => 0)) ?? 0;
  return bytes;
}

/** Follows no links, and stays on the folder's disk. Files may be deleted meanwhile. */
async function bytesUnder(root: string): Promise<number | undefined> {
  const { dev } = await lstat(join(root, "./"));
  const folders = [root];
  let [bytes, files] = [0, 0];
  for (const folder of folders) {
    for await (const { name } of await opendir(folder).catch(() => [])) {
      if (++files > pastLimits.alertFilesMax) return undefined;
      const path = join(folder, name);
      const found = await lstat(path).catch(() => undefined);
      if (found?.dev !== dev) continue;
      if (found.isDirectory()) folders.push(path);
      else bytes += (found.blocks * 512) / found.nlink;
    }
  }
  return bytes;
}
