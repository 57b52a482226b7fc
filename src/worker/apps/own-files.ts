// Finds the files that make up a version of an app, and notices when one of them changes.
//
// esbuild follows the imports without running any code. A file is the app's own unless its real path is inside
// node_modules, so path aliases and the packages of a workspace count. The lockfile stands for all other packages.

import { createHash } from "node:crypto";
import { existsSync, readFileSync, realpathSync, statSync, watch } from "node:fs";
import { isBuiltin } from "node:module";
import { dirname, isAbsolute, join, relative } from "node:path";
import { fileURLToPath } from "node:url";
import type { BuildFailure, Plugin } from "esbuild";
import { withSlashes } from "../../lib/platform/paths.ts";
import type { AppPaths } from "./app-options.ts";

const lockfiles = [
  ...["package-lock.json", "npm-shrinkwrap.json", "pnpm-lock.yaml"],
  ...["yarn.lock", "bun.lock", "bun.lockb"],
];
const typeScriptPattern = /\.(?:[cm]?ts|tsx)$/;
const codePattern = /\.(?:[cm]?[jt]s|[jt]sx)$/;

interface Noted {
  stamp: string;
  readonly hash: string;
  /** Other files cause a reload, but may differ between the machines of one version. */
  readonly isInVersion: boolean;
}

export class OwnFiles {
  /** The real path of the module, so that a slot does not follow a link that a deploy has moved. */
  readonly entry: string;
  /** The first thing that esbuild could not read, with its file and line. */
  problem: string | undefined;
  /** Grows whenever `areSame` finds that a file was written, even with the same content. */
  writes = 0;
  readonly #given: string;
  readonly #files = new Map<string, Noted>();

  constructor(file: string) {
    this.#given = file;
    this.entry = realPath(file);
    this.note(this.entry);
  }

  note(path: string, { isInVersion = true } = {}): void {
    if (this.#files.has(path)) return;
    // The stamp comes first, so that a change in between is noticed.
    this.#files.set(path, { stamp: stampOf(path), hash: hashOf(path), isInVersion });
  }

  get hasTypeScript(): boolean {
    return [...this.#files.keys()].some((path) => typeScriptPattern.test(path));
  }

  /** The digest does not depend on the project's location. */
  get digest(): string {
    const lines = [...this.#files]
      .filter(([, { isInVersion }]) => isInVersion)
      .map(([path, { hash }]) => `${withSlashes(relative(dirname(this.entry), path))} ${hash}`);
    return createHash("sha256").update(lines.toSorted().join("\n")).digest("hex");
  }

  /** Whether every file still has the content that was recorded. Only files that have been written since are read. */
  areSame(): boolean {
    if (realPath(this.#given) !== this.entry) return false;
    for (const [path, noted] of this.#files) {
      const stamp = stampOf(path);
      if (stamp === noted.stamp) continue;
      this.writes++;
      if (hashOf(path) !== noted.hash) return false;
      noted.stamp = stamp;
    }
    return true;
  }

  /** Calls `onEvent` when a file may have changed. It watches folders, because editors replace files. */
  watch(onEvent: () => void): Disposable {
    const folders = new Set([...this.#files.keys()].map((path) => dirname(path)));
    const watchers = [...folders].flatMap((folder) => {
      try {
        const watcher = watch(folder, { persistent: false }, (_event, name) => {
          if (name === null || this.#files.has(join(folder, name))) onEvent();
        });
        return [watcher.on("error", onEvent)];
      } catch {
        return []; // The folder is gone, or the system has no watches left. The caller polls too.
      }
    });
    return { [Symbol.dispose]: () => watchers.forEach((watcher) => watcher.close()) };
  }
}

/**
 * Never rejects: only a slot can determine whether the module loads. `stopsEsbuild` frees the memory of esbuild's
 * process, which is quick to start again, but it also aborts any other build of this process.
 */
export async function listOwnFiles(
  { file, dir, imports, envFiles }: AppPaths,
  { stopsEsbuild = false } = {},
): Promise<OwnFiles> {
  const files = new OwnFiles(file);
  const folder = dirname(files.entry);
  const isTypeScript = typeScriptPattern.test(files.entry);
  const settings = [lockfiles, ["package.json"], isTypeScript ? ["tsconfig.json"] : []];
  for (const names of settings) for (const path of nearestFiles(folder, names)) files.note(path);
  for (const path of envFiles) files.note(path, { isInVersion: false });
  try {
    const first = imports.map((one) => (one.startsWith("file:") ? fileURLToPath(one) : one));
    const lines = [...first, files.entry].map((one) => `import ${JSON.stringify(one)};`);
    const { build, stop } = await import("esbuild");
    await build({
      stdin: { contents: lines.join("\n"), resolveDir: dir },
      absWorkingDir: dir,
      bundle: true,
      write: false,
      platform: "node",
      format: "esm",
      // Node does not know the condition "module", which esbuild would add.
      conditions: [],
      // Node would not follow the aliases of compiled code back to its sources.
      ...(!isTypeScript && { tsconfigRaw: {} }),
      logLevel: "silent",
      plugins: [noting(files)],
    }).finally(() => void (stopsEsbuild && stop()));
  } catch (error) {
    // A failed build has still visited every file that it could reach.
    const [first] = (error as Partial<BuildFailure>).errors ?? [];
    const at = first?.location;
    const where = at ? `${at.file}:${at.line}:${at.column + 1}: ` : "";
    files.problem = first ? `${where}${first.text}` : String(error);
  }
  return files;
}

function noting(files: OwnFiles): Plugin {
  return {
    name: "skein-own-files",
    setup(build) {
      build.onResolve({ filter: /^[^./]/ }, async ({ path, pluginData, ...at }) => {
        // This is the call of `build.resolve` below.
        if (pluginData === files) return undefined;
        // On Windows, the filter also matches absolute paths.
        if (isAbsolute(path)) return undefined;
        if (isBuiltin(path) || /^skein(?:\/|$)/.test(path)) return { external: true };
        const found = await build.resolve(path, { ...at, pluginData: files });
        const isOwn =
          found.errors.length === 0 && !withSlashes(found.path).includes("/node_modules/");
        return isOwn ? undefined : { external: true };
      });
      build.onLoad({ filter: /./, namespace: "file" }, ({ path }) => {
        files.note(path);
        // Other files import nothing, and esbuild has no loader for most of them.
        return codePattern.test(path) ? undefined : { contents: "", loader: "empty" };
      });
    },
  };
}

/** The files with these names in the nearest folder that has any. */
export function nearestFiles(from: string, names: readonly string[]): string[] {
  const found = names.map((name) => join(from, name)).filter((path) => existsSync(path));
  return found.length > 0 || from === dirname(from) ? found : nearestFiles(dirname(from), names);
}

/** Uses the ctime, which unlike the mtime cannot be set back by a tool such as `cp -p`. */
function stampOf(path: string): string {
  return orElse("", () => {
    const { ino, size, ctimeMs } = statSync(path);
    return `${ino} ${size} ${ctimeMs}`;
  });
}

function hashOf(path: string): string {
  return orElse("", () => createHash("sha256").update(readFileSync(path)).digest("hex"));
}

function realPath(path: string): string {
  return orElse(path, () => realpathSync(path));
}

function orElse(missing: string, read: () => string): string {
  try {
    return read();
  } catch {
    // A missing or unreadable file gets a marker value, so that its reappearance counts as a change.
    return missing;
  }
}
