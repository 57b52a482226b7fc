// Refuses SQLite versions and file locations that could lose acknowledged writes (J6). `connection.ts`
// checks the connection's settings.

import { accessSync, constants, existsSync, mkdirSync, statSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { byNumber, fileSystemOf, type FileSystem } from "../../lib/files/file-systems.ts";
import { syncFolderSync } from "../../lib/files/whole-file.ts";
import { JournalHalt } from "../halt.ts";

/** The first SQLite without the WAL-reset race that can corrupt a database with two writers. */
const versionMin = [3, 51, 3] as const;

export function checkSqliteVersion(version: string): void {
  const parts = version.split(".").map(Number);
  const at = versionMin.findIndex((least, index) => (parts[index] ?? 0) !== least);
  if (at === -1 || (parts[at] ?? 0) > (versionMin[at] ?? 0)) return;
  throw new JournalHalt("preflight", {
    what: `SQLite ${version} is too old for a journal`,
    why: `versions before ${versionMin.join(".")} can corrupt a WAL when two connections write to it`,
    todo: "Install a newer Node, or one that is built with its own SQLite",
  });
}

/** Creates the folder if it is missing. Throws if the location is unsafe or unusable. */
export function checkLocation(path: string, fileSystemType?: number): FileSystem {
  const folder = dirname(resolve(path));
  makeFolder(folder);
  const found = fileSystemType === undefined ? fileSystemOf(folder) : byNumber(fileSystemType);
  if (found.kind === "shared") {
    throw unusablePath(path, `${folder} is on a shared file system (${found.name})`, {
      todo:
        "Put the journal on a local disk, with --data DIR or SKEIN_DATA; for masters on several " +
        "machines, use PostgreSQL or etcd",
    });
  }
  try {
    accessSync(folder, constants.W_OK | constants.X_OK);
  } catch (cause) {
    throw unusablePath(path, `the directory ${folder} is not writable`, { cause, todo: ownIt });
  }
  if (existsSync(path)) checkFile(path);
  return found;
}

function checkFile(path: string): void {
  if (!statSync(path).isFile()) {
    throw unusablePath(path, "it is not a regular file", {
      todo: "Specify a file, not a directory",
    });
  }
  try {
    accessSync(path, constants.R_OK | constants.W_OK);
  } catch (cause) {
    throw unusablePath(path, "the file is not readable and writable", { cause, todo: ownIt });
  }
}

const ownIt = "Run as a user with write access, or choose another location";

export function unusablePath(
  path: string,
  why: string,
  { todo, cause }: { todo: string; cause?: unknown },
): JournalHalt {
  return new JournalHalt("preflight", {
    what: `cannot open a journal at ${path}`,
    why,
    todo,
    cause,
  });
}

/** A new folder is only durable once its parent is fsynced, so folders are created one at a time. */
function makeFolder(folder: string): void {
  if (existsSync(folder)) return;
  const parent = dirname(folder);
  makeFolder(parent);
  try {
    mkdirSync(folder);
    syncFolderSync(parent);
  } catch (cause) {
    if (existsSync(folder)) return; // Another master made it at the same moment.
    throw unusablePath(folder, "the directory cannot be created", { cause, todo: ownIt });
  }
}
