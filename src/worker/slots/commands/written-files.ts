// Finds what a command has created or changed in its temporary working directory. For a command without files, this
// costs one listing of an empty directory.

import { lstatSync, readdirSync } from "node:fs";
import { dirname, join, posix } from "node:path";
import { withSlashes } from "../../../lib/platform/paths.ts";
import { recordPlaced, stateOf } from "../common/placed-files.ts";
import { type FoundEntry, listEntries, makeReadable } from "./command-outputs.ts";
import type { AttemptMirrors } from "./mirror-input.ts";

/** Python writes this whenever it imports a module that was sent along. */
const alwaysExcluded = "__pycache__";
const toolFolders = new Set(["node_modules", ".git"]);
/** The second is the mark of the Cache Directory Tagging Specification, which Cargo, uv and pytest follow. */
const toolMarks = new Set(["pyvenv.cfg", "CACHEDIR.TAG"]);

/** Call this before the command starts. The returned function lists the entries that differ from then. */
export function watchForWrites(
  folder: string,
  excluded: readonly string[],
  placed?: Pick<AttemptMirrors, "listingOf">,
): () => FoundEntry[] {
  const before = placed && statesIn(folder, placed);
  if (before?.size) recordPlaced(dirname(folder), before);
  return () =>
    listIfPresent(folder, new Set([alwaysExcluded, ...excluded])).filter(
      ({ name, stats }) => before?.get(name) !== stateOf(stats),
    );
}

/** A command may remove or lock a directory that it was given. */
export function listIfPresent(folder: string, skipped?: ReadonlySet<string>): FoundEntry[] {
  try {
    return listEntries(folder, skipped);
  } catch {
    const stats = lstatSync(folder, { throwIfNoEntry: false });
    if (!stats?.isDirectory()) return [];
    makeReadable(folder, stats);
    return listEntries(folder, skipped);
  }
}

/**
 * Separates the directories that tools maintain. They are kept, but are no outputs: they often exceed the limit on
 * files, differ between tasks, and would overwrite the user's own.
 */
export function splitByProducts(written: readonly FoundEntry[]) {
  const marked = new Set<string>();
  for (const { name } of written)
    if (toolMarks.has(posix.basename(name))) marked.add(posix.dirname(name));
  const isOfTool = (name: string): boolean =>
    name !== "." &&
    (marked.has(name) || toolFolders.has(posix.basename(name)) || isOfTool(posix.dirname(name)));
  const { own = [], byProducts = [] } = Object.groupBy(written, ({ name }) =>
    isOfTool(name) ? "byProducts" : "own",
  );
  return { own, byProducts };
}

/** Directories, sockets and pipes have no content of their own. */
export function hasContent(entries: readonly FoundEntry[]): boolean {
  return entries.some(({ stats }) => stats.isFile() || stats.isSymbolicLink());
}

function statesIn(root: string, placed: Pick<AttemptMirrors, "listingOf">): Map<string, string> {
  const states = new Map<string, string>();
  const names = readdirSync(root);
  for (const name of names) {
    const path = join(root, name);
    const stats = lstatSync(path);
    states.set(name, stateOf(stats));
    if (!stats.isDirectory()) continue;
    // A mirror may be a large tree, and has just been listed.
    const listing = placed.listingOf(path);
    for (const entry of listing?.slice(1) ?? [])
      states.set(`${name}/${withSlashes(entry.name)}`, stateOf(entry.stats));
    if (!listing) for (const child of readdirSync(path)) names.push(`${name}/${child}`);
  }
  return states;
}
