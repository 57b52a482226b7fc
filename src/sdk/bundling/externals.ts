// Leaves the packages of `skein.external` out of a bundle. ../../files/bundle-packages.ts finds them again.

import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import type { Plugin } from "esbuild";
import type { PackageImport } from "../../files/bundle-packages.ts";
import { SkeinError } from "../../protocol/errors.ts";

/** Reads "skein": { "external": [...] } from the project's package.json. */
export function externalsOf(folder: string): readonly string[] {
  const file = join(folder, "package.json");
  if (!existsSync(file)) return [];
  const { skein } = JSON.parse(readFileSync(file, "utf8")) as { skein?: { external?: unknown } };
  const names = skein?.external ?? [];
  if (Array.isArray(names) && names.every((name) => typeof name === "string")) return names;
  throw new SkeinError("invalid", `${file}: skein.external is not a list of packages.`, {
    hint: 'Write "skein": { "external": ["sharp"] }.',
  });
}

/** Adds each import of these packages to `imports`. A package that is not installed here keeps its name. */
export function externals(names: readonly string[], imports: PackageImport[]): Plugin {
  const escaped = names.map((name) => name.replace(/[^\w@/-]/g, "\\$&"));
  return {
    name: "skein-external",
    setup(build) {
      if (names.length === 0) return;
      const filter = new RegExp(`^(${escaped.join("|")})(/|$)`);
      build.onResolve({ filter }, async ({ path: specifier, pluginData, ...at }) => {
        // Ignore the recursive call from `build.resolve` below.
        if (pluginData === externals) return undefined;
        const { path, errors, external } = await build.resolve(specifier, {
          ...at,
          pluginData: externals,
        });
        const isInstalled = errors.length === 0 && !external;
        imports.push({ specifier, from: at.resolveDir, ...(isInstalled && { path }) });
        if (!isInstalled) return { path: specifier, external: true };
        const isRequired = at.kind === "require-call" || at.kind === "require-resolve";
        return { path: isRequired ? path : pathToFileURL(path).href, external: true };
      });
    },
  };
}
