// Decides which files belong to the package, and writes the list in two forms:
//
// - dist/package-contents.json is for a master, which packs the package that it serves at /skein.tgz. It has the
//   hash of every file, and the two files that tell npm what to install.
// - dist/.npmignore makes `npm pack` and an install from git take the same files from `dist`.
//
// Anybody who reaches a master can download these files. So they are chosen by kind and not by folder, here and
// in `files` of package.json: a checkout may also hold keys, as after a run of deploy/etcd/make-certificates.sh.
import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, globSync, lstatSync, readFileSync, writeFileSync } from "node:fs";
import { join, posix, sep } from "node:path";

const root = join(import.meta.dirname, "..");
const read = (path) => readFileSync(join(root, path));
const find = (patterns, exclude = []) =>
  globSync(patterns, { cwd: root, exclude })
    .map((path) => path.replaceAll(sep, "/"))
    .filter((path) => lstatSync(join(root, path)).isFile());

const { scripts, workspaces, devDependencies, ...manifest } = JSON.parse(read("package.json"));
const { packages, ...lock } = JSON.parse(read("package-lock.json"));
const needed = neededOf(packages);
const dependencies = exactVersionsOf(needed);
const { name, version, optionalDependencies, bin, engines } = manifest;
const unused = unusedModules();
const code = find(["dist/**/*.{js,cjs,mjs,d.cts}", "dist/dashboard/**"]).filter((path) => !unused.includes(path));
const types = publicTypes();
const contents = {
  manifest: { ...manifest, dependencies },
  shrinkwrap: {
    ...lock,
    packages: { "": { name, version, dependencies, optionalDependencies, bin, engines }, ...Object.fromEntries(needed) },
  },
  files: Object.fromEntries([...code, ...types, ...otherFiles()].toSorted((a, b) => (a < b ? -1 : 1)).map(withHash)),
};
writeFileSync(join(root, "dist/package-contents.json"), JSON.stringify(contents));
writeFileSync(join(root, "dist/.npmignore"), ignoreRules().join("\n"));

/** Selects the production dependencies. Without `resolved`, each machine uses its own registry. */
function neededOf(locked) {
  return Object.entries(locked)
    .filter(([path, { dev, link }]) => path.startsWith("node_modules/") && !dev && !link)
    .map(([path, { resolved, ...entry }]) => [path, entry]);
}

/**
 * npm obeys the shrinkwrap file only in a package from a registry, or in an unpacked folder. So the manifest
 * names the locked versions too, also those of indirect dependencies. It can name one version of each.
 */
function exactVersionsOf(entries) {
  const pairs = entries.map(([path, entry]) => [path.slice("node_modules/".length), entry]);
  const named = pairs.filter(([name, { optional }]) => !optional && !name.includes("node_modules/"));
  return Object.fromEntries(named.map(([name, { version }]) => [name, version]));
}

/** The modules that no entry point reaches. They have only types, or run only from the bundle of `skein/worker`. */
function unusedModules() {
  const exported = JSON.stringify(manifest.exports).match(/dist\/[^"]+\.js(?=")/g) ?? [];
  // src/sdk/bundling/package-root.ts computes the path of in-task.js.
  const used = reachedFrom(find([...exported, "dist/cli/main.js", "dist/sdk/in-task.js"]), ".js");
  return find(["dist/**/*.js"], ["dist/dashboard/**"]).filter((path) => !used.has(path));
}

/** The declarations that the entry points reach. The others are only for the next incremental build. */
function publicTypes() {
  const exported = JSON.stringify(manifest.exports).match(/dist\/[^"]+\.d\.ts(?=")/g) ?? [];
  return [...reachedFrom(exported, ".d.ts")];
}

/** Follows every relative path in quotes: those of imports, and the URLs of threads and child processes. */
function reachedFrom(entries, extension) {
  const paths = new Set(entries);
  for (const path of paths) {
    for (const [, name] of String(read(path)).matchAll(/"(\.[^"]+)\.[jt]s"/g)) {
      const other = posix.join(path, "..", name + extension);
      // An example in a comment may name a file that does not exist.
      if (existsSync(join(root, other))) paths.add(other);
    }
  }
  return paths;
}

function otherFiles() {
  const found = find(manifest.files.filter((pattern) => pattern !== "dist"));
  // Without git or a repository, this lists nothing.
  const git = spawnSync("git", ["ls-files", "-z", "--others", "--", ...found], { cwd: root });
  const untracked = String(git.stdout).split("\0");
  return found.filter((path) => !untracked.includes(path));
}

/** npm tests every file against every rule, so the code is named by its kind. */
function ignoreRules() {
  const kept = ["*/", "*.js", "*.cjs", "*.mjs", "*.d.cts", "/dashboard/**", "/package-contents.json"];
  const inDist = (path) => path.slice("dist".length);
  return ["*", ...[...kept, ...types.map(inDist)].map((rule) => `!${rule}`), ...unused.map(inDist)];
}

function withHash(path) {
  return [path, createHash("sha256").update(read(path)).digest("base64url")];
}
