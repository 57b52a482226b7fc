// Excludes the packages of `skein.external` from a bundle. ../../files/bundle-packages.ts resolves them when the bundle
// is loaded.

import { hash } from "node:crypto";
import { readFileSync, realpathSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import type { Plugin } from "esbuild";
import { withSlashes } from "../../lib/platform/paths.ts";
import { findPackage, packageOf, type PackageImport } from "../../files/bundle-packages.ts";
import { installedWith, manifestIn, versionsDigest } from "../../files/installed-packages.ts";
import { invalid } from "../environments/layer-plan.ts";

export type Settings = Readonly<Record<"external" | "install" | "files", readonly string[]>>;

/** Reads "skein": { … } from the project's package.json. */
export function settingsOf(folder: string): Settings {
  const file = join(folder, "package.json");
  const { skein } = manifestIn(folder);
  const list = (key: string, pattern = /^/): string[] => {
    const names: unknown = skein?.[key] ?? [];
    const isValid = (name: unknown) => typeof name === "string" && pattern.test(name);
    if (Array.isArray(names) && names.every(isValid)) return names;
    const [what, example] = key === "files" ? ["paths", "templates"] : ["packages", "sharp"];
    const hint = `Use "skein": { "${key}": ["${example}"] }.`;
    throw invalid(`${file}: skein.${key} is not a list of ${what}.`, hint);
  };
  const [external, install] = [list("external"), list("install", /^(?:@[\w.-]+\/)?\w[\w.-]*$/)];
  const both = install.find((name) => external.includes(name));
  if (both === undefined) return { external, install, files: list("files") };
  throw invalid(
    `${file} lists ${both} in both skein.install and skein.external.`,
    "Remove one of them.",
  );
}

export function filterFor(names: readonly string[]): RegExp {
  return new RegExp(`^(${names.map((name) => name.replace(/[^\w@/-]/g, "\\$&")).join("|")})(/|$)`);
}

/** Adds each import of these packages to `imports`. A package that is not installed here keeps its name. */
export function externals(names: readonly string[], imports: PackageImport[]): Plugin {
  return {
    name: "skein-external",
    setup(build) {
      if (names.length === 0) return;
      const filter = filterFor(names);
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

/** The packages outside a bundle whose changes its hash does not reflect. */
export interface Untracked {
  /** The version of a linked package says nothing about its code. */
  readonly linked: readonly string[];
  /** Only workers have these, if any do. */
  readonly absent: readonly string[];
}

interface Versioned {
  readonly imports: PackageImport[];
  /** The folders of all packages that the digests cover. */
  readonly folders: string[];
  readonly untracked: Untracked;
}

/** Adds a digest of the imported file, and of the versions of its package and that package's dependencies. */
export function withVersions(all: readonly PackageImport[]): Versioned {
  const versions = new Map<string, string>();
  const roots: Record<string, string> = {};
  const [linked, absent] = [new Set<string>(), new Set<string>()];
  const imports = all.map((one) => {
    const name = packageOf(one.specifier);
    const found = findPackage(name, one.from);
    const folder = found && realpathSync(found);
    if (!folder) {
      absent.add(name);
      return one;
    }
    if (!withSlashes(folder).includes("/node_modules/")) linked.add(name);
    roots[name] = folder;
    const installed = versions.get(folder) ?? versionsDigest({ [name]: folder });
    versions.set(folder, installed);
    const code = one.path === undefined ? "" : hash("sha256", readFileSync(one.path));
    return { ...one, digest: hash("sha256", installed + code) };
  });
  const folders = installedWith(roots).map(({ folder }) => folder);
  return {
    imports,
    folders,
    untracked: { linked: [...linked].sort(), absent: [...absent].sort() },
  };
}
