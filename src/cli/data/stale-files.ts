// Warns of the files in an --out directory that the job did not write. They may be left from an earlier run with more
// outputs, and the next stage's pattern would read them. They may also be the user's own, so they are never deleted.

import { readdirSync } from "node:fs";
import { dirname, extname, join, relative, resolve, sep } from "node:path";
import { quoted } from "../../lib/tar/format.ts";
import { plural } from "../../protocol/text.ts";
import type { Cli } from "../invocation/cli.ts";
import { oneLine } from "./transfer.ts";

const shownMax = 3;

export function warnOfStaleFiles(cli: Cli, folder: string, written: readonly string[]): void {
  const stale = staleFiles(folder, written, process.cwd());
  if (stale.length === 0) return;
  const shown = stale.slice(0, shownMax).map((name) => quoted(name));
  const names = shown.join(", ") + (stale.length > shownMax ? " and more" : "");
  const what = plural(stale.length, "entry", "entries");
  const text = `The output directory also contains ${what} that this job did not write: ${names}. Delete any that are left from an earlier run.`;
  cli.say(`${cli.err.symbols.warn} ${oneLine(text)}`);
}

/** Returns paths relative to `folder`. It looks only into the directories that the job has written to. */
export function staleFiles(folder: string, written: readonly string[], cwd: string): string[] {
  const root = resolve(cwd, folder);
  const own = new Set<string>();
  for (const path of written) {
    for (let at = resolve(cwd, path); at.length > root.length; at = dirname(at)) own.add(at);
  }
  const others = [...new Set([root, ...[...own].map(dirname)])]
    .flatMap((parent) => visibleIn(parent).map((name) => join(parent, name)))
    .filter((path) => !own.has(path));
  // The current directory and those above it hold the user's own work.
  const isShared = join(cwd, sep).startsWith(join(root, sep));
  const stale = isShared ? others.filter(resembles(own)) : others;
  return stale.map((path) => relative(root, path)).sort();
}

/** A path resembles outputs that differ from it only in numbers, or several that have its directory and extension. */
function resembles(outputs: ReadonlySet<string>): (path: string) => boolean {
  const shapeOf = (path: string) => path.replaceAll(/\d+/g, "0");
  const kindOf = (path: string) => join(dirname(path), extname(path));
  const shapes = new Set([...outputs].map(shapeOf));
  const counts = new Map<string, number>();
  for (const path of outputs) counts.set(kindOf(path), (counts.get(kindOf(path)) ?? 0) + 1);
  return (path) =>
    shapes.has(shapeOf(path)) || (extname(path) !== "" && (counts.get(kindOf(path)) ?? 0) > 1);
}

function visibleIn(folder: string): string[] {
  try {
    return readdirSync(folder).filter((name) => !name.startsWith("."));
  } catch {
    return []; // A directory may allow writing but not listing.
  }
}
