// The released versions. Each has a folder here, which add-release.ts creates. The data of all of them must open. The
// packages of the older ones serve only to write more such data, and to check that their processes are refused.

import { execFileSync } from "node:child_process";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, relative } from "node:path";
import { brotliDecompressSync } from "node:zlib";
import { openJournal, type StoredBatch } from "skein/journal";

export const releases = ["0.1.0", "0.6.0", "0.7.0", "0.8.0", "0.9.0", "0.10.0", "0.11.0"] as const;
export type Release = (typeof releases)[number];

/** The only release whose programs keep working, and whose processes may share a cluster with this version. */
export const previousRelease: Release = "0.11.0";

export const releasesSince = (first: Release): Release[] => releases.slice(releases.indexOf(first));

export interface Installed extends Disposable {
  /** A folder in which `import "skein"` loads the release. */
  readonly project: string;
  /** The folder of the package. */
  readonly folder: string;
  /** The main file of its command line. */
  readonly cli: string;
}

/** The path of a file that is stored for a release. */
export function fileOf(release: Release, name: string): string {
  return join(import.meta.dirname, release, name);
}

/** The contents of a file that is stored with Brotli, which Node reads without another program. */
export function storedFile(release: Release, name: string): Buffer {
  return brotliDecompressSync(readFileSync(fileOf(release, `${name}.br`)));
}

export function unpack(tar: Buffer, folder: string): void {
  execFileSync("tar", ["xf", "-", "--no-same-owner", "-C", folder], { input: tar });
}

/** Installs the release's compiled code and its types in a temporary project, with today's dependencies. */
export function installRelease(release: Release): Installed {
  const project = mkdtempSync(join(tmpdir(), "skein-release-"));
  const folder = join(project, "node_modules", "skein");
  mkdirSync(folder, { recursive: true });
  unpack(storedFile(release, "package.tar"), folder);
  symlinkSync(join(import.meta.dirname, "..", "..", "node_modules"), join(folder, "node_modules"));
  writeFileSync(join(project, "package.json"), '{ "type": "module" }');
  return {
    project,
    folder,
    cli: join(folder, "dist", "cli", "main.js"),
    [Symbol.dispose]: () => rmSync(project, { recursive: true }),
  };
}

/** Unpacks a data directory of the release, by default the one that its killed processes left, and returns its path. */
export function unpackData(release: Release, parent = tmpdir(), name = "data.tar"): string {
  const dir = mkdtempSync(join(parent, "skein-released-"));
  unpack(storedFile(release, name), dir);
  return dir;
}

/** The journal in that data directory. */
export async function batchesOf(release: Release): Promise<StoredBatch[]> {
  const dir = unpackData(release);
  try {
    await using journal = await openJournal(`sqlite:${join(dir, "journal.db")}`);
    return await journal.readAfter(0);
  } finally {
    rmSync(dir, { recursive: true });
  }
}

/** Maps each entry point of the package in this folder, such as "./client", to its declarations in `dist`. */
export function entryPointsOf(folder: string): ReadonlyMap<string, string> {
  // Every release has a `types` condition for each export that is code, at some depth.
  const { exports } = JSON.parse(readFileSync(join(folder, "package.json"), "utf8")) as {
    readonly exports: Readonly<Record<string, unknown>>;
  };
  return new Map(
    Object.entries(exports).flatMap(([name, target]) => {
      const types = /[^"]+\.d\.ts/.exec(JSON.stringify(target))?.[0];
      return types === undefined ? [] : [[name, relative("dist", types)] as const];
    }),
  );
}

/** The paths in `dist` of the declarations that the package's entry points reach. */
export function publicTypesOf(folder: string): string[] {
  const dist = join(folder, "dist");
  const paths = new Set(entryPointsOf(folder).values());
  for (const path of paths) {
    const imports = readFileSync(join(dist, path), "utf8").matchAll(/"(\.[^"]+)\.[jt]s"/g);
    const named = [...imports].map(([, name]) => join(dirname(path), `${name}.d.ts`));
    for (const other of named) if (existsSync(join(dist, other))) paths.add(other);
  }
  return [...paths];
}
