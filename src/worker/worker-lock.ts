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
  patience?: LockWaitOptions,
): Promise<AsyncDisposable> {
  const foreign = foreignFiles(dataDir, ownPaths);
  if (foreign) {
    const message = `Files of this worker belong to another user, and this one may not write them: ${foreign.names}.`;
    throw new SkeinError("data_unusable", message, {
      hint: `Give them to this user: ${foreign.todo}. Somebody has run Skein there as another user, maybe as root.`,
    });
  }
  const file = join(dataDir, "worker.lock");
  makePrivateDir(dataDir);
  const lock = await waitForFileLock(file, patience);
  if (!lock.taken) {
    const message = `A worker works in ${dataDir} already: ${lock.by}`;
    throw new SkeinError("worker_id_in_use", message, {
      hint: "Give this worker a data directory of its own, or stop the other one.",
    });
  }
  if (!existsSync(file)) {
    // While this process waited, another one removed the folder as unused (left-behind.ts).
    lock.release();
    return lockDataDir(dataDir, patience);
  }
  return { [Symbol.asyncDispose]: async () => lock.release() };
}
