// Finds the data directory of the application in whose project a command runs (M9).
//
// Only a folder that a launcher has used counts. A `.skein` that somebody once passed to --data does not, so commands
// without a flag still mean the default cluster there.

import { existsSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { dirname, join, relative, resolve } from "node:path";
import type { Environment } from "../../sdk/locate.ts";

export interface Place {
  readonly data?: string | undefined;
  readonly url?: string | undefined;
  readonly tokenFile?: string | undefined;
}

const clusterVariables = ["SKEIN_DATA", "SKEIN_URL", "SKEIN_TOKEN", "SKEIN_TOKEN_FILE"];
const usualName = ".skein";
/** A file in the project's `.skein` that names a data directory elsewhere. In node_modules, `npm ci` would delete it. */
export const pointerName = "location";

/** The launcher's own files in a data directory. */
export function launcherDir(dataDir: string): string {
  return join(dataDir, "launcher");
}

/** Fills in `data`, unless a flag or a variable selects a cluster. */
export function inProject<Options extends Place>(
  options: Options,
  env: Environment,
  cwd?: string,
): Options {
  const { data, url, tokenFile } = options;
  if ((data ?? url ?? tokenFile) !== undefined) return options;
  if (clusterVariables.some((name) => env[name])) return options;
  const found = upwardFrom(cwd)
    .flatMap((dir) => [...pointedTo(dir), join(dir, usualName)])
    .find(isOwnLauncherFolder);
  return found === undefined ? options : { ...options, data: found };
}

/** Like `inProject`, for a command that starts masters. A journal of their own selects another cluster too. */
export function mastersInProject<Options extends Place & { readonly journal?: string | undefined }>(
  options: Options,
  env: Environment,
): Options {
  const hasJournal = options.journal || env["SKEIN_JOURNAL"] || env["SKEIN_JOURNAL_FILE"];
  return hasJournal ? options : inProject(options, env);
}

/** Lets commands find this folder from the package in which the application runs, and from the one that contains it. */
export function rememberProject(dataDir: string, cwd?: string): void {
  for (const start of [cwd, dirname(dataDir)]) {
    const root = upwardFrom(start).find((dir) => existsSync(join(dir, "package.json")));
    if (root === undefined || pointedTo(root).includes(dataDir)) continue;
    try {
      writePointer(root, dataDir);
    } catch {
      // The project is read-only, as in many containers. Commands then need --data.
    }
  }
}

function writePointer(root: string, dataDir: string): void {
  const usual = join(root, usualName);
  if (dataDir === usual) return rmSync(join(usual, pointerName), { force: true });
  if (!existsSync(usual)) {
    mkdirSync(usual, { recursive: true });
    writeFileSync(join(usual, ".gitignore"), "*\n");
  }
  // The path is relative, so that a copy of the project finds its own folder.
  writeFileSync(join(usual, pointerName), relative(root, dataDir));
}

/** The folder and its ancestors, up to the root of its repository. */
function upwardFrom(start: string | undefined): string[] {
  try {
    const dir = start ?? process.cwd();
    const isLast = dirname(dir) === dir || existsSync(join(dir, ".git"));
    return isLast ? [dir] : [dir, ...upwardFrom(dirname(dir))];
  } catch {
    return []; // The working directory was deleted.
  }
}

function pointedTo(dir: string): string[] {
  try {
    return [resolve(dir, readFileSync(join(dir, usualName, pointerName), "utf8"))];
  } catch {
    return []; // No application has used another folder from here.
  }
}

/** Anybody can create a folder in /tmp, and would otherwise receive the jobs of those who work below it. */
function isOwnLauncherFolder(dataDir: string): boolean {
  try {
    const { uid } = statSync(launcherDir(dataDir));
    return uid === (process.getuid?.() ?? uid);
  } catch {
    return false; // It is missing, or closed to this user.
  }
}
