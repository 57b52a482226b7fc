// Builds the CommonJS form of the entry points in dist/commonjs, for loaders that cannot require an ES module, such
// as Jest's. Node and bundlers keep loading the modules, through the conditions "module-sync" and "module".
//
// `skein/worker` is the exception: every loader gets the bundle, which contains the code of its thread. So it starts
// fast, and an application's bundler has only one file to copy.
import { mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { join, posix, relative, sep } from "node:path";
import { fileURLToPath } from "node:url";
import { bundle, bundled, compact, root } from "./bundle-file.mjs";

const folder = join(root, "dist/commonjs");
const { version } = JSON.parse(await readFile(join(root, "package.json"), "utf8"));

/** `ws` tries these, and works without them. */
const addons = ["bufferutil", "utf-8-validate"];
/** These are published only as ES modules, which Jest cannot require. */
const esmOnly = /^(?:modern-tar|p-limit|yocto-queue)$/;

/** In Jest, the errors of Node's own modules come from another realm, and fail `instanceof Error`. */
const anyError = `export const AnyError = {
  [Symbol.hasInstance]: (value) =>
    value instanceof Error || /^\\[object (Error|DOMException)\\]$/.test(Object.prototype.toString.call(value)),
};`;

/** A test's fake timers replace the globals, and may replace these exports. The worker reads them once, on loading. */
const timerExports = {
  "node:timers": "clearImmediate, clearInterval, clearTimeout, setImmediate, setInterval, setTimeout",
  "node:timers/promises": "setImmediate, setTimeout",
  "node:process": "nextTick",
};
const realTimers = `
export { ${timerExports["node:timers"]} } from "node:timers";
export { performance } from "node:perf_hooks";
export const queueMicrotask = (act) => void Promise.resolve().then(act);`;

export async function bundleCommonjs() {
  await rm(folder, { recursive: true, force: true });
  await mkdir(folder);
  const resolve = ({ path }) => ({ path: fileURLToPath(import.meta.resolve(path)), sideEffects: false });
  const bundlingEsm = { name: "esm-only", setup: (build) => build.onResolve({ filter: esmOnly }, resolve) };
  const external = { packages: "external", plugins: [bundlingEsm] };
  await Promise.all([
    bundleEntry("producer", "producer", { ...external, entryPoints: [join(root, "dist/producer/node.js")] }),
    bundleEntry("sdk", "sdk", {
      ...external,
      replaced: { "sdk/bundling/load-tasks.js": throughNode("sdk/bundling/load-tasks.js", "loadTasks") },
    }),
    bundleEntry("testing", "testing", {
      ...external,
      replaced: { "testing/cluster.js": throughNode("testing/cluster.js", "startTestCluster") },
    }),
    bundleEntry("client", "client", external),
    bundleEntry("journal", "journal", external),
    bundleWorker(),
    bundleFastify(),
  ]);
}

async function bundleEntry(name, source, { replaced = {}, globals = "", plugins = [], edit = (text) => text, ...options }) {
  // The module's own declarations are reused, so that a task has one type in both forms.
  const types = `// @ts-ignore With "module": "node16", CommonJS may not import an ES module, even for its types.
export * from "../${source}/index.js";\n`;
  await writeFile(join(folder, `${name}.d.cts`), types);
  return bundle(join(folder, `${name}.cjs`), {
    entryPoints: [join(root, "dist", source, "index.js")],
    ...compact,
    // Jest refuses `import()`.
    supported: { "dynamic-import": false },
    edit: (text) => edit(text).replaceAll(/\binstanceof Error\b/g, "instanceof AnyError"),
    inject: ["skein-globals"],
    plugins: [replacing(replaced), providing("skein-globals", anyError + globals), ...plugins],
    ...options,
  });
}

async function bundleWorker() {
  const replaced = { "lib/version.js": `export const version = ${JSON.stringify(version)};` };
  const thread = await bundled(folder, {
    entryPoints: [join(root, "dist/worker/hosted/thread-main.js")],
    ...compact,
    external: addons,
    plugins: [replacing(replaced)],
  });
  const threadCode = `export const threadCode = () => ({ code: ${JSON.stringify(thread)}, isSource: true });`;
  await bundleEntry("worker", "worker/hosted", {
    external: ["@opentelemetry/api"],
    globals: realTimers,
    // publint guesses the format from the text. Without this line, a message that ends in "import" makes it guess ESM.
    banner: { js: '"use strict";\nmodule.exports = {};' },
    plugins: Object.entries(timerExports).map(([module, names]) =>
      providing(module, `export const { ${names} } = process.getBuiltinModule("${module}");`),
    ),
    // An application's bundler moves the file, and follows only a plain `require`. Any other use of the
    // module's URL must be in code that the worker leaves out, which test/package.test.ts checks.
    edit: (text) =>
      text.replace("const require = createRequire(import.meta.url);", "").replaceAll("import.meta.url", "__filename"),
    replaced: {
      ...replaced,
      "worker/hosted/thread-code.js": threadCode,
      "sdk/bundling/bundle.js": refusing("bundleTask", "submit code"),
      "sdk/services/calling.js": refusing("openCalling", "call services"),
      "sdk/services/serve.js": refusing("serve", "deploy services"),
    },
  });
  await avoidRequire(join(folder, "worker.cjs"));
  const names = Object.keys(await import("../dist/worker/hosted/index.js"));
  // Node scans the CommonJS file that a module imports for its names. For the bundle, that would cost 7 MiB and 0.1 s.
  const copies = names.map((name) => `exports.${name} = worker.${name};\n`).join("");
  await writeFile(join(folder, "worker-names.cjs"), `const worker = require("./worker.cjs");\n${copies}`);
  await writeFile(join(folder, "worker.mjs"), `export { ${names.join(", ")} } from "./worker-names.cjs";\n`);
}

/** In the ES module that an application's bundler makes of the file, there is no `require` for Node's own modules. */
async function avoidRequire(file) {
  // To limit the length of a line, esbuild may break it inside a string.
  const replace = (call, name) =>
    name.replace("\\\n", "").startsWith("node:") ? `process.getBuiltinModule("${name}")` : call;
  await writeFile(file, (await readFile(file, "utf8")).replace(/\brequire\(\s*"([^"]+)"\)/g, replace));
}

/** src/master/api/bundled-fastify.ts loads this. A master uses neither Fastify's logger, its schemas nor `inject`. */
function bundleFastify() {
  return bundle(join(folder, "fastify.cjs"), {
    entryPoints: ["fastify"],
    ...compact,
    external: ["light-my-request", "pino", "@fastify/ajv-compiler", "@fastify/fast-json-stringify-compiler"],
  });
}

/**
 * Returns a module whose async function calls that of the compiled module. It serves what cannot be bundled: a
 * function that imports the user's ES modules, and an entire cluster. Node's own loader runs it, also inside Jest.
 */
function throughNode(module, name) {
  const file = JSON.stringify(posix.join("..", module));
  return `import { pathToFileURL } from "node:url";
import { constants, Script } from "node:vm";
export async function ${name}(...values) {
  const importModuleDynamically = constants.USE_MAIN_CONTEXT_DEFAULT_LOADER;
  const load = new Script("(url) => import(url)", { importModuleDynamically }).runInThisContext();
  return (await load(new URL(${file}, pathToFileURL(__filename)).href)).${name}(...values);
}`;
}

/** Returns a stand-in for a part of `ctx.skein` that is large, and that an app's token has no use for. */
function refusing(name, act) {
  return `import { SkeinError } from ${JSON.stringify(join(root, "dist/protocol/errors.js"))};
export function ${name}() {
  const hint = "Run this task on a worker with --app.";
  throw new SkeinError("forbidden", "A job in the application's own process cannot ${act}.", { hint });
}`;
}

/** Replaces the text of modules, which are named by their paths in `dist`. */
function replacing(texts) {
  const load = ({ path }) => {
    const module = relative(join(root, "dist"), path).replaceAll(sep, "/");
    return module in texts ? { contents: texts[module] } : undefined;
  };
  return { name: "replacing", setup: (build) => build.onLoad({ filter: /\.js$/ }, load) };
}

function providing(name, contents) {
  const setup = (build) => {
    build.onResolve({ filter: new RegExp(`^${name}$`) }, ({ path }) => ({ path, namespace: name }));
    build.onLoad({ filter: /./, namespace: name }, () => ({ contents }));
  };
  return { name, setup };
}
