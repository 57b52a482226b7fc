// The installed package that a master runs from. A master loads threads, packages and the dashboard long after its
// start, so it depends on those files for as long as it runs.

import { createHash } from "node:crypto";
import { existsSync, readFileSync, realpathSync, statSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { featureLevels, lowestLevelCap, releaseOf } from "../core/masters/feature-level.ts";
import { stampOf, type StampedFiles } from "../lib/files/file-stamp.ts";
import { systemCode } from "../lib/files/no-space.ts";

/** Launchers of other versions read this from the data directory, so its fields keep their meaning. */
export interface Installation extends StampedFiles {
  readonly root: string;
  /** The highest feature level that it reads, or the one that its master holds. A lone master raises its journal to that level. */
  readonly level: number;
  /** The hash of the contents of `files`, which a reinstall of the same code does not change. */
  readonly digest: string;
}

/** What a running master knows about its installation. It keeps serving after a change (M11). */
export interface OwnCode {
  readonly root: string;
  readonly isLaunched: boolean;
  /** Cheap enough to call every second, because it reads the files only once per change. */
  hasChanged(): boolean;
}

/** The feature levels at which this installation can be capped, and the release that reads the lowest. */
export const levelCaps = {
  min: lowestLevelCap,
  max: featureLevels[1],
  release: releaseOf(lowestLevelCap),
};

/** It has the hash of every file of the build (scripts/list-package.mjs), so it changes whenever one does. */
export const listing = "dist/package-contents.json";
const entryPoint =
  /^dist\/((master|journal)\/.*\.mjs|cli\/(main\.js|bundles\/skein-master\.cjs)|dashboard\/index\.html)$/;

export function ownRoot(): string {
  return resolve(fileURLToPath(import.meta.url), "../../..");
}

/** Its `files` are few enough to be checked every few seconds. */
export function describeInstallation(root = ownRoot()): Installation {
  return withFiles(root, [
    ...["package.json", listing, ...entryPointsOf(root)].map((path) => join(root, path)),
    ...dependenciesOf(root).flatMap((name) => manifestOf(name, root) ?? []),
    ...Object.keys(createRequire(import.meta.url).cache).filter((file) => file.endsWith(".node")),
  ]);
}

function entryPointsOf(root: string): string[] {
  return listedFiles(root).filter((path) => entryPoint.test(path));
}

function withFiles(root: string, files: readonly string[]): Installation {
  return { root, level: featureLevels[1], files, stamp: stampOf(files), digest: digestOf(files) };
}

export function hasChanged({ files, stamp, digest }: Installation): boolean {
  return stampOf(files) !== stamp && digestOf(files) !== digest;
}

/** Without a launcher's record, only the files that identify the build are watched, which keeps the start fast. */
export function ownCode(recorded: Installation | undefined): OwnCode {
  const root = recorded?.root ?? ownRoot();
  const installation =
    recorded ?? withFiles(root, [join(root, "package.json"), join(root, listing)]);
  let last = { stamp: installation.stamp, isChanged: false };
  return {
    root,
    isLaunched: recorded !== undefined,
    hasChanged() {
      const stamp = stampOf(installation.files);
      if (stamp !== last.stamp) last = { stamp, isChanged: hasChanged(installation) };
      return last.isChanged;
    },
  };
}

/** Returns no files if the list itself is missing. */
export function listedFiles(root: string): string[] {
  return Object.keys(tableIn(join(root, listing), "files"));
}

/** Names a listed file or a package that is missing, as during `npm ci`. */
export function missingPart(root = ownRoot()): string | undefined {
  // Tools that shrink an image remove declarations, documents and every folder named `assets`.
  const isNeeded = (path: string) =>
    /^dist\/.*\.([cm]?js|html)$/.test(path) && !path.includes("/assets/");
  const isEmpty = (path: string) => !statSync(join(root, path), { throwIfNoEntry: false })?.size;
  return (
    ["package.json", ...listedFiles(root).filter(isNeeded)].find(isEmpty) ?? missingPackage(root)
  );
}

/** The master's scripts that differ from the build. They may be patched, or half written. */
export function editedScripts(root: string): string[] {
  const hashes = tableIn(join(root, listing), "files");
  return entryPointsOf(root).filter(
    (path) => path.endsWith("js") && digestOf([join(root, path)]) !== hashes[path],
  );
}

function missingPackage(root: string): string | undefined {
  const folders = new Set([root]);
  for (const folder of folders) {
    for (const name of dependenciesOf(folder)) {
      const manifest = manifestOf(name, folder);
      if (!manifest || (folder === root && lacksEntry(name, root))) return `the package ${name}`;
      folders.add(realpathSync(dirname(manifest)));
    }
  }
  return undefined;
}

function lacksEntry(name: string, root: string): boolean {
  try {
    return !createRequire(join(root, "package.json")).resolve(name);
  } catch (error) {
    // A package that can only be imported fails with another code.
    return systemCode(error) === "MODULE_NOT_FOUND";
  }
}

function dependenciesOf(folder: string): string[] {
  return Object.keys(tableIn(join(folder, "package.json"), "dependencies"));
}

/** Searches upward as Node does. Many packages do not export this file, so it cannot be resolved. */
function manifestOf(name: string, from: string): string | undefined {
  const file = join(from, "node_modules", name, "package.json");
  if (existsSync(file)) return file;
  return dirname(from) === from ? undefined : manifestOf(name, dirname(from));
}

function tableIn(file: string, field: string): Record<string, string> {
  try {
    const json = JSON.parse(readFileSync(file, "utf8")) as Record<string, Record<string, string>>;
    return json[field] ?? {};
  } catch {
    return {}; // It is missing or half written.
  }
}

function digestOf(files: readonly string[]): string {
  const hash = createHash("sha256");
  for (const file of files) {
    try {
      hash.update(readFileSync(file));
    } catch {
      hash.update("unreadable");
    }
  }
  return hash.digest("base64url");
}
