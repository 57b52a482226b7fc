// Bundles each frequently started entry point into one file, because Node takes about 1 ms to load each module.
// src/cli/main.ts loads a command's bundle, and `runnableFile` in src/lib/thread.ts finds the others.
//
// A bundle has its own copy of every class. So a command that loads a user's module must not be listed here:
// `instanceof` would not recognize its errors.
import { mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { basename, dirname, join, relative } from "node:path";
import { build, transform } from "esbuild";

/** The commands of one list share a bundle, because they consist of nearly the same modules. */
const commands = [["run"], ["status"], ["job"], ["data"], ["task", "logs", "results", "why", "queue", "events"]];
const daemons = [["master"], ["worker", "join"], ["gateway"], ["up"]];
/** The entry points of threads and child processes, which share no objects with their parents. */
const children = [
  "journal/sqlite/journal-thread",
  "master/past-main",
  "master/storage/archive/sqlite/archive-thread",
  "master/storage/logs/log-thread",
  "master/storage/snapshots/snapshot-thread",
  "worker/data/data-thread",
  "worker/hosted/thread-main",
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
  "undici",
  "ws",
];

const root = join(import.meta.dirname, "..");
const cli = join(root, "dist/cli");
const folder = join(cli, "bundles");
/** The text of each module, by path. Most modules are in several bundles. */
const texts = new Map();

await rm(folder, { recursive: true, force: true });
await mkdir(folder);
await Promise.all([
  bundleCommands([]),
  ...[...commands, ...daemons].map(bundleCommands),
  ...children.map(bundleChild),
]);

/** The bundle is named after the first command. The files of the others only load it. */
async function bundleCommands(names) {
  const [command, ...others] = names;
  const contents = 'export * from "./program.js"; export * from "./process/io.js";';
  const isDaemon = daemons.includes(names);
  const file = join(folder, command ? `skein-${command}.cjs` : "skein.cjs");
  for (const other of others) {
    await writeFile(join(folder, `skein-${other}.cjs`), `module.exports = require("./${basename(file)}");\n`);
  }
  const inputs = await bundle(file, {
    stdin: { contents, resolveDir: cli },
    // Short commands run these rarely or never, and parsing them would slow every start.
    external: isDaemon ? installed : ["esbuild", "@photostructure/sqlite", "*/services/calling.js", "*/services/serve.js"],
    // A daemon logs the stacks of its bugs, so its lines stay readable. A short command prints a stack only
    // with --debug, and then runs from the modules.
    minifyWhitespace: !isDaemon,
    plugins: [onlyCommands(names)],
  });
  const heavy = inputs.find((path) => /^dist\/(master|worker)\//.test(path));
  if (heavy && !isDaemon) throw new Error(`A short command (${names.join(", ")}) must not load ${heavy}.`);
}

/** The file is an ES module, like the one it replaces, so that a task's code finds no `require.main`. */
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
    plugins: [...plugins, onlyMetricClasses(), modules(dirname(file))],
  });
  const inputs = Object.keys(metafile.inputs);
  await writeFile(file, asAscii(outputFiles[0].text + (await licensesOf(inputs))));
  return inputs;
}

/** Leaves out the other commands of the command tree. The overview has no command, and needs no client. */
function onlyCommands(names) {
  const resolve = ({ path }) =>
    names.includes(basename(path, ".js")) ? undefined : { path: `.${path}`, external: true };
  const setup = (build) => {
    build.onResolve({ filter: /^\.\/commands\// }, resolve);
    if (names.length === 0) build.onResolve({ filter: /\/connection\.js$/ }, () => ({ external: true }));
  };
  return { name: "only-commands", setup };
}

/** The index of prom-client loads 80 files, mostly for default metrics, which masters do not use. */
function onlyMetricClasses() {
  const contents = ["Counter", "Gauge", "Registry"]
    .map((name) => `export { default as ${name} } from "prom-client/lib/${name.toLowerCase()}.js";`)
    .join("\n");
  const name = "metric-classes";
  const setup = (build) => {
    build.onResolve({ filter: /^prom-client$/ }, ({ path }) => ({ path, namespace: name }));
    build.onLoad({ filter: /./, namespace: name }, () => ({ contents, resolveDir: root }));
  };
  return { name, setup };
}

/** Loads the modules. Each keeps its `import.meta.url`, by which it finds other files. */
function modules(outFolder) {
  const load = async ({ path }) => {
    if (!texts.has(path)) texts.set(path, trimmed(path));
    const text = await texts.get(path);
    if (!text.includes("import.meta.url")) return { contents: text };
    const { code } = await transform(text, { define: { "import.meta.url": "originalUrl" } });
    const own = JSON.stringify(relative(outFolder, path));
    const url = `new URL(${own}, process.getBuiltinModule("node:url").pathToFileURL(__filename)).href`;
    return { contents: `const originalUrl = ${url};\n${code}` };
  };
  return { name: "modules", setup: (build) => build.onLoad({ filter: /\.js$/ }, load) };
}

async function trimmed(path) {
  const original = await readFile(path, "utf8");
  // Only in this form can esbuild drop the unused parts of zod, such as its translations.
  const text = original.replace(/^import \{ z \} from "zod";$/m, 'import * as z from "zod";');
  // esbuild keeps the comments inside classes and objects. Minifying removes them, and the bundler formats the
  // code again. It would also remove annotations such as @__PURE__.
  const hasOnlyComments = /^\s+\/\*\*/m.test(text) && !/[@#]__[A-Z_]+__/.test(text);
  return hasOnlyComments ? (await transform(text, { minifyWhitespace: true })).code : text;
}

/**
 * After one character outside ASCII, V8 decodes a file slowly and stores it with two bytes per character.
 * esbuild escapes them in strings, but not in regular expressions, comments and tagged templates. Only the raw
 * text of a template would show the difference.
 */
function asAscii(code) {
  return code.replace(/[^\0-\x7f]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`);
}

async function licensesOf(inputs) {
  const packageOf = (path) => /^.*node_modules\/(@[^/]+\/)?[^/]+/.exec(path)?.[0] ?? [];
  const notices = [...new Set(inputs.flatMap(packageOf))].map(async (path) => {
    const license = await readFile(join(root, path, "LICENSE"), "utf8");
    return `\n/* This file includes ${path.split("node_modules/").at(-1)}.\n\n${license}*/\n`;
  });
  return (await Promise.all(notices)).join("");
}
