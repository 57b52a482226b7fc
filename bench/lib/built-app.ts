/** Compiles an app for `skein worker --app`, as a team does before a deploy. So no slot pays for a loader. */
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { buildSync } from "esbuild";
import { makeTemporaryDirectory } from "./cleanup.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));

/** `source` exports the list `tasks`. Each call makes a new project, and returns the path of its module. */
export function builtApp(source: URL, skein = root): string {
  // A worker also looks for tasks among the members of the default export.
  return built(`export { tasks as default } from ${JSON.stringify(fileURLToPath(source))};`, skein);
}

/** The same for a program that hosts its own worker. */
export function builtProgram(source: URL, skein = root): string {
  return built(`import ${JSON.stringify(fileURLToPath(source))};`, skein);
}

function built(contents: string, skein: string): string {
  const project = makeTemporaryDirectory("app");
  makeProject(project, skein);
  const outfile = join(project, "jobs.js");
  buildSync({
    stdin: { contents, resolveDir: root },
    outfile,
    bundle: true,
    platform: "node",
    format: "esm",
    packages: "external",
  });
  return outfile;
}

/** Makes a folder into a project that has installed tsx, and the package in the folder `skein`. */
function makeProject(folder: string, skein: string): void {
  writeFileSync(join(folder, "package.json"), '{"name": "bench", "type": "module"}');
  mkdirSync(join(folder, "node_modules"));
  symlinkSync(skein, join(folder, "node_modules/skein"));
  symlinkSync(join(root, "node_modules/tsx"), join(folder, "node_modules/tsx"));
}
