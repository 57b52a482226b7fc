// Finds the packages that a bundle leaves out (`skein.external`) on the machine that loads it.
//
// A bundle imports such a package by the path that it had at the submit, which every version of a worker
// understands. That path may be gone, because pnpm puts the version into it, or because the worker's project is
// elsewhere. So the bundle also lists the packages by name. If a path is missing, a copy of the bundle imports
// the name instead, from a folder that has a link to the package.

import { closeSync, existsSync, mkdirSync, openSync, readFileSync, readSync } from "node:fs";
import { writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import type { Labels } from "../protocol/model.ts";
import { linkToLayer, replaceLink } from "./bundle-layers.ts";

export interface PackageImport {
  /** As the source has it, such as "sharp" or "pkg/sub". */
  readonly specifier: string;
  /** The folder of the module that imports it. */
  readonly from: string;
  /** The file to which it resolved at submit time. Without a path, the bundle imports the specifier. */
  readonly path?: string;
  /** Identifies what was installed at the submit, so that an update changes the bundle's hash. */
  readonly digest?: string;
}

/** A string is a path that the bundle needs from its layers. */
type BundleDependency = PackageImport | string;

const start = "/* skein packages ";
const end = " */";

/** The list is added to the bundle's first line, so that line numbers in the source map stay correct. */
export function withPackages(code: string, imports: readonly BundleDependency[]): string {
  if (imports.length === 0) return code;
  const sorted = [...new Set(imports.map((one) => JSON.stringify(one)))].sort();
  // A shebang is valid only at the very start of a file, so it is removed, and the next line moves up.
  const rest = code.replace(/^#!.*\n(.*\n)/, "$1\n");
  return `${start}[${sorted.join().replaceAll("*/", "*\\/")}]${end}${rest}`;
}

export function packageOf(specifier: string): string {
  return specifier.split("/", specifier.startsWith("@") ? 2 : 1).join("/");
}

/** Returns the file to import: the bundle itself, or a copy in `folder`. `links` stand in for layers. */
export function withFoundPackages(bundle: string, folder: string, links?: Labels): string {
  if (!hasList(bundle)) return bundle;
  let code = readFileSync(bundle, "utf8");
  const listed: BundleDependency[] = JSON.parse(
    code.slice(start.length, code.indexOf(end + "import")),
  );
  const imports = listed.filter((one) => typeof one !== "string");
  const layered = listed.filter((one) => typeof one === "string");
  const missing = imports.filter(({ path }) => path === undefined || !existsSync(path));
  if (missing.length + layered.length === 0) return bundle;
  mkdirSync(folder, { recursive: true });
  for (const path of layered) linkToLayer(folder, path, links);
  for (const { specifier, from, path } of missing) {
    const name = packageOf(specifier);
    const found = [from, ...ownProjects()].map((dir) => findPackage(name, dir)).find(Boolean);
    if (found !== undefined) replaceLink(found, join(folder, "node_modules", name));
    for (const spelled of path === undefined ? [] : [path, pathToFileURL(path).href])
      code = code.replaceAll(JSON.stringify(spelled), () => JSON.stringify(specifier));
  }
  const copy = join(folder, basename(bundle));
  writeFileSync(copy, code);
  return copy;
}

function hasList(bundle: string): boolean {
  const head = Buffer.alloc(start.length);
  const fd = openSync(bundle, "r");
  try {
    readSync(fd, head);
  } finally {
    closeSync(fd);
  }
  return head.toString() === start;
}

/** The folder in which a shell has started this worker, and the project in which Skein is installed. */
function ownProjects(): string[] {
  const aboveSkein = fileURLToPath(new URL("../../..", import.meta.url));
  return [process.env["PWD"] ?? aboveSkein, aboveSkein];
}

/** Searches the folders that Node's module resolution would. `from` itself may no longer exist. */
export function findPackage(name: string, from: string): string | undefined {
  for (let folder = from; ; folder = dirname(folder)) {
    const path = join(folder, "node_modules", name);
    if (existsSync(path)) return path;
    if (folder === dirname(folder)) return undefined;
  }
}
