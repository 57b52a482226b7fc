// The path of a Unix socket is limited to 107 bytes, and that of a slot's folder is too long. A slot can therefore
// have a second folder with a short path. The worker removes both together.

import { lstatSync, mkdirSync, symlinkSync } from "node:fs";
import { join } from "node:path";

export function shortFolder(cookie: string): string {
  return `/tmp/skein-${cookie}`;
}

/**
 * Returns a short path that leads to a location in a slot's folder, so the files stay on the worker's disk. The symlink
 * is not the last component of the path, where `find` and `rm -r` would not follow it. If /tmp cannot be used, the long
 * path is returned.
 */
export function shortPathTo(path: string): string {
  const [, slot, cookie, rest] = /^(.*\/\d+-([0-9a-f]{16}))\/(.*)$/s.exec(path) ?? [];
  if (slot === undefined || cookie === undefined || rest === undefined) return path;
  const folder = shortFolder(cookie);
  const link = join(folder, "s");
  try {
    // This is repeated for each attempt, because /tmp is cleaned from time to time.
    const found = lstatSync(folder, { throwIfNoEntry: false });
    if (!found) mkdirSync(folder, 0o700);
    // Another user may have made it first.
    else if (!found.isDirectory() || found.uid !== process.getuid?.()) return path;
    if (!lstatSync(link, { throwIfNoEntry: false })) symlinkSync(slot, link);
    return join(link, rest);
  } catch {
    return path;
  }
}
