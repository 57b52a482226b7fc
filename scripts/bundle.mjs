// Bundles each frequently started entry point into one file, because Node takes about 1 ms to load each module.
// src/cli/main.ts loads a command's bundle, and `runnableFile` in src/lib/thread.ts finds the others.
//
// A bundle has its own copy of every class. So a short command must not import a user's module directly:
// `instanceof` would not recognize its errors. `skein map` bundles a module first, with another copy anyway.
import { mkdir, rm, writeFile } from "node:fs/promises";
import { basename, join } from "node:path";
import { build } from "esbuild";
import { bundleCommonjs } from "./bundle-commonjs.mjs";
import { bundle, compact, includedModules, root } from "./bundle-file.mjs";

/** The commands of one list share a bundle, because they consist of nearly the same modules. */
const daemons = [["master"], ["worker", "join"], ["gateway"], ["up"]];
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
  "@opentelemetry/*",
  "pg",
  "undici",
  "ws",
];

const cli = join(root, "dist/cli");
const folder = join(cli, "bundles");
/** With --database, a command loads the modules. Only the master's bundle has these. */
const forDatabase = /\/(by-database|look-up|database-flag)\.js$/;

await rm(folder, { recursive: true, force: true });
await mkdir(folder);
await Promise.all([
  bundleCommands([]),
  ...[...(await shortCommands()), ...daemons].map(bundleCommands),
  ...children.map(bundleChild),
  bundleCommonjs(),
]);
// list-licenses.mjs reads this.
await writeFile(join(root, "dist/esbuild-inputs.json"), JSON.stringify([...includedModules]));

/**
 * A command is short unless it can load code of a master or a worker. Those that can submit code need much of the
 * SDK, so they share one bundle, and all others share a smaller one.
 */
async function shortCommands() {
  const program = "dist/cli/program.js";
  const how = { absWorkingDir: root, bundle: true, format: "esm", packages: "external", write: false };
  const { inputs } = (await build({ ...how, platform: "node", entryPoints: [program], metafile: true })).metafile;
  const importsOf = (file) =>
    inputs[file].imports.filter(({ path, external }) => !external && !forDatabase.test(path)).map(({ path }) => path);
  const [submitting, others] = [[], []];
  for (const command of new Set(importsOf(program))) {
    const name = basename(command, ".js");
    if (!command.startsWith("dist/cli/commands/") || daemons.flat().includes(name)) continue;
    // The loop also visits the files that it adds.
    const files = new Set([command]);
    for (const file of files) for (const imported of importsOf(file)) files.add(imported);
    if (files.values().some((file) => /^dist\/(master|worker)\//.test(file))) continue;
    (files.has("dist/sdk/skein.js") ? submitting : others).push(name);
  }
  return [submitting, others];
}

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
    external: isDaemon ? installed : ["esbuild", "*/services/calling.js", "*/services/serve.js"],
    // A daemon logs the stacks of its bugs, so its lines stay readable. A short command prints a stack only
    // with --debug, and then runs from the modules.
    ...(!isDaemon && compact),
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

/** Leaves out the other commands of the command tree. The overview has no command, and needs no client. */
function onlyCommands(names) {
  const resolve = ({ path }) =>
    names.includes(basename(path, ".js")) ? undefined : { path: `.${path}`, external: true };
  const setup = (build) => {
    build.onResolve({ filter: /^\.\/commands\// }, resolve);
    if (!names.includes("master")) build.onResolve({ filter: forDatabase }, () => ({ external: true }));
    if (names.length === 0) build.onResolve({ filter: /\/connection\.js$/ }, () => ({ external: true }));
  };
  return { name: "only-commands", setup };
}
