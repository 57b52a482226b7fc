// Finds the data directory of the application in whose project a command runs (M9).
//
// Only a folder that a launcher has used counts. A `.skein` that somebody once passed to --data does not, so commands
// without a flag still mean the default cluster there.

import {
  appendFileSync,
  existsSync,
  mkdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { dirname, join, relative, resolve } from "node:path";
import { leftAddresses, mastersDir } from "../../locations/master-addresses.ts";
import {
  isStateDir,
  isStateDirOf,
  stateDirOf,
  statePointerName,
} from "../../locations/project-data.ts";
import {
  packageAround,
  pointedTo,
  pointerName,
  upwardFrom,
  usualName,
} from "../../locations/project-data.ts";
import { shellWord } from "../../text/shell/command-line.ts";
import { defaultDataDir, mayHaveJoined, type Environment } from "../../sdk/locate.ts";

export interface ClusterSelection {
  readonly data?: string | undefined;
  readonly url?: string | undefined;
  readonly tokenFile?: string | undefined;
}

const clusterVariables = ["SKEIN_DATA", "SKEIN_URL", "SKEIN_TOKEN", "SKEIN_TOKEN_FILE"];
/** A file in the `.skein` of a monorepo's root that lists the packages whose applications have used `data`. */
export const packagesName = "workspaces";

/** The launcher's own files in a data directory. */
export function launcherDir(dataDir: string): string {
  return join(dataDir, "launcher");
}

/** Fills in `data`, unless a flag or a variable selects a cluster. */
export function inProject<Options extends ClusterSelection>(
  options: Options,
  env: Environment,
  cwd?: string,
): Options {
  if (selectsCluster(options, env)) return options;
  const found = nearestFolder(upwardFrom(cwd), env);
  return found === undefined ? options : { ...options, data: found };
}

/**
 * Like `inProject`, for a client. In a monorepo's root, it uses the data directory of a package if the command could
 * mean no other cluster. A stopped default cluster counts, because a script may be waiting for `skein up`.
 */
export function inProjectOrPackage<Options extends ClusterSelection>(
  options: Options,
  env: Environment,
  say: (text: string) => void,
  cwd?: string,
): Options {
  const selection = inProject(options, env, cwd);
  const [root] = upwardFrom(cwd);
  if (root === undefined || selectsCluster(selection, env)) return selection;
  const folders = [...new Set(packagesOf(root).flatMap((dir) => nearestFolder([dir], env) ?? []))];
  if (folders.length === 0) return selection;
  const defaultDir = defaultDataDir(env);
  if (leftAddresses(defaultDir).length > 0 || mayHaveJoined(defaultDir, env)) return selection;
  const shown = (folder: string) => (isStateDir(folder) ? folder : relative(root, folder));
  const flags = folders.map((folder) => `--data ${shellWord(shown(folder))}`).join(" or ");
  if (folders.length > 1 || existsSync(mastersDir(defaultDir))) {
    say(`To reach an application of this monorepo, pass ${flags}.`);
    return selection;
  }
  say(`Using ${flags}, the only data directory of this monorepo.`);
  return { ...selection, data: folders[0] };
}

function selectsCluster({ data, url, tokenFile }: ClusterSelection, env: Environment): boolean {
  return (data ?? url ?? tokenFile) !== undefined || clusterVariables.some((name) => env[name]);
}

/** Like `inProject`, for a command that starts masters. A journal of their own selects another cluster too. */
export function mastersInProject<
  Options extends ClusterSelection & { readonly journal?: string | undefined },
>(options: Options, env: Environment): Options {
  const hasJournal = options.journal || env["SKEIN_JOURNAL"] || env["SKEIN_JOURNAL_FILE"];
  return hasJournal ? options : inProject(options, env);
}

/** Lets commands find this folder from the package in which the application runs, and from the one that contains it. */
export function rememberProject(dataDir: string, cwd?: string): void {
  const isState = isStateDir(dataDir);
  const roots = isState
    ? upwardFrom(cwd).filter((dir) => isStateDirOf(dir, dataDir))
    : [cwd, dirname(dataDir)].flatMap((start) => packageAround(start) ?? []);
  for (const root of roots) {
    try {
      if (isState) writeStatePointer(root, dataDir);
      else writePointer(root, dataDir);
      listInMonorepo(root);
    } catch {
      // The project is read-only, as in many containers. Commands then need --data.
    }
  }
}

function writeStatePointer(root: string, dataDir: string): void {
  // A write could restart an application in watch mode.
  if (pointedTo(root, statePointerName).includes(dataDir)) return;
  makeIgnoredDir(join(root, usualName));
  writeFileSync(join(root, usualName, statePointerName), dataDir);
}

function writePointer(root: string, dataDir: string): void {
  const usual = join(root, usualName);
  rmSync(join(usual, statePointerName), { force: true });
  if (pointedTo(root).includes(dataDir)) return;
  if (dataDir === usual) return rmSync(join(usual, pointerName), { force: true });
  makeIgnoredDir(usual);
  // The path is relative, so that a copy of the project finds its own folder.
  writeFileSync(join(usual, pointerName), relative(root, dataDir));
}

function listInMonorepo(member: string): void {
  const root = upwardFrom(member).slice(1).find(isMonorepoRoot);
  if (root === undefined || packagesOf(root).includes(member)) return;
  makeIgnoredDir(join(root, usualName));
  appendFileSync(join(root, usualName, packagesName), `${relative(root, member)}\n`);
}

function isMonorepoRoot(dir: string): boolean {
  if (existsSync(join(dir, "pnpm-workspace.yaml"))) return true;
  const manifest = join(dir, "package.json");
  return existsSync(manifest) && "workspaces" in JSON.parse(readFileSync(manifest, "utf8"));
}

function makeIgnoredDir(dir: string): void {
  if (existsSync(dir)) return;
  mkdirSync(dir, { recursive: true });
  writeFileSync(join(dir, ".gitignore"), "*\n");
}

function nearestFolder(dirs: readonly string[], env: Environment): string | undefined {
  for (const dir of dirs) {
    const [state] = pointedTo(dir, statePointerName);
    // The application may have another XDG_STATE_HOME than this command.
    if (state && isStateDirOf(dir, state) && isOwnLauncherFolder(state)) return state;
    const derived = stateDirOf(dir, env);
    // The project was copied, moved or reset, and must not fall back to another cluster.
    if (state && derived && isOwn(join(dir, usualName))) return derived;
    // A read-only or cleaned project has no pointer.
    const folders = [...pointedTo(dir), join(dir, usualName), ...(derived ? [derived] : [])];
    const found = folders.find(isOwnLauncherFolder);
    if (found) return found;
  }
  return undefined;
}

function packagesOf(root: string): string[] {
  try {
    const lines = readFileSync(join(root, usualName, packagesName), "utf8").match(/.+/g) ?? [];
    return lines.map((line) => resolve(root, line));
  } catch {
    return []; // It is not the root of a monorepo, or no package has used `data`.
  }
}

/** Anybody can create a folder in /tmp, and would otherwise receive the jobs of those who work below it. */
function isOwnLauncherFolder(dataDir: string): boolean {
  return isOwn(launcherDir(dataDir));
}

function isOwn(path: string): boolean {
  try {
    const { uid } = statSync(path);
    return uid === (process.getuid?.() ?? uid);
  } catch {
    return false; // It is missing, or closed to this user.
  }
}
