// Bundles the module that defines a task into one JavaScript file, named by its SHA-256.
//
// - Bundles are reproducible. They do not depend on the machine, the time, or the working directory, except
//   that native addons and external packages are referenced by path (externals.ts).
// - Inside a bundle, "skein" resolves to in-task.ts, so a bundle contains neither the client nor the bundler.
// - A module is bundled once per process and version of its files.

import { createHash } from "node:crypto";
import { existsSync, statSync } from "node:fs";
import { stat } from "node:fs/promises";
import { dirname, isAbsolute, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import type { BuildFailure, BuildOptions, Message, Plugin } from "esbuild";
import { installHint } from "../../files/bundle-hint.ts";
import { filesFolder, packageLinks } from "../../files/bundle-layers.ts";
import {
  findPackage,
  packageOf,
  type PackageImport,
  withPackages,
} from "../../files/bundle-packages.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { limits } from "../../protocol/limits.ts";
import type { Labels } from "../../protocol/model.ts";
import type { LayerPlan } from "../environments/layer-plan.ts";
import { withClassNames } from "./class-names.ts";
import { differencesIn, nearestConfig } from "./differences.ts";
import { externals, settingsOf, type Untracked, withVersions } from "./externals.ts";
import { type Importers, leaveOut, nativeAmong, packagesLayer } from "./native-packages.ts";
import { bundleTarget, checkInstalled, packageRoot } from "./package-root.ts";
import { filesLayer, metaMark, withOwnPaths } from "./project-files.ts";
import { warnOnce } from "../warn-once.ts";
import { moduleOf, type Task } from "../task.ts";

export interface Bundle {
  /** SHA-256 of the bytes, 64 hex digits. */
  readonly hash: string;
  readonly bytes: Uint8Array;
  readonly exports: readonly string[];
  /** The layers that provide the files of `skein.files` and the packages of `skein.install`. */
  readonly layers: readonly LayerPlan[];
  /** The local paths of those files and packages on this machine. */
  readonly links: Labels;
  readonly untracked: Untracked;
}

/**
 * The bundle of the module that defines a function task.
 *
 * @throws SkeinError `bundle_failed` with file, line and column; `unknown_task` when the module is not known
 * or exports nothing; `too_large`.
 */
export function bundleTask(task: Task<never, unknown>): Promise<Bundle> {
  const known = ofTask.get(task);
  if (known) return known;
  const bundle = bundleModule(task);
  ofTask.set(task, bundle);
  // Do not cache a failure, because the cause may be fixed by the next call.
  bundle.catch(() => ofTask.delete(task));
  return bundle;
}

/** A task keeps its first bundle, because later edits to the file do not change the loaded definition. */
const ofTask = new WeakMap<Task<never, unknown>, Promise<Bundle>>();

/** Sets the bundle of a task that could be loaded only from that bundle. */
export function keepBundle(task: Task<never, unknown>, bundle: Bundle): void {
  ofTask.set(task, Promise.resolve(bundle));
}

async function bundleModule(task: Task<never, unknown>): Promise<Bundle> {
  const module = moduleOf(task);
  const file = module === undefined ? undefined : fileOf(module);
  if (file === undefined) {
    const where = module ? ` (${module.slice(0, 80)})` : "";
    const text = `Cannot determine which module exports the task "${task.name}"${where}.`;
    // tsx uses data: URLs for files that package.json does not declare to be modules.
    const hint = module?.startsWith("data:")
      ? 'Add "type": "module" to its package.json.'
      : "Define it in a separate module, or pass `module: import.meta.url` to defineTask.";
    throw new SkeinError("unknown_task", text, { hint });
  }
  const bundle = await bundleFile(file);
  if (bundle.exports.length > 0) return bundle;
  throw new SkeinError(
    "unknown_task",
    `${file} does not export the task "${task.name}"; it exports nothing.`,
  );
}

interface Built {
  readonly bundle: Bundle;
  /** Whether all source files of the bundle are unchanged. */
  readonly isCurrent: () => boolean;
}

const bundles = new Map<string, Promise<Built>>();

/** Bundles a file, once per process and version of the files that it imports. */
export async function bundleFile(file: string): Promise<Bundle> {
  await stat(file).catch((cause: unknown) => {
    const hint = "Check the path. It is relative to the current directory.";
    throw new SkeinError("bundle_failed", `${file} cannot be read.`, { cause, hint });
  });
  const known = bundles.get(file);
  const built = known && (await known);
  if (built?.isCurrent()) return built.bundle;
  // Another caller may have noticed the change first.
  const newer = bundles.get(file);
  const building =
    newer && newer !== known
      ? newer
      : build(file).catch((error: unknown) =>
          withoutNatives(file, error, async (second) => second),
        );
  bundles.set(file, building);
  building.catch(() => bundles.delete(file));
  return (await building).bundle;
}

/**
 * Retries without the native packages, after the first try threw `first`. They are not excluded from the start, because a
 * native package may work in a bundle, and a changed bundle would break idempotency keys.
 */
export async function withoutNatives<T>(
  file: string,
  first: unknown,
  use: (built: Built) => Promise<T>,
): Promise<T> {
  if (!(first instanceof SkeinError && first.code === "bundle_failed")) throw first;
  try {
    const loaded: string[] = [];
    // A failed build has no list of inputs, so a plugin collects them.
    await build(file, [], loaded).catch(() => {});
    const natives = nativeAmong(loaded);
    if (natives.length === 0) throw first;
    const built = await build(file, natives);
    const result = await use(built);
    const names = built.bundle.layers.flatMap(({ local }) => Object.keys(local?.packages ?? {}));
    warnOnce(
      `Native code cannot be bundled, so workers install ${names.join(", ")}. To make this explicit, set "skein": { "install": ${JSON.stringify(names)} } in ${join(projectOf(file), "package.json")}.`,
    );
    return result;
  } catch (second) {
    if (!(second instanceof SkeinError && second.code === "invalid")) throw first;
    const hint = `Workers cannot install its native packages either. ${second.message} ${second.hint}`;
    throw new SkeinError(first.code, first.message, { cause: first, hint });
  }
}

async function build(
  file: string,
  natives: readonly string[] = [],
  loaded?: string[],
): Promise<Built> {
  checkInstalled();
  const began = Date.now();
  // Loaded when first needed: most programs that import the SDK never bundle.
  const esbuild = await import("esbuild");
  const project = projectOf(file);
  const settings = settingsOf(project);
  const { external, install, files } = settings;
  const imports: PackageImport[] = [];
  const importers: Importers = new Map();
  const plugins = [externals(external, imports), leaveOut([...install, ...natives], importers)];
  if (loaded) plugins.push(noteLoads(loaded));
  const built = await esbuild
    .build(optionsFor(file, plugins, files.length > 0))
    .catch((error: unknown) => {
      throw failure(file, error);
    });
  const text = built.outputFiles[0]?.text ?? "";
  const unmarked = text.replaceAll(metaMark, "import.meta");
  const { warnings, required } = differencesIn(unmarked, project, settings);
  for (const warning of warnings) warnOnce(warning);
  const { code, modules } =
    files.length > 0 ? withOwnPaths(text, built.metafile.inputs) : { code: text, modules: [] };
  // Any mention of the package's name counts as a use, because esbuild does not detect `require(driver)` as an import.
  const names = [...new Set([...install, ...importers.keys()])];
  const isUsed = names.some((name) => text.includes(`"${name}"`) || text.includes(`"${name}/`));
  const packages = isUsed ? packagesLayer(project, names, importers) : undefined;
  const own = modules.length > 0 ? filesLayer(project, files, modules) : undefined;
  const links = {
    ...packageLinks(packages?.local?.packages),
    ...(own && { [filesFolder]: project }),
  };
  const { folders, untracked, ...outside } = withVersions([...imports, ...required]);
  const listed = [...outside.imports, ...Object.keys(links)];
  const bytes = Buffer.from(withPackages(withClassNames(code), listed));
  const [output] = Object.values(built.metafile.outputs);
  if (bytes.length > limits.bundleBytesMax) throw tooLarge(file, bytes.length);
  const hash = createHash("sha256").update(bytes).digest("hex");
  const sources = [
    ...Object.keys(built.metafile.inputs).map((input) => resolve(project, input)),
    ...imports.flatMap(({ path }) => path ?? []),
    ...[project, ...folders, ...Object.values(links)].map((folder) => join(folder, "package.json")),
    join(project, "package-lock.json"),
    nearestConfig(dirname(file)) ?? file,
  ];
  // The packages come first, so that an edited file does not install them again.
  const layers = [packages ?? [], own ?? []].flat();
  const bundle = { hash, bytes, exports: output?.exports ?? [], layers, links, untracked };
  return { bundle, isCurrent: watch(sources, began) };
}

function tooLarge(file: string, bytes: number): SkeinError {
  const message = `The bundle of ${file} is ${(bytes / 2 ** 20).toFixed(1)} MiB; the limit is 64 MiB.`;
  const hint = "Reduce its imports, or read large data from files or stored payloads at run time.";
  return new SkeinError("too_large", message, { hint });
}

function noteLoads(loaded: string[]): Plugin {
  return {
    name: "skein-loads",
    setup: (build) => build.onLoad({ filter: /./ }, ({ path }) => void loaded.push(path)),
  };
}

/** Detects changes by ctime, because unlike mtime it cannot be set back, for example by `cp -p`. */
function watch(files: readonly string[], since: number): () => boolean {
  const changes = () =>
    files.map((file) => statSync(file, { throwIfNoEntry: false })?.ctimeMs ?? 0);
  const first = changes();
  // esbuild may have read a file just before it changed.
  const wasStill = first.every((time) => Math.floor(time) <= since);
  return () => wasStill && changes().every((time, i) => time === first[i]);
}

/** Defines the globals that CommonJS code expects. */
const banner = `import { createRequire as skeinCreateRequire } from "node:module";
const require = skeinCreateRequire(import.meta.url);
const skeinFilename = import.meta.filename, skeinDirname = import.meta.dirname;`;

/**
 * The nearest folder with a package.json, or the module's own folder. Source paths are relative to it, so the
 * bundle does not depend on the project's location and stack traces read "src/tasks.ts:5".
 */
function projectOf(file: string): string {
  const own = dirname(file);
  for (let folder = own; ; folder = dirname(folder)) {
    if (existsSync(join(folder, "package.json"))) return folder;
    if (folder === dirname(folder)) return own;
  }
}

function optionsFor(file: string, plugins: readonly Plugin[], hasFiles: boolean) {
  const folder = projectOf(file);
  return {
    entryPoints: [file],
    bundle: true,
    write: false,
    metafile: true,
    platform: "node",
    format: "esm",
    target: bundleTarget,
    // The source map gives stack traces their original lines. The sources themselves are not shipped.
    sourcemap: "inline",
    sourcesContent: false,
    legalComments: "none",
    charset: "utf8",
    logLevel: "silent",
    absWorkingDir: folder,
    outfile: join(folder, "skein-bundle.mjs"),
    loader: { ".wasm": "binary" },
    banner: { js: banner },
    define: {
      __filename: "skeinFilename",
      __dirname: "skeinDirname",
      ...(hasFiles && { "import.meta": metaMark }),
    },
    plugins: [packageRoot, ...plugins, barePackages, nativeAddons],
  } as const satisfies BuildOptions;
}

/**
 * Node reads a package without a package.json as CommonJS, but esbuild would apply the project's "type" to it.
 * It applies none to a path that a plugin has resolved.
 */
const barePackages: Plugin = {
  name: "skein-bare-packages",
  setup(build) {
    build.onResolve({ filter: /^[\w@][^:]*$/ }, async ({ path, pluginData, ...at }) => {
      const folder = pluginData ? undefined : findPackage(packageOf(path), at.resolveDir);
      if (folder === undefined || existsSync(join(folder, "package.json"))) return undefined;
      const found = await build.resolve(path, { ...at, pluginData: barePackages });
      return found.errors.length > 0 || found.external ? undefined : { path: found.path };
    });
  },
};

/** Native code cannot be shipped. It is loaded by path, and a worker that lacks it reports a clear error. */
const nativeAddons: Plugin = {
  name: "skein-native-addons",
  setup(build) {
    build.onLoad({ filter: /\.node$/ }, ({ path }) => ({
      loader: "js",
      contents: `
        const file = ${JSON.stringify(path)};
        try {
          module.exports = require("node:module").createRequire(file)(file);
        } catch (cause) {
          throw new Error(
            "The native addon " + file + " cannot be loaded on this worker. Native code is not" +
              " shipped with a task: install the package that holds it on each worker, and list it in skein.external.",
            { cause },
          );
        }`,
    }));
  },
};

function failure(file: string, error: unknown): SkeinError {
  const { errors } = error as Partial<BuildFailure>;
  const lines = Array.isArray(errors) ? errors.map((message) => describe(message, file)) : [];
  const shown = lines.slice(0, 5);
  if (lines.length > shown.length) shown.push(`and ${lines.length - shown.length} more`);
  const text = lines.length > 0 ? shown.join("\n") : String(error);
  const hint = hintFor(errors?.[0]);
  return new SkeinError("bundle_failed", text, { cause: error, ...(hint && { hint }) });
}

/** Chooses a hint for esbuild's first error. */
function hintFor(first: Message | undefined): string | undefined {
  const { text = "", location } = first ?? {};
  const [, inside] = /.*node_modules\/(.*)/.exec(location?.file ?? "") ?? [];
  const [, missing] = /^Could not resolve "([^./].*)"/.exec(text) ?? [];
  if (inside !== undefined) {
    const optional = missing && ` If it never uses ${missing}, list just that name there.`;
    return `The package ${packageOf(inside)} cannot be bundled. ${installHint(packageOf(inside))}${optional ?? ""}`;
  }
  if (text.startsWith("Could not resolve")) {
    return "Install the missing package, or correct the import path.";
  }
  if (text.startsWith("No matching export")) return "Correct the named import.";
  const isSyntax = /^(Expected|Unexpected|Unterminated|Syntax error|Invalid)/.test(text);
  return isSyntax ? "Fix the syntax error." : undefined;
}

function describe({ location, text }: Message, file: string): string {
  if (!location) return `${file}: ${text}`;
  return `${join(projectOf(file), location.file)}:${location.line}:${location.column + 1}: ${text}`;
}

/** Converts a module's URL or path to a path. Returns undefined if it is not a file. */
function fileOf(module: string): string | undefined {
  if (module.startsWith("file://")) return fileURLToPath(module);
  return isAbsolute(module) || /^[A-Za-z]:[\\/]/.test(module) ? module : undefined;
}
