// The recipe that installs some packages of a project with npm. It sends only files that it has written itself, so
// neither the project's scripts nor its .npmrc reach a worker.

import { existsSync, readdirSync, realpathSync, statSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { findPackage } from "../../files/bundle-packages.ts";
import {
  type Installed,
  installedWith,
  type Manifest,
  manifestIn,
  needsOf,
  readJson,
} from "../../files/installed-packages.ts";
import { withSlashes } from "../../lib/platform/paths.ts";
import { shellWord } from "../../text/shell/command-line.ts";
import type { Labels } from "../../protocol/model.ts";
import { checkNoPassword, invalid, type LayerPlan } from "./layer-plan.ts";
import { approvalsOf } from "./npm-approvals.ts";
import { cutLock, exactly, type Lock, pathIn } from "./npm-lock.ts";

/**
 * npm reports success even if an optional package fails to download, although that package may contain all of the native
 * code.
 */
const checkPlatform = `const isMusl = process.platform === "linux" && !process.report.getReport().header.glibcVersionRuntime;
for (const [path, one] of Object.entries(require("./package-lock.json").packages)) {
  const fits = one.os?.includes(process.platform) && one.cpu?.includes(process.arch) && /musl/.test(path + one.libc) === isMusl;
  if (!fits || one.hasInstallScript || fs.existsSync(path)) continue;
  console.error("npm has left out " + path + ", which this platform needs. Check the registry and the version of Node.");
  process.exitCode = 1;
}`;

const script = `export XDG_CACHE_HOME="$SKEIN_DOWNLOADS" npm_config_cache="\${npm_config_cache:-$SKEIN_DOWNLOADS}"
npm "$0" --prefix "$SKEIN_LAYER" --package-lock --include=optional --legacy-peer-deps --no-audit --no-fund --no-update-notifier
node -e '${checkPlatform}
fs.symlinkSync("node_modules/.bin", "bin")'`;

const approvalsFile = "allow-scripts.json";
const addApprovals = `node -e 'fs.writeFileSync("package.json", JSON.stringify({ ...require("./package.json"), allowScripts: require("./${approvalsFile}") }))'
`;

/**
 * `names` defaults to all production packages. `folders` has the real paths of those that the project itself may
 * not see, because only another package imports them.
 *
 * @throws SkeinError `invalid`
 */
export function npmLayer(
  folder: string,
  names?: readonly string[],
  folders: Labels = {},
): LayerPlan {
  const project = realpathSync(folder);
  const manifest = manifestIn(project);
  const sorted = (names ?? Object.keys(needsOf(manifest))).toSorted();
  const wanted = { project, manifest, names: sorted, folders };
  const lockfile = lockfileOf(project, project);
  const packages = lockfile && lockedPart(wanted, lockfile);
  const { allowScripts } = lockfile ? manifestIn(dirname(lockfile.file)) : manifest;
  const scripts = allowScripts ? undefined : scriptPolicy(wanted, packages);
  const contents = {
    "package.json": { ...(packages?.[""] ?? pinned(wanted)), allowScripts },
    ...(packages && { "package-lock.json": { lockfileVersion: 3, packages } }),
    ...(scripts && { [approvalsFile]: scripts.approved }),
  };
  const files = Object.entries(contents).map(([name, value]) => ({
    name,
    source: JSON.stringify(value),
  }));
  for (const { name, source } of files) checkNoPassword(source, `The ${name} of ${project}`);
  const before = scripts ? addApprovals + skipWarning(scripts.undecided) : "";
  return {
    name: "npm",
    files,
    prepare: ["sh", "-ec", before + script, packages ? "ci" : "install"],
  };
}

/**
 * For a project without `allowScripts`. If it has no approvals of another installer either, the packages that the user
 * has listed for installation count as approved, and the others are undecided.
 */
function scriptPolicy(wanted: NpmRequest, lock: Lock | undefined) {
  const scripted = [...new Set(lock ? scriptedIn(lock) : scriptedAmong(wanted))].sort();
  if (scripted.length === 0) return undefined;
  const own = approvalsOf(wanted.project);
  const names = scripted.filter((name) => (own ?? wanted.names).includes(name));
  const undecided = own ? [] : scripted.filter((name) => !names.includes(name));
  return { approved: Object.fromEntries(names.map((name) => [name, true])), undecided };
}

/** Most packages work without their scripts, so this is not an error. Older versions of npm run all scripts. */
function skipWarning(names: readonly string[]): string {
  if (names.length === 0) return "";
  const warning = `skein: npm skips the install scripts of ${names.join(", ")}. If a package needs its script, approve it in "allowScripts" in package.json.`;
  return `[ "$(npm -v | sed 's/[.].*//')" -lt 12 ] || echo ${shellWord(warning)} >&2\n`;
}

function scriptedIn(lock: Lock): string[] {
  const entries = Object.entries(lock).filter(([, { hasInstallScript }]) => hasInstallScript);
  return entries.map(([path, { name }]) => name ?? path.replace(/.*node_modules\//, ""));
}

function scriptedAmong(wanted: NpmRequest): string[] {
  const hasScript = ({ folder, manifest: { scripts } }: Installed) =>
    ["preinstall", "install", "postinstall"].some((name) => scripts?.[name]) ||
    existsSync(join(folder, "binding.gyp"));
  const scripted = installedFor(wanted).filter(hasScript);
  return scripted.map(({ name, manifest }) => manifest.name ?? name);
}

interface NpmRequest {
  readonly project: string;
  readonly manifest: Manifest;
  readonly names: readonly string[];
  readonly folders: Labels;
}

interface Lockfile {
  readonly file: string;
  readonly lock: Lock;
}

/** A lockfile in a parent folder applies only if the project is one of its workspaces. */
function lockfileOf(project: string, folder: string): Lockfile | undefined {
  const names = ["npm-shrinkwrap.json", "package-lock.json"];
  const file = names.map((name) => join(folder, name)).find(existsSync);
  if (!file) return folder === dirname(folder) ? undefined : lockfileOf(project, dirname(folder));
  const { packages: lock = {} }: { packages?: Lock } = readJson(
    file,
    "Run `npm install` to repair it.",
  );
  return withSlashes(relative(folder, project)) in lock ? { file, lock } : undefined;
}

function lockedPart(
  { project, manifest, names, folders }: NpmRequest,
  { file, lock }: Lockfile,
): Lock {
  const top = withSlashes(dirname(file));
  const own = withSlashes(relative(top, project));
  const hint = "Run `npm install`. If the project uses another installer, delete this lockfile.";
  const disagrees = (how: string) =>
    invalid(`${file} is out of sync with the project: ${how}.`, hint);
  const roots = names.map((name) => {
    if (rangeOf(manifest, name) !== rangeOf(lock[own] ?? {}, name))
      throw disagrees(`package.json requires a different version of ${name}`);
    const folder = withSlashes(folders[name] ?? "");
    // The folder node_modules may itself be a link.
    const isInside = folder.startsWith(`${top}/`) && folder.includes("/node_modules/");
    const path = isInside ? withSlashes(relative(top, folder)) : pathIn(lock, own, name);
    return [name, path ?? `node_modules/${name}`];
  });
  const patched = [top, project].flatMap(patchedIn);
  return cutLock(lock, Object.fromEntries(roots), manifest, (name, path) => {
    const entry = path && lock[path];
    if (!entry) throw disagrees(`it lacks ${name}`);
    if (entry.link || patched.includes(name) || localRange.test(entry.resolved ?? ""))
      throw fromLocalPath(name);
    const { version = entry.version } = manifestIn(join(top, path));
    if (plain(version) === plain(entry.version)) return;
    throw disagrees(`it has ${name} ${entry.version}, but ${version} is installed`);
  });
}

const plain = (version = "") => version.replace(/^v|\+.*/g, "");
const localRange = /^(?:(?:git\+)?file:|link:|workspace:|portal:|patch:|[./]|~\/)/;

function rangeOf(manifest: Manifest, name: string): string | undefined {
  return manifest.devDependencies?.[name] ?? needsOf(manifest)[name];
}

/** The packages that patch-package changes after an install. Its files are named like "outer++@scope+name+1.0.0.patch". */
function patchedIn(project: string): string[] {
  const folder = join(project, "patches");
  if (!statSync(folder, { throwIfNoEntry: false })?.isDirectory()) return [];
  const named = /(?:^|\+\+)((?:@[^+]+\+)?[^+]+)\+\d.*\.patch$/;
  return readdirSync(folder).flatMap((file) => named.exec(file)?.[1]?.replace("+", "/") ?? []);
}

function fromLocalPath(name: string): Error {
  return invalid(
    `The package ${name} comes from a local path or has a local patch, so a worker cannot install it.`,
    "Publish it to a registry, or install it on each worker and list it in skein.external.",
  );
}

function installedFor({ project, manifest: own, names, folders }: NpmRequest): Installed[] {
  const roots = names.flatMap((name) => {
    const folder = folders[name] ?? findPackage(name, project);
    if (folder !== undefined) return [[name, folder]];
    if (own.optionalDependencies?.[name] !== undefined) return [];
    throw invalid(`The package ${name} is not installed in ${project}.`, "Install it first.");
  });
  return installedWith(Object.fromEntries(roots));
}

/** Without a lockfile of npm, the installed versions are the best record. */
function pinned(wanted: NpmRequest): object {
  const { project, manifest: own } = wanted;
  const all = installedFor(wanted);
  const patched = patchedIn(project);
  const dependencies: Record<string, string> = {};
  const optionalDependencies: Record<string, string> = {};
  const overrides: Record<string, string> = {};
  for (const { name, folder, manifest, parent } of all) {
    const range = (parent ? needsOf(parent)[name] : rangeOf(own, name)) ?? "";
    const isAddress = /^(?!npm:|catalog:).*[:/]/.test(range);
    // A registry may have an unrelated package of this name. If a package has another source, pnpm records it in the
    // folder's name.
    const path = withSlashes(folder);
    const isForeign = /\/\.pnpm\/[^/]+(?:@[a-z]+\+|patch_hash)/.test(path) && !isAddress;
    if (isForeign || localRange.test(range) || !path.includes("/node_modules/"))
      throw fromLocalPath(name);
    if (patched.includes(name)) throw fromLocalPath(name);
    const pin = isAddress ? range : exactly(name, manifest);
    if (!parent && own.optionalDependencies?.[name]) optionalDependencies[name] = pin;
    else if (!parent || parent.peerDependencies?.[name]) dependencies[name] ??= pin;
    const isOnly = all.every((other) => other.name !== name || other.folder === folder);
    if (isOnly) overrides[name] = pin;
    else if (pin === manifest.version) overrides[`${name}@${pin}`] = pin;
  }
  return { dependencies, optionalDependencies, overrides };
}
