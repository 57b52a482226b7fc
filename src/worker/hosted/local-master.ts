// The library's side of the option `data`: runs `skein master --ensure`, which finds or starts the folder's master
// (src/cli/launcher). Call it on the main thread, because a worker thread can neither detect the test runner nor locate
// its own file.
//
// It takes Node's modules from `getBuiltinModule` for the same reason as launcher.ts.

import { stampOf, type StampedFiles } from "../../lib/files/file-stamp.ts";
import { shellWord } from "../../text/shell/command-line.ts";
import { fromProblem, SkeinError } from "../../protocol/errors.ts";
import { checkLaunchable, findCli, launch, launcherEnv, ownPaths } from "./launcher.ts";

const { readFileSync, realpathSync } = process.getBuiltinModule("node:fs");
const paths = process.getBuiltinModule("node:path");

export interface LocalMasterOptions {
  /** An absolute path. */
  readonly dataDir: string;
  readonly app: string;
  /** The token from an earlier call, if one has succeeded. */
  readonly token?: string | undefined;
}

export interface LocalMaster {
  readonly url: string;
  /** A token with the role `app`. */
  readonly token: string;
  /** Why the master could not be replaced or checked. A later call may succeed. */
  readonly outdated?: string | undefined;
  /** Names a setting that the running master does not have. */
  readonly ignored?: string | undefined;
}

/** What the launcher prints. */
interface Printed extends LocalMaster {
  readonly isIncomplete?: boolean;
}

/** A server that a test spawns inherits these too. */
const runnerVariables = [
  "JEST_WORKER_ID",
  "VITEST",
  "NODE_TEST_CONTEXT",
  "TAP_CHILD_ID",
  "PLAYWRIGHT_TEST",
  "TEST_WORKER_INDEX",
  "CUCUMBER_WORKER_ID",
];
/** These runners set no variable, but npm and npx name the command that they run. */
const runnerCommand = /(^|\s)(mocha|jasmine|tape|uvu|cucumber-js|cypress)(\s|$)/;

/**
 * Returns when the master has accepted the token. Both the address and the token may differ from the last call.
 * @throws SkeinError `unreachable` if another call may succeed. Any other code needs manual intervention.
 */
export async function ensureMaster(options: LocalMasterOptions): Promise<LocalMaster> {
  checkLaunchable("data");
  const { dataDir, token } = options;
  const result = await runLauncher(options);
  if (!(result instanceof Error)) return result;
  if (token === undefined) throw result;
  // A deploy has deleted this application's release, or is reinstalling it. The master may well be running.
  const url = readText(dataDir, "masters/m1/address");
  const message = `This process cannot start or replace the master in ${dataDir}. ${result.message}`;
  if (url) return { url, token, outdated: message };
  throw new SkeinError("unreachable", message, { hint: result.hint, cause: result });
}

/** Returns the error of a missing or broken installation, and throws any other. */
async function runLauncher(options: LocalMasterOptions): Promise<LocalMaster | SkeinError> {
  const { dataDir, app } = options;
  const code = recordedCode(dataDir);
  // A process that has outlived its own release uses that of the last master.
  const lastRoot = options.token === undefined ? undefined : code?.root;
  let cli: string;
  try {
    cli = findCli([...ownPaths(), dataDir, lastRoot], "data");
  } catch (error) {
    if (error instanceof SkeinError) return error;
    throw error;
  }
  const owner = isTestProcess() ? [`--owner=${process.pid}`] : [];
  const flags = [`--data=${dataDir}`, `--app=${app}`, ...owner];
  const env = launcherEnv(process.env);
  // The cache is inside the package, where a new file would make the `rm -r` or `npm ci` of a deploy fail.
  if (code && stampOf(code.files) !== code.stamp) env["NODE_DISABLE_COMPILE_CACHE"] = "1";
  const { printed, said, hasExited } = await launch<Printed>(cli, { flags, env });
  const { url, token, outdated, ignored, error, isIncomplete } = printed;
  if (url && token) return { url, token, outdated, ignored };
  if (error && isIncomplete) return fromProblem(error);
  if (error) throw fromProblem(error);
  const message = `${cli} could not start a master in ${dataDir}: ${said}`;
  if (!hasExited) throw new SkeinError("unreachable", message);
  const hint = `Reinstall the package skein. \`skein master --ensure --data ${shellWord(dataDir)}\` repeats the attempt.`;
  return new SkeinError("invalid", message, { hint });
}

/** The files of the last master that a launcher has started (cli/launcher/launched.ts). Version 0.8.0 recorded none. */
export function recordedCode(
  dataDir: string,
): (StampedFiles & { readonly root?: string }) | undefined {
  try {
    const { code } = JSON.parse(readText(dataDir, "launcher/master")) as { code?: StampedFiles };
    return code && Array.isArray(code.files) ? code : { files: [], stamp: "" };
  } catch {
    return undefined; // There is no record.
  }
}

function readText(dataDir: string, name: string): string {
  try {
    return readFileSync(paths.join(dataDir, name), "utf8").trim();
  } catch {
    return ""; // No master has written it, or the folder was deleted.
  }
}

/** It is in this file for the sake of bundlers, which treat a call of an imported `resolve` as a reference to files. */
export function absolutePath(path: string): string {
  return paths.resolve(path);
}

export function realPath(path: string): string {
  try {
    return realpathSync(path);
  } catch {
    return path; // It was deleted.
  }
}

export function isTestProcess(): boolean {
  return isUnderTest(process.env, globalThis, Reflect.get(process, "moduleLoadList"));
}

/** A master that a test starts ends with the test's process. A wrong guess only changes when the master exits. */
export function isUnderTest(env: NodeJS.ProcessEnv, globals: object, loaded: unknown): boolean {
  const defines = (...names: string[]) =>
    names.every((name) => typeof Reflect.get(globals, name) === "function");
  return (
    runnerVariables.some((name) => env[name]) ||
    // In the form `env.NODE_ENV`, a bundler may replace it with the value at build time.
    Reflect.get(env, "NODE_ENV") === "test" ||
    /^(test|e2e)\b/.test(env["npm_lifecycle_event"] ?? "") ||
    runnerCommand.test(env["npm_lifecycle_script"] ?? "") ||
    defines("describe", "it") ||
    defines("suite", "test") ||
    // `node x.test.js` sets no variable, and only this undocumented list shows that it has loaded the runner.
    (Array.isArray(loaded) && loaded.includes("NativeModule test"))
  );
}
