// Packs each short command of the compiled CLI into one file, which src/cli/main.ts loads instead of the
// modules. The files are CommonJS, which Node loads faster than ES modules.
//
// A bundle has its own copy of every class. So a command that loads a master, a worker or a user's module
// must not be listed here: `instanceof` would not recognize their errors.
//
// The process that reads the past is packed too. It shares no objects with its master.
import { mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { join, relative } from "node:path";
import { build, transform } from "esbuild";

const commands = ["run", "status", "job", "task", "logs", "results", "why", "queue", "events", "data"];

const root = join(import.meta.dirname, "..");
const cli = join(root, "dist/cli");
const folder = join(cli, "bundles");

const packing = {
  absWorkingDir: root,
  bundle: true,
  platform: "node",
  format: "cjs",
  // ES modules are always strict.
  banner: { js: '"use strict";' },
  // Less text is parsed faster. Names are kept for stack traces.
  minifyWhitespace: true,
  lineLimit: 200,
  logOverride: { "empty-import-meta": "error" },
  metafile: true,
  write: false,
};

await rm(folder, { recursive: true, force: true });
await mkdir(folder);
await Promise.all([bundle("skein"), ...commands.map((name) => bundle(`skein-${name}`, name))]);
await bundlePast();

async function bundle(name, command) {
  const contents = 'export * from "./program.js"; export * from "./process/io.js";';
  const { outputFiles, metafile } = await build({
    stdin: { contents, resolveDir: cli },
    ...packing,
    // Short commands run these rarely or never, and parsing them would slow every start.
    external: ["esbuild", "@photostructure/sqlite", "*/services/calling.js", "*/services/serve.js"],
    plugins: [onlyCommand(command), originalUrls(folder)],
  });
  const inputs = Object.keys(metafile.inputs);
  const heavy = inputs.find((path) => /^dist\/(master|worker)\//.test(path));
  if (heavy) throw new Error(`${name} cannot be bundled, because it loads ${heavy}.`);
  await writeFile(join(folder, `${name}.cjs`), outputFiles[0].text + (await licensesOf(inputs)));
}

async function bundlePast() {
  const master = join(root, "dist/master");
  const { outputFiles, metafile } = await build({
    ...packing,
    entryPoints: [join(master, "past-main.js")],
    external: ["esbuild"],
    plugins: [originalUrls(master)],
  });
  const licenses = await licensesOf(Object.keys(metafile.inputs));
  await writeFile(join(master, "past-main.cjs"), outputFiles[0].text + licenses);
}

/** Leaves out the other commands of the command tree. The overview has no command, and needs no client. */
function onlyCommand(command) {
  const resolve = ({ path }) =>
    path === `./commands/${command}.js` ? undefined : { path: `.${path}`, external: true };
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
