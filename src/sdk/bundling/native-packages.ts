// Excludes the packages of `skein.install` from a bundle, and plans the layer that installs them on workers.

import { existsSync, readdirSync, realpathSync } from "node:fs";
import { join } from "node:path";
import type { Plugin } from "esbuild";
import { withSlashes } from "../../lib/platform/paths.ts";
import { findPackage, packageOf } from "../../files/bundle-packages.ts";
import { manifestIn, versionsDigest } from "../../files/installed-packages.ts";
import { invalid, type LayerPlan } from "../environments/layer-plan.ts";
import { npmLayer } from "../environments/npm.ts";
import { filterFor } from "./externals.ts";

/** The folders of the modules that import each package. */
export type Importers = Map<string, string[]>;

/** The bundle imports these by name, so its hash does not depend on where they are installed. */
export function leaveOut(names: readonly string[], importers: Importers): Plugin {
  return {
    name: "skein-install",
    setup(build) {
      if (names.length === 0) return;
      build.onResolve({ filter: filterFor(names) }, ({ path, resolveDir }) => {
        importers.set(packageOf(path), [...(importers.get(packageOf(path)) ?? []), resolveDir]);
        return { path, external: true };
      });
    },
  };
}

/** @throws SkeinError `invalid` */
export function packagesLayer(
  project: string,
  names: readonly string[],
  importers: Importers,
): LayerPlan {
  const packages: Record<string, string> = {};
  for (const name of names.toSorted()) {
    const found = (importers.get(name) ?? [project]).flatMap((at) => findPackage(name, at) ?? []);
    const folders = found.map((path) => realpathSync(path)).sort();
    const versions = [...new Set(folders.map((folder) => manifestIn(folder).version))];
    if (folders[0] === undefined) {
      const hint = "Add it to the project's dependencies, or correct its name.";
      throw invalid(`skein.install lists ${name}, which is not installed in ${project}.`, hint);
    }
    if (versions.length > 1) {
      const hint = "Use one version, or add the package that imports the other to skein.install.";
      throw invalid(`The bundle imports ${name} ${versions.join(" and ")}.`, hint);
    }
    packages[name] = folders[0];
  }
  return {
    ...npmLayer(project, names, packages),
    local: { packages, digest: versionsDigest(packages) },
  };
}

/** The names of the packages with native code to which these files belong. */
export function nativeAmong(files: readonly string[]): string[] {
  const packages = new Map<string, string>();
  for (const file of files) {
    const [folder, name] =
      /.*\/node_modules\/((?:@[^/]+\/)?[^/]+)(?=\/)/.exec(withSlashes(file)) ?? [];
    if (folder && name) packages.set(folder, name);
  }
  return [...packages].filter(([folder]) => isNative(folder)).map(([, name]) => name);
}

function isNative(folder: string): boolean {
  const optional = Object.keys(manifestIn(folder).optionalDependencies ?? {});
  if (optional.some((name) => /\b(?:linux|darwin|win32)/.test(name))) return true;
  return existsSync(join(folder, "binding.gyp")) || hasAddon(folder);
}

function hasAddon(folder: string): boolean {
  return readdirSync(folder, { withFileTypes: true }).some((entry) =>
    entry.isDirectory()
      ? entry.name !== "node_modules" && hasAddon(join(folder, entry.name))
      : entry.name.endsWith(".node"),
  );
}
