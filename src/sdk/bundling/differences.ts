// Finds code that works in a project but not in its bundle, and that esbuild does not warn about. It searches esbuild's
// output, which has few comments and a normalized syntax. Packages are not searched, because most never run such code.

import { existsSync, readFileSync } from "node:fs";
import { createRequire, isBuiltin } from "node:module";
import { dirname, join, resolve } from "node:path";
import { filesHint } from "../../files/bundle-hint.ts";
import { packageOf, type PackageImport } from "../../files/bundle-packages.ts";
import { SkeinError } from "../../protocol/errors.ts";
import type { Settings } from "./externals.ts";

export interface Differences {
  readonly warnings: readonly string[];
  /** The packages that the project's code loads with `createRequire`. */
  readonly required: readonly PackageImport[];
}

const nearFile =
  /new URL\(\s*["`](?![a-z]+:|\/)[^"`]*["`],\s*import\.meta\.url\s*\)|import\.meta\.dirname|\bskeinDirname\b|dirname\d*\(\s*[\w.]*fileURLToPath\d*\(import\.meta\.url\)\s*\)/;
const makesRequire = String.raw`createRequire\d*\((?:import\.meta\.url|skeinFilename)\)`;

/** @throws SkeinError `bundle_failed` for a difference that could give a wrong result instead of an error */
export function differencesIn(
  code: string,
  project: string,
  { external, install, files }: Settings,
): Differences {
  const warnings = new Set<string>();
  const required: PackageImport[] = [];
  // esbuild starts each module with a comment that holds its path.
  for (const text of code.split(/^(?=\/\/ )/m).slice(1)) {
    const path = text.slice("// ".length, text.indexOf("\n"));
    const file = resolve(project, path);
    if (/(?:^|\/)node_modules\//.test(path) || !existsSync(file)) continue;
    const specifiers = requiredIn(text);
    const isFile = (specifier: string) => specifier.startsWith(".");
    const near =
      nearFile.exec(text)?.[0].replace("skeinDirname", "__dirname") ?? specifiers.find(isFile);
    if (near !== undefined && (files.length === 0 || path.startsWith("../")))
      warnings.add(`${file} reads a file relative to its own location (${near}). ${filesHint}`);
    for (const specifier of specifiers.filter((one) => !/^[./]/.test(one))) {
      if (install.includes(packageOf(specifier))) continue;
      required.push({ specifier, from: dirname(file) });
      if (external.includes(packageOf(specifier))) continue;
      warnings.add(
        `${file} loads "${specifier}" with createRequire, so it is not bundled. Use \`import\`, or list it in skein.install.`,
      );
    }
    const config = text.includes("__decorateClass(") ? nearestConfig(dirname(file)) : undefined;
    if (config !== undefined && emitsMetadata(config)) throw lacksMetadata(file, config);
  }
  return { warnings: [...warnings], required };
}

/** Without the metadata, libraries such as class-transformer skip their conversions, and report nothing. */
function lacksMetadata(file: string, config: string): SkeinError {
  const message = `${file} has decorators, and ${config} sets emitDecoratorMetadata, which Skein's bundler does not support.`;
  const hint =
    "Pass Skein the JavaScript compiled by tsc. If the decorators state their types, as in @Inject(Db), turn the option off in a tsconfig.json next to that file.";
  return new SkeinError("bundle_failed", message, { hint });
}

function requiredIn(text: string): string[] {
  if (!text.includes("createRequire")) return [];
  const names = [...text.matchAll(new RegExp(`\\b(\\w+) = [\\w.]*${makesRequire}`, "g"))];
  const callee = [makesRequire, ...names.map(([, name]) => `\\b${name}`)].join("|");
  const calls = text.matchAll(new RegExp(`(?:${callee})(?:\\.resolve)?\\("([^"]+)"\\)`, "g"));
  return [...calls].map(([, specifier = ""]) => specifier).filter((one) => !isBuiltin(one));
}

export function nearestConfig(folder: string): string | undefined {
  const file = join(folder, "tsconfig.json");
  if (existsSync(file)) return file;
  return folder === dirname(folder) ? undefined : nearestConfig(dirname(folder));
}

/** A tsconfig may have comments and trailing commas, so it is searched instead of parsed. */
function emitsMetadata(config: string, depth = 0): boolean | undefined {
  const text = readFileSync(config, "utf8").replace(
    /("(?:\\.|[^"\\])*")|\/\/.*|\/\*[^]*?\*\//g,
    "$1",
  );
  const [, own] = /"emitDecoratorMetadata"\s*:\s*(true|false)/.exec(text) ?? [];
  if (own !== undefined) return own === "true";
  const [, bases = ""] = /"extends"\s*:\s*(\[[^\]]*\]|"[^"]*")/.exec(text) ?? [];
  return [...bases.matchAll(/"([^"]*)"/g)]
    .map(([, base = ""]) => baseConfig(config, base))
    .map((base) => (base === undefined || depth > 8 ? undefined : emitsMetadata(base, depth + 1)))
    .findLast((said) => said !== undefined);
}

function baseConfig(config: string, base: string): string | undefined {
  for (const name of [base, `${base}.json`, `${base}/tsconfig.json`]) {
    try {
      const found = createRequire(config).resolve(name);
      if (found.endsWith(".json")) return found;
    } catch {
      // Try the next candidate path.
    }
  }
  return undefined;
}
