// Allows one worker per data directory. Two would share a spool, slot folders, and bundles.

import { existsSync } from "node:fs";
import { join } from "node:path";
import { waitForFileLock, type LockWaitOptions } from "../lib/files/file-lock.ts";
import { foreignFiles } from "../lib/files/foreign-files.ts";
import { makePrivateDir } from "../lib/files/private-files.ts";
import { SkeinError } from "../protocol/errors.ts";

/** The paths whose owner is checked. Files that tasks leave inside slot folders may belong to any user. */
const ownPaths = [
  "",
  "spool.skein",
  "worker.lock.db",
  "blobs",
  "bundles",
  "logs",
  "results",
  "slots",
];

/** Takes the lock, or throws an error that names its holder. Dispose the result to release it. */
export async function lockDataDir(
  dataDir: string,
  wait?: LockWaitOptions,
): Promise<AsyncDisposable> {
  const foreign = foreignFiles(dataDir, ownPaths);
  if (foreign) {
    const message = `Some of this worker's files belong to another user and are not writable: ${foreign.names}.`;
    throw new SkeinError("data_unusable", message, {
      hint: `Change their owner: ${foreign.todo}. Skein was run there as another user, possibly root.`,
    });
  }
  const file = join(dataDir, "worker.lock");
  makePrivateDir(dataDir);
  const lock = await waitForFileLock(file, wait);
  if (!lock.taken) {
    const message = `Another worker is already using ${dataDir}: ${lock.by}`;
    throw new SkeinError("worker_id_in_use", message, {
      hint: "Use a separate data directory for this worker, or stop the other one.",
    });
  }
  if (!existsSync(file)) {
    // While this process waited, another one removed the folder as unused (left-behind.ts).
    lock.release();
    return lockDataDir(dataDir, wait);
  }
  return { [Symbol.asyncDispose]: async () => lock.release() };
}
