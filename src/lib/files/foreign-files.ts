// Finds files in a data directory that this process may not use, usually because Skein once ran there as
// root. Checking at startup gives one clear error instead of repeated failures in every component.

import { accessSync, constants, readdirSync, statSync, type Stats } from "node:fs";
import { userInfo } from "node:os";
import { join } from "node:path";

export interface ForeignFiles {
  /** "/data/masters/m1/logs, /data/token and 12 more". */
  readonly names: string;
  /** The command that fixes the ownership. */
  readonly todo: string;
}

/** Limits the scan so that startup stays fast. */
const checksMax = 5_000;
const shownMax = 3;

/**
 * Checks `paths` within the data directory `root`, recursively for those that end in a slash. Returns
 * undefined if all are usable. Missing files and this user's own files never count, regardless of their mode.
 */
export function foreignFiles(root: string, paths: readonly string[]): ForeignFiles | undefined {
  const found: string[] = [];
  const waiting = paths.map((path) => join(root, path));
  for (let checks = 0; checks < waiting.length && checks < checksMax; checks++) {
    const path = waiting[checks] ?? "";
    const stats = statsOf(path);
    if (!stats) continue;
    if (isForeign(path, stats)) found.push(path.replace(/\/$/, ""));
    else if (stats.isDirectory() && path.endsWith("/")) waiting.push(...entriesOf(path));
  }
  if (found.length === 0) return undefined;
  const more = found.length > shownMax ? ` and ${found.length - shownMax} more` : "";
  const names = found.slice(0, shownMax).join(", ") + more;
  return { names, todo: `sudo chown -R ${ownName()} ${quoted(root)}` };
}

/** Also returns undefined inside an inaccessible folder. That folder is reported instead. */
function statsOf(path: string): Stats | undefined {
  try {
    return statSync(path);
  } catch {
    return undefined;
  }
}

function isForeign(path: string, stats: Stats): boolean {
  if (stats.uid === process.getuid?.()) return false;
  const { R_OK, W_OK, X_OK } = constants;
  try {
    accessSync(path, stats.isDirectory() ? R_OK | W_OK | X_OK : R_OK | W_OK);
    return false;
  } catch (error) {
    // A read-only disk is not an ownership problem.
    return (error as NodeJS.ErrnoException).code === "EACCES";
  }
}

function entriesOf(folder: string): string[] {
  const entries = readdirSync(folder, { withFileTypes: true });
  return entries.map((entry) => join(folder, entry.name) + (entry.isDirectory() ? "/" : ""));
}

function ownName(): string {
  try {
    return userInfo().username;
  } catch {
    return String(process.getuid?.() ?? "USER"); // a container's user may have no name
  }
}

function quoted(path: string): string {
  return /^[\w./:@%+=-]+$/.test(path) ? path : `'${path.replaceAll("'", "'\\''")}'`;
}
