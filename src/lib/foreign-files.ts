// Files of a data directory that this process may not use: somebody ran Skein there as another user, mostly as root
// "just to try". Found at the start, for later each part would fail by itself, again and again, in words of its own.

import { accessSync, constants, readdirSync, statSync } from "node:fs";
import type { Stats } from "node:fs";
import { userInfo } from "node:os";
import { join } from "node:path";

export interface ForeignFiles {
  /** "/data/masters/m1/logs, /data/token and 12 more". */
  readonly names: string;
  /** The command that mends it. */
  readonly todo: string;
}

/** A start is to stay quick. */
const looksMax = 5_000;
const shownMax = 3;

/**
 * Looks at `paths` within the data directory `root`, and at all below those that end in a slash. Undefined when nothing
 * was found. What belongs to this user, or is not there, is never foreign, whatever its mode.
 */
export function foreignFiles(root: string, paths: readonly string[]): ForeignFiles | undefined {
  const found: string[] = [];
  const waiting = paths.map((path) => join(root, path));
  for (let looks = 0; looks < waiting.length && looks < looksMax; looks++) {
    const path = waiting[looks] ?? "";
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

/** Undefined too for what lies in a folder that is closed to this user: that one is found by itself. */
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
    // A read-only disk is another matter.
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
