// The data directory and the id of `skein master --database`. PostgreSQL has everything, so the directory is a cache.
//
// - Without --data it is temporary. Its master removes it on exit, and the next start removes those of killed masters.
// - Masters may share a directory that was given. Each takes the first free id lock, and so finds a warm cache.

import { existsSync, lstatSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { allowRemoval, takeFileLock, type FileLock } from "../../lib/files/file-lock.ts";
import { isNoSpace, systemCode } from "../../lib/files/no-space.ts";
import { makePrivateDir } from "../../lib/files/private-files.ts";
import { foldersIn } from "../../locations/master-addresses.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { defaultMasterId } from "./master-id.ts";

export interface CacheFolder extends Disposable {
  readonly data: string;
  readonly id: string;
}

const prefix = "skein-master-cache-";
/** Marks a directory as temporary. A directory from --data has no such file, so it is never removed. */
const ownerFile = (dir: string) => join(dir, "temporary");

/** @throws SkeinError `data_unusable` */
export function openCacheFolder(given: string | undefined, url: string): CacheFolder {
  try {
    return given === undefined ? temporary(url) : shared(given, url);
  } catch (cause) {
    throw unwritable(given, cause);
  }
}

/** Explains a failed write during a master's start. Node's own error may not even have a path. */
export function explainCacheError(given: string | undefined, error: unknown): unknown {
  return isNoSpace(error) || systemCode(error) === "EROFS" ? unwritable(given, error) : error;
}

function unwritable(given: string | undefined, cause: unknown): SkeinError {
  const why = isNoSpace(cause) ? "no space, inodes or quota left" : systemCode(cause);
  const message = `The master cannot write its cache in ${given ?? tmpdir()} (${why}).`;
  const hint =
    "Specify a writable directory with free space in --data or SKEIN_DATA. It need not be persistent.";
  return new SkeinError("data_unusable", message, { hint, cause });
}

function temporary(url: string): CacheFolder {
  for (const name of foldersIn(tmpdir())) {
    if (name.startsWith(prefix)) removeIfAbandoned(join(tmpdir(), name));
  }
  const data = mkdtempSync(join(tmpdir(), prefix));
  const lock = lockNew(data);
  const dispose = () => {
    process.off("exit", dispose);
    remove(data, lock);
  };
  // An uncaught error or a second signal skips the disposal.
  process.on("exit", dispose);
  return { data, id: defaultMasterId(data, url), [Symbol.dispose]: dispose };
}

function lockNew(dir: string): FileLock {
  try {
    const lock = takeFileLock(ownerFile(dir));
    if (lock.taken) return lock;
    throw new Error(`${dir} is locked by ${lock.by}`);
  } catch (error) {
    // Without its owner's file, no later start would remove it.
    rmSync(dir, { recursive: true, force: true });
    throw error;
  }
}

function shared(data: string, url: string): CacheFolder {
  if (!existsSync(data)) makePrivateDir(data);
  const first = defaultMasterId(data, url);
  const { ordinal, lock } = takeIdLock(data);
  return {
    data,
    id: ordinal === 1 ? first : `${first}-${ordinal}`,
    [Symbol.dispose]: () => lock.release(),
  };
}

function takeIdLock(dir: string): { readonly ordinal: number; readonly lock: FileLock } {
  for (let ordinal = 1; ; ordinal++) {
    const lock = takeFileLock(join(dir, `seat-${ordinal}`));
    if (lock.taken) return { ordinal, lock };
  }
}

function removeIfAbandoned(dir: string): void {
  try {
    const found = lstatSync(dir);
    const isOwn = found.isDirectory() && found.uid === (process.getuid?.() ?? found.uid);
    // A master writes this file once it has the lock, so a folder that is just being created is safe.
    if (!isOwn || !existsSync(ownerFile(dir))) return;
    const lock = takeFileLock(ownerFile(dir));
    if (lock.taken) remove(dir, lock);
  } catch {
    // Another starting master has removed it.
  }
}

function remove(dir: string, lock: FileLock): void {
  allowRemoval(lock);
  try {
    rmSync(dir, { recursive: true, force: true, maxRetries: 3 });
  } catch {
    // A leftover cache must not hide the reason for the exit.
  }
  lock.release();
}
