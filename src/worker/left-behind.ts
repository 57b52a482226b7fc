// What workers of other names left in a data directory: the host was renamed, or `skein up` has another number of workers
// now. Outcomes that no master has taken are delivered before the next worker takes work, or that work would be done again.
//
//   L1. The worker that left them delivers them itself: it is started once more, under its name, and leaves at once. So
//       masters judge its reports as after any restart, and it gets no work.
//   L2. One process at a time looks after a data directory: the others wait for it. A folder whose worker lives is left alone.
//   L3. A folder that nobody has used for as long as logs are kept goes, unless something was set aside in it.

import { readdir, rename, rm, stat } from "node:fs/promises";
import { join } from "node:path";
import { takeFileLock, waitForFileLock } from "../lib/file-lock.ts";
import type { Log } from "../lib/log.ts";
import { namePattern } from "../protocol/ids.ts";
import type { RunningWorker } from "./lives.ts";
import { defaultRetention } from "./slots/log-retention.ts";
import { loadSpool } from "./spool.ts";

export interface LeftBehindOptions {
  /** With a folder for each worker. */
  readonly workersDir: string;
  /** The worker that is about to start. */
  readonly own: string;
  readonly log: Log;
  readonly start: (id: string, dataDir: string) => Promise<RunningWorker>;
}

/** Masters that are there take outcomes in less; without any, the spool keeps them for the next start. */
const deliverMs = 10_000;
const unusedMs = defaultRetention.keepMs;

/** Never rejects: a worker must start whatever others left. */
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
    log.warn("what other workers left in this directory could not be looked at", { error });
  }
}

async function lookAfter(id: string, dir: string, options: LeftBehindOptions): Promise<void> {
  const { log, start } = options;
  const spool = join(dir, "spool.skein");
  const usedAt = (await stat(dir)).mtimeMs;
  const hasSpool = await isThere(spool);
  if (!hasSpool && Date.now() - usedAt < unusedMs) return;
  const lock = takeFileLock(join(dir, "worker.lock"));
  if (!lock.taken) return; // L2
  let reports = 0;
  try {
    reports = (await loadSpool(spool, log)).reports.length;
    if (reports === 0) await rm(spool, { force: true });
    if (reports === 0 && Date.now() - usedAt > unusedMs) await remove(dir);
  } finally {
    lock.release();
  }
  if (reports === 0) return;
  log.info("delivering outcomes that another worker of this directory left", { worker: id });
  const worker = await start(id, dir);
  worker.drain(deliverMs);
  await worker.closed;
}

/** Its name is free at once: whoever starts there meanwhile finds its lock gone, and makes the folder anew. */
async function remove(dir: string): Promise<void> {
  if (await isThere(join(dir, "set-aside"))) return;
  const aside = join(dir, "..", `.removed-${Date.now()}-${process.pid}`);
  await rename(dir, aside);
  await rm(aside, { recursive: true, force: true });
}

async function isThere(path: string): Promise<boolean> {
  return (await stat(path).catch(() => undefined)) !== undefined;
}
