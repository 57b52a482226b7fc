// Locates a project's data directory. It is the project's `.skein`, a folder that a pointer file there names, or, with
// `data: true`, a folder in the user's state directory (M9). Applications bundle this file, and a bundler treats a call
// of an imported `join` as a reference to files. So this file loads Node's modules with `getBuiltinModule`.

const { createHash } = process.getBuiltinModule("node:crypto");
const { existsSync, readFileSync, realpathSync } = process.getBuiltinModule("node:fs");
const os = process.getBuiltinModule("node:os");
const paths = process.getBuiltinModule("node:path");

export const usualName = ".skein";
/**
 * A file in the project's `.skein` that points to a data directory elsewhere. It is not in node_modules, because `npm ci`
 * would delete it.
 */
export const pointerName = "location";
/**
 * The pointer file for `data: true`. It has a different name, because older commands would follow it even from a copy of
 * the project.
 */
export const statePointerName = "state-location";
/**
 * This folder is beside the default data directory, not inside it, because a restore needs that directory empty and a
 * user may delete it.
 */
export const stateDirsName = "skein-projects";
/** The folder for the files of --here. It is also outside the data directory, so that no copy or backup contains them. */
export const variablesFolderName = "skein-variables";

/** The folder and its ancestors, up to the root of its repository. */
export function upwardFrom(start: string | undefined): string[] {
  try {
    const dir = start ?? process.cwd();
    const isLast = paths.dirname(dir) === dir || existsSync(paths.join(dir, ".git"));
    return isLast ? [dir] : [dir, ...upwardFrom(paths.dirname(dir))];
  } catch {
    return []; // The working directory was deleted.
  }
}

export function packageAround(start: string | undefined): string | undefined {
  return upwardFrom(start).find((dir) => existsSync(paths.join(dir, "package.json")));
}

export function pointedTo(root: string, name = pointerName): string[] {
  try {
    return [paths.resolve(root, readFileSync(paths.join(root, usualName, name), "utf8"))];
  } catch {
    return []; // No application has used another folder from here.
  }
}

/** The folder of `data: true`, unless the user has no home. */
export function stateDirOf(
  root: string,
  env: Readonly<Record<string, string | undefined>>,
): string | undefined {
  // A relative path would lead into the project, and the XDG specification says to ignore it.
  const base = [env["XDG_STATE_HOME"] ?? "", paths.join(homeDir(), ".local", "state")].find((dir) =>
    paths.isAbsolute(dir),
  );
  return base && paths.join(base, stateDirsName, stateNameOf(root));
}

export function isStateDir(dataDir: string): boolean {
  return /[\\/]skein-projects[\\/][\w.-]*-[\da-f]{16}$/.test(dataDir);
}

/** False for a copy of the project, whatever its pointer says. */
export function isStateDirOf(root: string, dataDir: string): boolean {
  return paths.basename(dataDir) === stateNameOf(root);
}

/** Unlike the JavaScript version, the native one also normalizes case on macOS, and short names on Windows. */
export function canonicalPath(path: string): string {
  try {
    return realpathSync.native(path);
  } catch {
    return path; // It does not exist, or is on a Windows drive that cannot tell.
  }
}

function stateNameOf(root: string): string {
  const real = canonicalPath(root);
  const name = paths.basename(real).replace(/[^\w.-]/g, "_");
  return `${name.slice(0, 32)}-${createHash("sha256").update(real).digest("hex").slice(0, 16)}`;
}

function homeDir(): string {
  try {
    return os.homedir();
  } catch {
    return ""; // HOME is not set, and the user has no entry in the password database.
  }
}
