// Packs the files that an attempt keeps besides its outputs into one archive, so that their number has no limit.

import { realpathSync, writeFileSync } from "node:fs";
import { rm, writeFile } from "node:fs/promises";
import { join, posix } from "node:path";
import { quoted } from "../../../lib/tar/format.ts";
import { innerTarget, packFolder } from "../../../lib/tar/pack.ts";
import { type FoundEntry, outsideLinkText } from "./command-outputs.ts";

const notesName = "skipped.txt";

/** The keys of `parts` are directories in the attempt's `folder`, and in the archive. */
export async function packKept(
  folder: string,
  parts: Readonly<Record<string, readonly FoundEntry[]>>,
  to: string,
): Promise<void> {
  const root = realpathSync.native(folder);
  const chosen = new Set<string>();
  const notes: string[] = [];
  for (const [part, entries] of Object.entries(parts)) {
    for (const { name, stats } of entries) {
      const path = `${part}/${name}`;
      if (stats.isSymbolicLink() && innerTarget(root, path) === undefined)
        notes.push(`${quoted(path)} ${outsideLinkText(join(root, path))}.\n`);
      else if (stats.isFile() || stats.isDirectory() || stats.isSymbolicLink())
        for (let at = path; at !== "." && !chosen.has(at); at = posix.dirname(at)) chosen.add(at);
    }
  }
  try {
    if (notes.length > 0) {
      writeFileSync(join(root, notesName), notes.join(""), { flag: "wx" });
      chosen.add(notesName);
    }
    await writeFile(to, packFolder(root, { skip: (path) => !chosen.has(path) }));
  } catch (error) {
    await rm(to, { force: true });
    throw error;
  }
}
