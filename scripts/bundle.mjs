// Packs what starts often into one file each, because Node needs a millisecond for every module that it loads.
// src/cli/main.ts loads a command's bundle, and `runnableFile` in src/lib/thread.ts finds the others.
//
// A bundle has its own copy of every class. So a command that loads a user's module must not be listed here:
// `instanceof` would not recognize its errors.
import { mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { dirname, join, relative } from "node:path";
import { build, transform } from "esbuild";

const commands = ["run", "status", "job", "task", "logs", "results", "why", "queue", "events", "data"];
const daemons = ["master", "worker", "gateway", "up", "join"];
/** The entry points of threads and child processes, which share no objects with their parents. */
const children = [
  "journal/sqlite/journal-thread",
  "master/past-main",
  "master/storage/archive/sqlite/archive-thread",
  "master/storage/logs/log-thread",
  "master/storage/snapshots/snapshot-thread",
  "worker/data/data-thread",
  "worker/replicas/replica-main",
  "worker/slots/slot-main",
  "worker/slots/slot-thread",
];
/** Native and network packages stay unbundled, so users can update them. Each must load with `require`. */
const installed = [
  "esbuild",
  "@photostructure/sqlite",
  "@opentelemetry/*",
  "fastify",
  "light-my-request",
  "pg",
  "prom-client",
  "undici",
  "ws",
];

const root = join(import.meta.dirname, "..");
const cli = join(root, "dist/cli");
const folder = join(cli, "bundles");

await rm(folder, { recursive: true, force: true });
await mkdir(folder);
await Promise.all([
  bundleCommand(),
  ...[...commands, ...daemons].map(bundleCommand),
  ...children.map(bundleChild),
]);

async function bundleCommand(command) {
  const contents = 'export * from "./program.js"; export * from "./process/io.js";';
  const isDaemon = daemons.includes(command);
  const file = join(folder, command ? `skein-${command}.cjs` : "skein.cjs");
  const inputs = await bundle(file, {
    stdin: { contents, resolveDir: cli },
    // Short commands run these rarely or never, and parsing them would slow every start.
    external: isDaemon ? installed : ["esbuild", "@photostructure/sqlite", "*/services/calling.js", "*/services/serve.js"],
    // A daemon logs the stacks of its bugs, so its lines stay readable.
    minifyWhitespace: !isDaemon,
    plugins: [onlyCommand(command)],
  });
  const heavy = inputs.find((path) => /^dist\/(master|worker)\//.test(path));
  if (heavy && !isDaemon) throw new Error(`${command} is no short command, because it loads ${heavy}.`);
}

/** The file is an ES module, like the one it stands for, so that a task's code finds no `require.main`. */
function bundleChild(entry) {
  const js = `const __filename = import.meta.filename;
const require = process.getBuiltinModule("node:module").createRequire(__filename);`;
  return bundle(join(root, "dist", `${entry}.mjs`), {
    entryPoints: [join(root, "dist", `${entry}.js`)],
    external: installed,
    banner: { js },
  });
}

/** Writes a bundle, and returns the paths of its modules. CommonJS loads a package only when it is needed. */
async function bundle(file, { plugins = [], ...options }) {
  const { outputFiles, metafile } = await build({
    absWorkingDir: root,
    bundle: true,
    platform: "node",
    format: "cjs",
    // ES modules are always strict.
    banner: { js: '"use strict";' },
    lineLimit: 200,
    logOverride: { "empty-import-meta": "error" },
    metafile: true,
    write: false,
    ...options,
    plugins: [...plugins, originalUrls(dirname(file))],
  });
  const inputs = Object.keys(metafile.inputs);
  await writeFile(file, outputFiles[0].text + (await licensesOf(inputs)));
  return inputs;
}

/** Leaves out the other commands of the command tree. The overview has no command, and needs no client. */
function onlyCommand(command) {
  const resolve = ({ path }) =>
    path.endsWith(`/${command}.js`) ? undefined : { path: `.${path}`, external: true };
  const setup = (build) => {
    build.onResolve({ filter: /^\.\/commands\// }, resolve);
    if (!command) build.onResolve({ filter: /\/connection\.js$/ }, () => ({ external: true }));
  };
  return { name: "only-command", setup };
}

/** Keeps each module's `import.meta.url`, by which it finds other files. */
function originalUrls(outFolder) {
  const load = async ({ path }) => {
    const text = await readFile(path, "utf8");
    if (!text.includes("import.meta.url")) return undefined;
    const { code } = await transform(text, { define: { "import.meta.url": "originalUrl" } });
    const own = JSON.stringify(relative(outFolder, path));
    const url = `new URL(${own}, process.getBuiltinModule("node:url").pathToFileURL(__filename)).href`;
    return { contents: `const originalUrl = ${url};\n${code}` };
  };
  return { name: "original-urls", setup: (build) => build.onLoad({ filter: /\.js$/ }, load) };
}

async function licensesOf(inputs) {
  const packageOf = (path) => /^.*node_modules\/(@[^/]+\/)?[^/]+/.exec(path)?.[0] ?? [];
  const notices = [...new Set(inputs.flatMap(packageOf))].map(async (path) => {
    const license = await readFile(join(root, path, "LICENSE"), "utf8");
    return `\n/* This file includes ${path.split("node_modules/").at(-1)}.\n\n${license}*/\n`;
  });
  return (await Promise.all(notices)).join("");
}
