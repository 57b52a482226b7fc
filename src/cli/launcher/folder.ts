// Prepares an application's data directory, and explains why a master cannot use it.

import { accessSync, constants, existsSync, realpathSync, statfsSync } from "node:fs";
import { join } from "node:path";
import { fileSystemOf } from "../../lib/files/file-systems.ts";
import { isNoSpace, systemCode } from "../../lib/files/no-space.ts";
import { makePrivateDir } from "../../lib/files/private-files.ts";
import { takesMore } from "../../lib/files/sqlite-code.ts";
import { makeWholeSync } from "../../lib/files/whole-file.ts";
import { foldersIn } from "../../locations/master-addresses.ts";
import { isStateDir, pointerName, statePointerName } from "../../locations/project-data.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { launcherDir, packagesName } from "../connection/project.ts";

/** What a new volume or a checkout may have in a folder that is otherwise empty. */
const harmless = [
  ".gitignore",
  ".gitkeep",
  ".keep",
  ".DS_Store",
  "lost+found",
  pointerName,
  statePointerName,
  packagesName,
];
/** SQLite opens paths of up to 512 bytes, and the names of a master's files need the rest. */
const pathBytesMax = 460;
/** A master that has run out of inodes frees a few as it exits. */
const inodesMin = 32;

export function prepareFolder(dataDir: string): void {
  const names = foldersIn(dataDir);
  const foreign = names.find((name) => !harmless.includes(name));
  // The folder is about to be hidden from Git and from other users.
  if (foreign !== undefined && !names.some((name) => name === "launcher" || name === "masters")) {
    throw new SkeinError("invalid", `${dataDir} contains other files, such as ${foreign}.`, {
      hint: `Give Skein a folder of its own, such as ${join(dataDir, ".skein")}.`,
    });
  }
  try {
    makePrivateDir(launcherDir(dataDir));
    accessSync(launcherDir(dataDir), constants.W_OK);
    makePrivateDir(dataDir);
    const ignore = join(dataDir, ".gitignore");
    if (!existsSync(ignore)) makeWholeSync(ignore, "*\n");
  } catch (cause) {
    if (isNoSpace(cause)) throw diskFull(dataDir, cause);
    const message = `The data directory ${dataDir} cannot be written (${systemCode(cause)}).`;
    const hint = isStateDir(dataDir)
      ? "Set XDG_STATE_HOME to a folder that this user can write, or give `data` a path."
      : "Choose a folder that this user can write. A container needs a volume for it.";
    throw new SkeinError("data_unusable", message, { hint, cause });
  }
  checkLocation(realpathSync.native(dataDir));
}

function checkLocation(dir: string): void {
  const bytes = Buffer.byteLength(dir);
  if (bytes > pathBytesMax) {
    const message = `The path of the data directory is too long for SQLite: it has ${bytes} bytes, and the limit is ${pathBytesMax}.`;
    throw new SkeinError("invalid", message, { hint: `Give \`data\` a shorter path than ${dir}.` });
  }
  const found = fileSystemOf(dir);
  if (found.kind !== "shared") return;
  const message = `The data directory ${dir} is on a shared file system (${found.name}), where SQLite's locks are not reliable.`;
  throw new SkeinError("invalid", message, {
    hint: "Give `data` a folder on a local disk. In a container, use a named volume instead of a bind mount. In WSL, use the Linux home directory instead of /mnt/c.",
  });
}

/** Whether the disk lacks the bytes or inodes for a start. Only a write reveals a quota. */
export function isDiskFull(dataDir: string, bytesMin = 0): boolean {
  if (!existsSync(dataDir)) return false;
  // A file system that has no such limit, or does not expose it, reports a total of 0.
  const { blocks, bavail, bsize, files, ffree } = statfsSync(dataDir);
  if ((blocks > 0 && bavail * bsize < bytesMin) || (files > 0 && ffree < inodesMin)) return true;
  return !takesMore(join(launcherDir(dataDir), "disk"));
}

/** A full disk is an outage, which `start` and every call wait out. */
export function diskFull(dataDir: string, cause?: unknown): SkeinError {
  const message = `The master in ${dataDir} is unavailable, because the disk is full: it has no space, inodes or quota left.`;
  const hint = "Free up space, but delete nothing in that folder. Work then resumes automatically.";
  return new SkeinError("unreachable", message, { hint, cause });
}
