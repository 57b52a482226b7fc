// Plans the layer of `skein.files`, and makes `import.meta` and `__dirname` in the project's modules point into that
// layer.

import { basename, dirname, join, relative, resolve } from "node:path";
import { checkPosix } from "../posix-only.ts";
import { filesFolder } from "../../files/bundle-layers.ts";
import { checkExists, invalid, type LayerPlan } from "../environments/layer-plan.ts";

/** esbuild replaces `import.meta` with this marker, so that the same text inside a string is left unchanged. */
export const metaMark = "skeinImportMeta";

const marks = new RegExp(`\\b(?:${metaMark}|skeinDirname|skeinFilename)\\b`, "g");
const fields: Record<string, string> = { skeinDirname: ".dirname", skeinFilename: ".filename" };
const helper = `function skeinMetaOf(path) {
  const filename = require("node:path").join(skeinFilename, "../${filesFolder}", path);
  const url = require("node:url").pathToFileURL(filename).href;
  const resolve = (name) => name.startsWith(".") ? new globalThis.URL(name, url).href : import.meta.resolve(name);
  return { url, filename, dirname: require("node:path").dirname(filename), resolve };
}`;
const neverSent = [".git", ".npmrc", ".skein", "node_modules"];

/** Also returns the modules that use their own location. The keys of `inputs` are the paths of all modules. */
export function withOwnPaths(marked: string, inputs: object): { code: string; modules: string[] } {
  const modules = new Set<string>();
  let own: string | undefined;
  // esbuild starts each module with a comment that holds its path. A template may have such a line too.
  const parts = marked.split(/^(?=\/\/ )/m).map((text) => {
    const path = text.slice("// ".length, text.indexOf("\n"));
    if (Object.hasOwn(inputs, path))
      own = /^\.\.\/|^skein:|(?:^|\/)node_modules\//.test(path) ? undefined : path;
    return text.replace(marks, (mark) => {
      if (own === undefined) return mark === metaMark ? "import.meta" : mark;
      modules.add(own);
      return `skeinMetaOf(${JSON.stringify(own)})${fields[mark] ?? ""}`;
    });
  });
  // The helper shares the banner's first line, so that the source map stays right.
  const code = parts
    .join("")
    .replace(/^import .*/m, (line) => line + (modules.size > 0 ? helper.replaceAll("\n", "") : ""));
  return { code, modules: [...modules] };
}

/** @throws SkeinError `invalid` */
export function filesLayer(
  project: string,
  listed: readonly string[],
  modules: readonly string[],
): LayerPlan {
  checkPosix("files");
  const paths = [...new Set(listed.map((one) => checkedPath(project, one)))].sort();
  const isInside = (path: string) => paths.some((other) => path.startsWith(`${other}/`));
  const files = paths.map((name) => ({
    name,
    source: { path: join(project, name) },
    without: neverSent,
  }));
  // A path such as `${__dirname}/../templates` works only if the module's own folder exists.
  const keepers = new Set(modules.map((module) => join(dirname(module), ".skein-keep")));
  const all = [...files, ...[...keepers].map((name) => ({ name, source: "\n" }))];
  const needed = all.filter(({ name }) => !isInside(name));
  return {
    name: "files",
    files: needed.map((one) => ({ ...one, name: join(filesFolder, one.name) })),
  };
}

function checkedPath(project: string, given: string): string {
  const path = relative(project, resolve(project, given));
  const hint = 'List files and directories relative to package.json, as in "files": ["templates"].';
  const refuse = (why: string) => invalid(`skein.files lists "${given}", which ${why}.`, hint);
  if (/^$|^\.\.(?:\/|$)/.test(path)) throw refuse("is not inside the project");
  if (neverSent.includes(basename(path))) throw refuse("is never sent");
  if (path.includes("*")) throw refuse("is a glob pattern");
  checkExists(join(project, path), "skein.files");
  return path;
}
