// Starts a module of ours as a worker thread, whether it runs compiled or from its TypeScript source.
//
// Each thread would have to strip the types of its sources again, and load them one by one. So a source is
// bundled once per process (esbuild, about 40 ms) into node_modules/.cache, from where it finds its
// packages. Compiled modules were packed by the build (scripts/bundle.mjs); esbuild is then never touched.
//
// In a bundle `import.meta.url` is that of the entry: what a thread imports may use it only from
// the entry's own folder.

import { existsSync, mkdirSync, readdirSync, renameSync, statSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { basename, dirname, join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { Worker } from "node:worker_threads";
import { threadRelease } from "./thread-release.ts";

/** Spare threads that were started early, and that no call of `startThread` has taken yet. */
const spares = new Map<Worker, { readonly href: string; readonly name: string }>();

/** Starts the module at `url` (usually `new URL("./x-thread.ts", import.meta.url)`). */
export function startThread(url: URL, { name = "" }: { readonly name?: string } = {}): Worker {
  for (const [thread, spare] of spares) {
    if (spare.href !== url.href || spare.name !== name) continue;
    spares.delete(thread);
    return thread;
  }
  return newThread(url, name);
}

/** Starts threads, by name, for later calls of `startThread`. Disposal ends those that were not taken. */
export function startThreadsEarly(urls: Readonly<Record<string, URL>>): AsyncDisposable {
  const threads = Object.entries(urls).map(([name, url]) => {
    const thread = newThread(url, name);
    spares.set(thread, { href: url.href, name });
    // The caller of `startThread` then gets a new thread, and sees the failure for itself.
    const drop = () => spares.delete(thread);
    return thread.once("error", drop).once("exit", drop);
  });
  return {
    async [Symbol.asyncDispose]() {
      for (const thread of threads) if (spares.delete(thread)) await thread.terminate();
    },
  };
}

/** V8 would let a young generation grow to 48 MiB or more, which an idle thread then keeps. */
const resourceLimits = { maxYoungGenerationSizeMb: 12 };

function newThread(url: URL, name: string): Worker {
  // The thread runs plain JavaScript, so the parent's loader flags would only slow its startup.
  const options = { execArgv: [], name, resourceLimits, workerData: threadRelease };
  return new Worker(pathToFileURL(runnableFile(url)), options);
}

const bundled = new Map<string, string>();

/** Returns the path of runnable JavaScript for the module at `url`, bundling it if necessary. */
export function runnableFile(url: URL): string {
  const source = fileURLToPath(url);
  const compiled = source.replace(/\.ts$/, ".js");
  // `tsc` rewrites import paths but not `new URL("./x.ts")`, so compiled code has to look for x.js.
  if (!source.endsWith(".ts") || (!existsSync(source) && existsSync(compiled)))
    return packedOr(compiled);
  if (!existsSync(source)) throw new Error(`${compiled} is missing from Skein's installation`);
  const known = bundled.get(source);
  if (known !== undefined) return known;
  const file = bundle(source, url.href);
  bundled.set(source, file);
  return file;
}

/** In a checkout, `npm run dev` compiles without packing. An installed package has no tsbuildinfo. */
function packedOr(compiled: string): string {
  const packed = compiled.replace(/\.js$/, ".mjs");
  const packedAt = writtenAt(packed);
  if (packedAt === -Infinity) return compiled;
  const dist = fileURLToPath(new URL("..", import.meta.url));
  const layers = readdirSync(dist).filter((name) => !name.includes("."));
  const compiledAt = layers.map((layer) => writtenAt(join(dist, layer, "tsconfig.tsbuildinfo")));
  return packedAt >= Math.max(...compiledAt) ? packed : compiled;
}

/** A missing file is older than all others. */
function writtenAt(path: string): number {
  return statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? -Infinity;
}

function bundle(source: string, href: string): string {
  const require = createRequire(import.meta.url);
  const { buildSync } = require("esbuild") as typeof import("esbuild");
  const outdir = join(cacheFolder(dirname(source)), "skein");
  const { outputFiles } = buildSync({
    entryPoints: [source],
    bundle: true,
    // In a single file, the packages behind every `import()` would be loaded at each start.
    splitting: true,
    outdir,
    entryNames: "entry-[name]-[hash]",
    chunkNames: "chunk-[hash]",
    outExtension: { ".js": ".mjs" },
    write: false,
    platform: "node",
    format: "esm",
    target: "node26",
    packages: "external",
    sourcemap: "inline",
    sourcesContent: false,
    define: { "import.meta.url": JSON.stringify(href) },
  });
  mkdirSync(outdir, { recursive: true });
  for (const { path, contents } of outputFiles) {
    if (existsSync(path)) continue;
    // Several processes may bundle at once: a reader must never see half a file.
    const temp = `${path}.${process.pid}.${Math.trunc(performance.now() * 1000)}`;
    writeFileSync(temp, contents);
    renameSync(temp, path);
  }
  const entry = outputFiles.find(({ path }) => basename(path).startsWith("entry-"));
  if (!entry) throw new Error(`esbuild wrote no entry for ${source}`);
  return entry.path;
}

function cacheFolder(from: string): string {
  const modules = join(from, "node_modules");
  if (existsSync(modules)) return join(modules, ".cache");
  const parent = dirname(from);
  if (parent === from) throw new Error(`no node_modules above ${from}: run npm ci first`);
  return cacheFolder(parent);
}
