// Bundles compiled modules into one file, for bundle.mjs and bundle-commonjs.mjs.
import { readFile, writeFile } from "node:fs/promises";
import { dirname, join, relative, sep } from "node:path";
import { build, transform } from "esbuild";

export const root = join(import.meta.dirname, "..");
/** Function names stay, for stack traces. */
export const compact = { minifyWhitespace: true, minifySyntax: true };
/** The text of each module, by path. Most modules are in several bundles. */
const texts = new Map();
/** The modules that have contributed code to any bundle so far. */
export const includedModules = new Set();

export async function bundle(file, options) {
  await writeFile(file, await bundled(dirname(file), options));
}

/** `edit` changes the text of each module. CommonJS loads a package only when it is needed. */
export async function bundled(outFolder, { plugins = [], edit = (text) => text, ...options }) {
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
    plugins: [...plugins, modules(outFolder, edit)],
  });
  const [output] = Object.values(metafile.outputs);
  for (const [path, { bytesInOutput }] of Object.entries(output.inputs)) {
    if (bytesInOutput > 0) includedModules.add(path);
  }
  return asAscii(outputFiles[0].text);
}

/** Loads the modules. Each keeps its `import.meta.url`, by which it finds other files. */
function modules(outFolder, edit) {
  const load = async ({ path }) => {
    if (!texts.has(path)) texts.set(path, trimmed(path));
    const text = edit(await texts.get(path));
    if (!text.includes("import.meta.url")) return { contents: text };
    const { code } = await transform(text, { define: { "import.meta.url": "originalUrl" } });
    const own = JSON.stringify(relative(outFolder, path).replaceAll(sep, "/"));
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
