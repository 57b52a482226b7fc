// Prunes a package-lock.json to the entries that the given packages need on any platform.
//
// The requested packages move to the top level, even if they were nested in a workspace or another package. Each entry
// then requires exactly the versions that it had, so npm needs neither the project's overrides nor its peer dependency
// settings.

import { posix } from "node:path";
import { type Manifest, needsOf } from "../../files/installed-packages.ts";
import type { Labels } from "../../protocol/model.ts";
import { invalid } from "./layer-plan.ts";

export interface Locked extends Manifest {
  readonly resolved?: string;
  readonly link?: boolean;
  readonly hasInstallScript?: boolean;
}

/** The entries by their paths, such as "node_modules/sharp". */
export type Lock = Readonly<Record<string, Locked>>;

/** Only a cycle of conflicting versions nests this deep. */
const pathLengthMax = 2_000;

/** Resolves a package by searching the same folders as Node does. */
export function pathIn(lock: object, from: string, name: string): string | undefined {
  return foldersAbove(from)
    .map((folder) => posix.join(folder, "node_modules", name))
    .find((path) => path in lock);
}

function foldersAbove(path: string): string[] {
  return path === "." ? [path] : [path, ...foldersAbove(posix.dirname(path))];
}

/** `roots` maps names to paths. `check` sees each entry that is kept, or that is missing. */
export function cutLock(
  lock: Lock,
  roots: Labels,
  project: Manifest,
  check: (name: string, path: string | undefined) => void,
): Lock {
  const origins: Record<string, string> = {};
  const packages: Record<string, Locked> = {};
  const queue = [""];
  for (const at of queue) {
    const origin = origins[at];
    const entry = origin === undefined ? project : (lock[origin] ?? {});
    const dependencies: Record<string, string> = {};
    const optionalDependencies: Record<string, string> = {};
    for (const name of Object.keys(origin === undefined ? roots : needsOf(entry))) {
      const path = origin === undefined ? roots[name] : pathIn(lock, origin, name);
      const isOptional = entry.optionalDependencies?.[name] !== undefined;
      if (path !== undefined || (!isOptional && entry.dependencies?.[name])) check(name, path);
      if (path === undefined) continue;
      (isOptional ? optionalDependencies : dependencies)[name] = exactly(name, lock[path] ?? {});
      const location = locationFor(origins, at, name, path);
      if (!(location in origins)) queue.push(location);
      origins[location] = path;
    }
    const kept = Object.entries(entry).filter(([key]) => at && !/^(dev|peer|optional)/.test(key));
    packages[at] = { ...Object.fromEntries(kept), dependencies, optionalDependencies };
  }
  const required = new Set([""]);
  for (const at of required)
    for (const name of Object.keys(packages[at]?.dependencies ?? {}))
      required.add(pathIn(packages, at, name) ?? "");
  return Object.fromEntries(
    queue.map((at) => [at, { ...packages[at], ...(!required.has(at) && { optional: true }) }]),
  );
}

export function exactly(alias: string, { name = alias, version = "" }: Manifest): string {
  return name === alias ? version : `npm:${name}@${version}`;
}

/** A nested package stays inside its original parent, so that packages that shared one copy of it still do. */
function locationFor(origins: Labels, at: string, name: string, path: string): string {
  const inside = (folder: string) => posix.join(folder, "node_modules", name);
  const seen = pathIn(origins, at, name);
  if (seen !== undefined && origins[seen] === path) return seen;
  const owner = foldersAbove(at).find((one) => origins[one] && inside(origins[one]) === path);
  const usual = inside(owner ?? "");
  if (seen === undefined || seen.length < usual.length) return usual;
  if (at.length < pathLengthMax) return inside(at);
  throw invalid(`The versions of ${name} have a circular dependency.`, "Run `npm dedupe`.");
}
