// Finds the files in an --out directory that the job did not write. The next stage's pattern would read those that are
// left from an earlier run. They may be the only copies, so none is deleted.

import { readdirSync } from "node:fs";
import { dirname, join, relative, resolve, sep } from "node:path";
import { quoted } from "../../lib/tar/format.ts";
import { plural } from "../../text/format.ts";
import type { Cli } from "../invocation/cli.ts";
import { exitCodes } from "../process/exit-codes.ts";
import { savedOutputs } from "./saved-outputs.ts";
import { oneLine } from "./transfer.ts";

const shownMax = 3;

/** Sets the exit code. */
export function checkStaleFiles(cli: Cli, folder: string, written: readonly string[]): void {
  const earlier = savedOutputs(folder, cli.io.env);
  const { stale, others } = staleFiles(folder, written, earlier, process.cwd());
  const found = stale.length > 0 ? stale : others;
  if (found.length === 0) return;
  const shown = found.slice(0, shownMax).map((name) => quoted(name));
  const names = shown.join(", ") + (found.length > shownMax ? " and more" : "");
  const what = plural(found.length, "entry", "entries");
  const fact = `The output directory also contains ${what} that this job did not write: ${names}.`;
  const { warn, fail } = cli.err.symbols;
  if (stale.length === 0)
    return cli.say(`${warn} ${oneLine(fact)} Delete any that are left from an earlier run.`);
  cli.exitCode = exitCodes.failed;
  cli.say(
    `${fail} ${oneLine(fact)} A later step could mistake such entries for this job's outputs, which were saved. Delete them, or use a new directory for --out.`,
  );
}

/** Returns paths relative to `folder`, like those in `earlier`. It looks only into the directories that the job has written to. */
export function staleFiles(
  folder: string,
  written: readonly string[],
  earlier: readonly string[],
  cwd: string,
) {
  const root = resolve(cwd, folder);
  const withParents = (paths: readonly string[], base: string) => {
    const all = new Set<string>();
    for (const path of paths)
      for (let at = resolve(base, path); at.length > root.length; at = dirname(at)) all.add(at);
    return all;
  };
  const own = withParents(written, cwd);
  const others = [...new Set([root, ...[...own].map(dirname)])]
    .flatMap((parent) => visibleIn(parent).map((name) => join(parent, name)))
    .filter((path) => !own.has(path));
  // The current directory and those above it hold the user's own work.
  const isShared = join(cwd, sep).startsWith(join(root, sep));
  const shapes = new Set([...own].map(shapeOf));
  const saved = withParents(isShared ? [] : earlier, root);
  // Names that differ only in their numbers also reveal outputs that another user or an earlier release has saved.
  const isStale = (path: string) => saved.has(path) || shapes.has(shapeOf(path));
  const names = (paths: readonly string[]) => paths.map((path) => relative(root, path)).sort();
  return {
    stale: names(others.filter(isStale)),
    others: isShared ? [] : names(others.filter((path) => !isStale(path))),
  };
}

function shapeOf(path: string): string {
  return path.replaceAll(/\d+/g, "0");
}

function visibleIn(folder: string): string[] {
  try {
    return readdirSync(folder).filter((name) => !name.startsWith("."));
  } catch {
    return []; // A directory may allow writing but not listing.
  }
}
