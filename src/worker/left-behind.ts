// Handles the folders that workers with other ids left in a data directory, for example after the host was
// renamed or `skein up` was given fewer workers. Their unrecorded outcomes are delivered before the next
// worker takes work. Otherwise those tasks would run again.
//
// - The old worker delivers its own outcomes. It is started under its old id and drained immediately, so
//   masters treat its reports as after any restart and assign it nothing.
// - One process at a time cleans up a data directory. The folder of a live worker is not touched.
// - A folder that is unused for the log retention period is removed, unless it has set-aside outcomes, kept
//   files or blobs. Masters free the blobs.

import { readdir, rename, rm, stat } from "node:fs/promises";
import { join } from "node:path";
import type { Clock } from "../lib/clock.ts";
import {
  allowRemoval,
  holderIn,
  takeFileLock,
  waitForFileLock,
  type FileLock,
} from "../lib/files/file-lock.ts";
import { fileSystemOf } from "../lib/files/file-systems.ts";
import type { Log } from "../lib/log.ts";
import { namePattern } from "../protocol/ids.ts";
import type { RunningWorker } from "./incarnations.ts";
import { defaultRetention } from "./logs/log-retention.ts";
import { loadSpool } from "./reports/spool.ts";

export interface LeftBehindOptions {
  /** The directory that contains one folder per worker. */
  readonly workersDir: string;
  /** The worker that is about to start. */
  readonly own: string;
  readonly log: Log;
  readonly retentionClock: Pick<Clock, "wall">;
  /** Undefined if the token is good for one id only. The outcomes then stay in their folder. */
  readonly start: ((id: string, dataDir: string) => Promise<RunningWorker>) | undefined;
}

/** Enough time for reachable masters. Otherwise the spool keeps the outcomes for the next start. */
const deliverMs = 10_000;
const unusedMs = defaultRetention.keepMs;

/** Never rejects, because leftovers must not keep a worker from starting. */
export async function deliverLeftBehind(options: LeftBehindOptions): Promise<void> {
  const { workersDir, own, log } = options;
  try {
    const turn = await waitForFileLock(join(workersDir, ".left-behind"), { graceMs: deliverMs });
    if (!turn.taken) return;
    try {
      const entries = await readdir(workersDir, { withFileTypes: true });
      const others = entries.filter((entry) => entry.isDirectory() && namePattern.test(entry.name));
      const ids = others.map(({ name }) => name).filter((id) => id !== own);
      await Promise.all(ids.map((id) => lookAfter(id, join(workersDir, id), options)));
    } finally {
      turn.release();
    }
  } catch (error) {
    log.warn("failed to check for data left by other workers in this directory", { error });
  }
}

async function lookAfter(id: string, dir: string, options: LeftBehindOptions): Promise<void> {
  const { log, start, retentionClock } = options;
  const spool = join(dir, "spool.skein");
  const isOld = retentionClock.wall() - (await stat(dir)).mtimeMs > unusedMs;
  const hasSpool = await isThere(spool);
  if (!hasSpool && !isOld) return;
  const lockFile = join(dir, "worker.lock");
  // A network file system may keep its locks per host, and so hide that this worker is running elsewhere.
  const isHeldElsewhere = (await isThere(lockFile)) && holderIn(lockFile).pid === undefined;
  if (isHeldElsewhere && fileSystemOf(dir).kind === "shared") return;
  const lock = takeFileLock(lockFile);
  if (!lock.taken) return; // that worker is running
  let reports = 0;
  try {
    reports = (await loadSpool(spool, log)).reports.length;
    if (reports === 0) await rm(spool, { force: true });
    if (reports === 0 && isOld) await remove(dir, lock, log);
  } finally {
    lock.release();
  }
  if (reports === 0 || !start) return;
  log.info("delivering outcomes left by another worker in this directory", { worker: id });
  const worker = await start(id, dir);
  worker.drain(deliverMs, "it has delivered its outcomes", { leavesBlobs: true });
  await worker.closed;
}

/** Renames the folder first. A worker that starts there meanwhile finds its lock gone and recreates it. */
async function remove(dir: string, lock: FileLock, log: Log): Promise<void> {
  // If that worker has crashed, the files of its commands are still in its slots.
  const { killLeftovers } = await import("./slots/parent/slot-folder.ts");
  killLeftovers(dir, log);
  for (const name of ["set-aside", "kept"]) if (await isThere(join(dir, name))) return;
  const { listBlobFiles } = await import("../payloads/blobs/blob-files.ts");
  if ((await listBlobFiles(join(dir, "blobs"))).length > 0) return;
  const aside = join(dir, "..", `.removed-${Date.now()}-${process.pid}`);
  allowRemoval(lock);
  await rename(dir, aside);
  await rm(aside, { recursive: true, force: true });
}

async function isThere(path: string): Promise<boolean> {
  return (await stat(path).catch(() => undefined)) !== undefined;
}
