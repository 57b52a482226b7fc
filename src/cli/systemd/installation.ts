// Finds the user, the program and the PATH for a service. They must still be valid after a reboot.

import { existsSync, realpathSync } from "node:fs";
import { userInfo } from "node:os";
import { isAbsolute, join } from "node:path";
import { mainFile } from "../daemon/children.ts";
import { usageError } from "../text/errors.ts";

/** Where npx, pnpm dlx, yarn dlx and bunx keep what they download. */
const cachePattern = /\/(?:_npx|pnpm\/dlx|dlx-\d+|bunx-[^/]+)\//;

const lingerDir = "/var/lib/systemd/linger";
const systemUidMax = 999;

/** Prefers the link that the user ran, because an upgrade may move the file behind it. */
export function skeinFile(): string {
  const [, typed = ""] = process.argv;
  const main = lasting(mainFile());
  const isLink = existsSync(typed) && realpathSync(typed) === main;
  return isLink && !cachePattern.test(typed) ? typed : main;
}

/** @throws SkeinError `usage` if the file is in a package runner's cache */
export function lasting(file: string): string {
  if (!cachePattern.test(file)) return file;
  throw usageError(
    `A unit cannot run ${file}: npx and similar tools may clear that cache at any time.`,
    "Install Skein with the first line that `skein invite` prints, and run `skein systemd` without npx.",
  );
}

/** Leaves out relative entries, and those that npm adds for the time of one command. */
export function lastingPath(path: string): string {
  const isKept = (dir: string) =>
    isAbsolute(dir) && !cachePattern.test(dir) && !/\/(?:node_modules\/\.|node-gyp-)bin$/.test(dir);
  return [...new Set(path.split(":").filter(isKept))].join(":");
}

/** By default, logind deletes the IPC objects of all but system users and those who linger (RemoveIPC=). */
export function logoutWarning(uid: number, user: string, lingering = lingerDir): string[] {
  if (uid <= systemUidMax || existsSync(join(lingering, user))) return [];
  return [
    `When ${user} logs out, systemd deletes that user's shared memory and semaphores, which breaks running tasks. ` +
      `Run \`sudo loginctl enable-linger ${user}\`, or run this command as a system user.`,
  ];
}

/** Returns the user's number if the user has no name that every systemd accepts. */
export function userName(): string {
  try {
    const { username, uid } = userInfo();
    return /^[a-z_][\w-]*$/i.test(username) ? username : String(uid);
  } catch {
    return String(process.getuid?.()); // The user has no entry in /etc/passwd.
  }
}
