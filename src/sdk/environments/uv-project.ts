// The recipe for a project with a uv.lock. It installs what `uv run --no-dev` would, except for the project itself.

import { existsSync } from "node:fs";
import { basename, dirname, isAbsolute, join, posix, relative, resolve } from "node:path";
import { withSlashes } from "../../lib/platform/paths.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { warnOnce } from "../warn-once.ts";
import { checkExists, invalid, readText, type LayerPlan, type PlannedFile } from "./layer-plan.ts";
import { neverSent, virtualEnvironment } from "./virtual-environment.ts";

// uv considers a lockfile outdated if the settings lack one of its indexes, as on a worker that uses a mirror. The check
// therefore gets these indexes as its first argument, and the installation uses the locked URLs.
const check = `export UV_PROJECT_ENVIRONMENT="$SKEIN_LAYER" UV_PYTHON="$SKEIN_LAYER/bin/python"
UV_INDEX="$UV_INDEX $1" uv lock --locked
shift
[ ! -f project.pth ] || cat project.pth > "$(echo "$SKEIN_LAYER"/lib/*/site-packages)/skein-project.pth"
`;
const sync = `uv sync --frozen "$@"`;
/** Only hashes make another index safe, because it may have an unrelated package of the same name and version. */
const syncOrUseMirror = `${sync} && exit
echo "skein: The installation from the locked URLs failed. Trying this worker's index, with the locked hashes." >&2
uv export -q --frozen -o locked.txt "$@" > /dev/null
uv pip install --no-deps -r locked.txt`;

/**
 * Emulates an editable installation, using the task's own copy of the project. Editing the project then does not rebuild
 * the layer.
 */
const projectPaths = `import os, sys; os.path.isfile("pyproject.toml") and sys.path.extend(map(os.path.abspath, ["src", "."]))\n`;

interface LockedPackage {
  readonly name: string;
  /** Such as "registry", "editable" or "virtual". */
  readonly kind: string;
  /** A URL, or a path relative to the lockfile. */
  readonly location: string;
  readonly text: string;
}

/** `given` is a uv.lock or a pyproject.toml. The pyproject.toml of a workspace member selects that member. */
export function uvProjectLayer(given: string, isChosen: boolean): LayerPlan {
  const path = lockFor(given);
  const root = dirname(path);
  const lock = readText(path);
  const packages = packagesIn(lock);
  const member = memberFor(given, path, lock);
  const locals = localsOf(packages, path);
  // The project is nested deeply enough in the layer that every "../" in a local path stays inside the layer.
  const depth = Math.max(0, ...locals.map((local) => local.split("..").length - 1));
  const folder = `sent${"/project".repeat(depth)}`;
  const manifest = readText(join(root, "pyproject.toml"), path);
  const settings = settingsIn(root);
  const own = packages.find(({ location }) => location === ".");
  const environment = virtualEnvironment(
    folder,
    member ? [join(root, member.location), root] : [root],
    isChosen,
  );
  const files: PlannedFile[] = [
    { name: `${folder}/uv.lock`, source: lock },
    { name: `${folder}/pyproject.toml`, source: manifest },
    ...locals.map((local) => ({
      name: posix.join(folder, local),
      source: { path: join(root, local) },
      without: neverSent,
    })),
    ...environment.files,
    ...(settings === undefined ? [] : [{ name: `${folder}/uv.toml`, source: settings }]),
    ...(own?.kind === "editable" ? [{ name: `${folder}/project.pth`, source: projectPaths }] : []),
  ];
  const remote = packages.filter(
    ({ kind, location }) => kind === "registry" && location.includes("://"),
  );
  const indexes = [...new Set(remote.map(({ location }) => location))];
  // The project's own settings say more about an index, for example that it serves only one package.
  const unnamed = indexes.filter((url) => !`${manifest}${settings ?? ""}`.includes(url));
  const areHashed = remote.length > 0 && remote.every(({ text }) => text.includes('hash = "'));
  const script = environment.script + check + (areHashed ? syncOrUseMirror : sync);
  const args = [
    folder,
    unnamed.join(" "),
    "--no-dev",
    "--no-editable",
    ...selection(lock, own, member),
  ];
  return { name: "python", files, prepare: ["sh", "-c", script, "python", ...args] };
}

