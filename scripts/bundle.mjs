// Bundles each frequently started entry point into one file, because Node takes about 1 ms to load each module.
// src/cli/main.ts loads a command's bundle, and `runnableFile` in src/lib/thread.ts finds the others.
//
// A bundle has its own copy of every class. So a short command must not import a user's module directly:
// `instanceof` would not recognize its errors. `skein map` bundles a module first, with another copy anyway.
import { mkdir, rm, writeFile } from "node:fs/promises";
import { createRequire, isBuiltin } from "node:module";
import { basename, dirname, join } from "node:path";
import { build } from "esbuild";
import { bundleCommonjs } from "./bundle-commonjs.mjs";
import { bundle, compact, includedModules, root } from "./bundle-file.mjs";

/**
 * Short commands share bundles, to keep the package small. But every megabyte of modules adds about 3 ms to a start,
 * so they share one only up to this size, or if each of them needs most of it.
 */
const sharedBytesMax = 1_150_000;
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

// The other bundles contain this one.
await bundleFrames();
const commands = await shortCommands();
await rm(folder, { recursive: true, force: true });
await mkdir(folder);
await Promise.all([
  bundleCommands([]),
  ...[...commands, ...daemons].map(bundleCommands),
  ...children.map(bundleChild),
  bundleProducer(),
  bundleCommonjs(),
]);
// list-licenses.mjs reads this.
await writeFile(join(root, "dist/esbuild-inputs.json"), JSON.stringify([...includedModules]));

/** A command is short unless it can load code of a master or a worker. Returns the names for each bundle. */
async function shortCommands() {
  const program = "dist/cli/program.js";
  const how = { absWorkingDir: root, bundle: true, format: "esm", platform: "node", external: installed };
  const { inputs } = (await build({ ...how, entryPoints: [program], metafile: true, write: false })).metafile;
  const importsOf = (file) =>
    inputs[file].imports.filter(({ path, external }) => !external && !forDatabase.test(path)).map(({ path }) => path);
  const withImports = (roots) => {
    const files = new Set(roots);
    // The loop also visits the files that it adds.
    for (const file of files) for (const imported of importsOf(file)) files.add(imported);
    return files;
  };
  const bytesOf = (files) => files.values().reduce((sum, file) => sum + inputs[file].bytes, 0);
  const isCommand = (file) => file.startsWith("dist/cli/commands/");
  const common = importsOf(program).filter((file) => !isCommand(file));
  const short = [...new Set(importsOf(program).filter(isCommand))]
    .map((file) => ({ names: [basename(file, ".js")], files: withImports([file, ...common]) }))
    .filter(({ names }) => !daemons.flat().includes(names[0]))
    .filter(({ files }) => !files.values().some((file) => /^dist\/(master|worker)\//.test(file)))
    .sort((a, b) => bytesOf(a.files) - bytesOf(b.files));
  const groups = [];
  for (const { names, files } of short) {
    const group = groups.find((one) => bytesOf(one.files.union(files)) <= one.bytesMax);
    if (group) Object.assign(group, { names: [...group.names, ...names], files: group.files.union(files) });
    else groups.push({ names, files, bytesMax: Math.max(sharedBytesMax, 1.25 * bytesOf(files)) });
  }
  return groups.map(({ names }) => names);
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
  await bundle(file, {
    stdin: { contents, resolveDir: cli },
    external: isDaemon ? installed : ["esbuild"],
    // A daemon logs the stacks of its bugs, so its lines stay readable. A short command prints a stack only
    // with --debug, and then runs from the modules.
    ...(!isDaemon && compact),
    plugins: [onlyCommands(names)],
  });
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

/** Replaces the module that imports `ws` for links. src/link/frames.ts says why. */
function bundleFrames() {
  const contents = `export function loadFrames() {
  return { Receiver: require("./lib/receiver.js"), Sender: require("./lib/sender.js") };
}`;
  return bundle(join(root, "dist/link/frames.js"), {
    stdin: { contents, resolveDir: dirname(createRequire(import.meta.url).resolve("ws")) },
    format: "esm",
    banner: {},
    ...compact,
    define: { "process.env.WS_NO_BUFFER_UTIL": "true", "process.env.WS_NO_UTF_8_VALIDATE": "true" },
    edit: (text) =>
      text
        // A link negotiates no compression, so the classes need only the name of that extension.
        .replace(/\brequire\(['"]\.\/permessage-deflate['"]\)/, '{ extensionName: "permessage-deflate" }')
        .replace(/\brequire\(['"](\w+)['"]\)/g, (call, name) =>
          isBuiltin(name) ? `process.getBuiltinModule("node:${name}")` : call,
        ),
  });
}

/** Node loads this for `skein/producer`. An application's bundler takes the modules, through the condition "module". */
function bundleProducer() {
  const entryPoints = [join(root, "dist/producer/node.js")];
  return bundle(join(root, "dist/producer/node.mjs"), { entryPoints, format: "esm", banner: {}, ...compact });
}

/** Leaves out the other commands of the command tree. The overview has no command, and needs no client. */
function onlyCommands(names) {
  const resolve = ({ path }) =>
    names.includes(basename(path, ".js")) ? undefined : { path: `.${path}`, external: true };
  const setup = (build) => {
    build.onResolve({ filter: /^\.\/commands\// }, resolve);
    // No command calls these methods of the SDK, and parsing them would slow every start.
    build.onResolve({ filter: /^\.\/services\/(calling|serve)\.js$/ }, () => ({ external: true }));
    if (!names.includes("master")) build.onResolve({ filter: forDatabase }, () => ({ external: true }));
    if (names.length === 0) build.onResolve({ filter: /\/connection\.js$/ }, () => ({ external: true }));
  };
  return { name: "only-commands", setup };
}
