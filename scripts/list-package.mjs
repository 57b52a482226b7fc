// Writes dist/package-contents.json, from which a master packs the package that it serves at /skein.tgz. It has
// the hash of every file that belongs to the package, and the two files that tell npm what to install.
//
// Anybody who reaches a master can download these files. So they are chosen by kind and not by folder: a
// checkout may also hold keys, as after a run of deploy/etcd/make-certificates.sh.
import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const root = join(import.meta.dirname, "..");
const read = (path) => readFileSync(join(root, path));

const { scripts, workspaces, devDependencies, ...manifest } = JSON.parse(read("package.json"));
const { packages, ...lock } = JSON.parse(read("package-lock.json"));
const needed = neededOf(packages);
const dependencies = exactVersionsOf(needed);
const { name, version, bin, engines } = manifest;
const contents = {
  manifest: { ...manifest, dependencies },
  shrinkwrap: {
    ...lock,
    packages: { "": { name, version, dependencies, bin, engines }, ...Object.fromEntries(needed) },
  },
  files: Object.fromEntries([...builtFiles(), ...otherFiles()].toSorted().map(withHash)),
};
writeFileSync(join(root, "dist/package-contents.json"), JSON.stringify(contents));

/** Keeps what users install. Without `resolved`, each machine uses its own registry. */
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

/** The output of the build, and the sources that its source maps name. */
function builtFiles() {
  const built = filesIn("dist");
  const modules = built.flatMap((path) => /^dist\/(.+)\.js\.map$/.exec(path)?.[1] ?? []);
  const ofModule = (name) => [
    `src/${name}.ts`,
    ...[".js", ".js.map", ".d.ts"].map((extension) => `dist/${name}${extension}`),
  ];
  const packed = /^dist\/(dashboard\/|cli\/bundles\/|.*\.mjs$)/;
  const all = [...modules.flatMap(ofModule), ...built.filter((path) => packed.test(path))];
  return all.filter((path) => existsSync(join(root, path)));
}

function otherFiles() {
  const kinds = /^docs\/(reference\/|internals\/)?[^/]+\.md$|^deploy\/(etcd|prometheus|systemd)\/[^/]+\.(sh|service|timer|yml)$/;
  const containers = /^deploy\/(docker\/(Dockerfile(\.dockerignore)?|compose\.yaml)|helm\/skein\/((Chart|values)\.yaml|templates\/[^/]+))$/;
  // Without git or a repository, this lists nothing.
  const git = spawnSync("git", ["ls-files", "-z", "--others", "docs", "deploy"], { cwd: root });
  const untracked = String(git.stdout).split("\0");
  const found = [...filesIn("docs"), ...filesIn("deploy")];
  const named = manifest.files.filter((path) => /^[A-Z]+(\.md)?$/.test(path));
  return [
    ...[...named, "src/protocol/README.md"].filter((path) => existsSync(join(root, path))),
    ...found.filter((path) => (kinds.test(path) || containers.test(path)) && !untracked.includes(path)),
  ];
}

function filesIn(folder) {
  if (!existsSync(join(root, folder))) return [];
  return readdirSync(join(root, folder), { withFileTypes: true }).flatMap((entry) => {
    const path = `${folder}/${entry.name}`;
    if (entry.isDirectory()) return filesIn(path);
    return entry.isFile() ? [path] : [];
  });
}

function withHash(path) {
  return [path, createHash("sha256").update(read(path)).digest("base64url")];
}