/** A member of a workspace has no lockfile of its own. */
function lockFor(given: string): string {
  const beside = join(dirname(given), "uv.lock");
  if (existsSync(beside)) return beside;
  const project = resolve(dirname(given));
  for (let folder = project; folder !== dirname(folder); folder = dirname(folder)) {
    const path = join(dirname(folder), "uv.lock");
    const members = existsSync(path) ? membersIn(readText(path)) : [];
    if (members.some(({ location }) => resolve(dirname(path), location) === project)) return path;
  }
  checkExists(given);
  throw invalid(
    `${given} is neither a requirements file nor part of a project with a uv.lock.`,
    "Run `uv lock`.",
  );
}

/**
 * The workspace member that `given` names. If `given` is the root's lockfile, it is the member that contains the current
 * directory, as in uv, unless the root depends on that member.
 */
function memberFor(given: string, path: string, lock: string): LockedPackage | undefined {
  const namesRootLock = basename(given) === "uv.lock" && resolve(given) === resolve(path);
  const at = withSlashes(relative(dirname(path), namesRootLock ? "." : dirname(given)));
  const around = membersIn(lock).filter(({ location }) => `${at}/`.startsWith(`${location}/`));
  const [member] = around.sort((a, b) => b.location.length - a.location.length);
  const root = packagesIn(lock).find(({ location }) => location === ".");
  return namesRootLock && dependenciesOf(root).includes(`"${member?.name}"`) ? undefined : member;
}

function dependenciesOf(locked: LockedPackage | undefined): string {
  return /^dependencies = \[(.*?)^\]/ms.exec(locked?.text ?? "")?.[1] ?? "";
}

/** A root without dependencies exists only to group its members, so it selects all of them. */
function selection(
  lock: string,
  root: LockedPackage | undefined,
  member: LockedPackage | undefined,
): string[] {
  const withoutRoot = root ? ["--no-install-package", root.name] : [];
  if (member) return ["--package", member.name, ...withoutRoot];
  const isUmbrella = dependenciesOf(root) === "" && !/^conflicts = /m.test(lock);
  return isUmbrella && membersIn(lock).length > 0
    ? ["--all-packages", ...withoutRoot]
    : withoutRoot;
}

function packagesIn(lock: string): LockedPackage[] {
  return lock.split(/^\[\[package\]\]$/m).flatMap((text) => {
    const [, name = ""] = /^name = "([^"]+)"/m.exec(text) ?? [];
    const [, kind, location] = /^source = \{ (\w+) = "([^"]+)"/m.exec(text) ?? [];
    return kind === undefined || location === undefined ? [] : { name, kind, location, text };
  });
}

/** The members of the workspace, without its root. */
function membersIn(lock: string): LockedPackage[] {
  const [, listed = ""] = /^members = \[([^\]]*)\]/m.exec(lock) ?? [];
  return packagesIn(lock).filter(
    ({ name, location }) => location !== "." && listed.includes(`"${name}"`),
  );
}

/** The local files and folders to send, without those that lie inside another. */
function localsOf(packages: readonly LockedPackage[], path: string): string[] {
  const locations = new Set(packages.map(({ location }) => location));
  const all = [...locations].filter(
    (location) => location !== "." && !/^[\w+]+:\/\//.test(location),
  );
  const locals = all.filter((local) => !all.some((outer) => local.startsWith(`${outer}/`)));
  for (const local of locals) {
    if (isAbsolute(local)) {
      const hint = "Use a relative path in pyproject.toml, and run `uv lock`.";
      throw invalid(
        `${path} references ${local}, which is an absolute path on this machine.`,
        hint,
      );
    }
    checkExists(join(dirname(path), local), path);
  }
  return locals;
}

/** Omits `cache-dir`, which is specific to each machine. */
function settingsIn(root: string): string | undefined {
  const file = join(root, "uv.toml");
  if (!existsSync(file)) return undefined;
  try {
    return readText(file).replace(/^\s*cache-dir\s*=.*/m, "");
  } catch (error) {
    if (!(error instanceof SkeinError)) throw error;
    // The workers may have the same settings, with their own passwords.
    warnOnce(`${error.message} It is not sent to the workers.`);
    return undefined;
  }
}
