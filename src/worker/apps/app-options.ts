// The options of a worker's app, and the one error that says why the app cannot be used.

import { statSync } from "node:fs";
import { resolve } from "node:path";
import { SkeinError } from "../../protocol/errors.ts";

/** The application whose tasks a worker offers by name. */
export interface WorkerApp {
  /** The module that exports the tasks. */
  readonly file: string;
  /** The working directory of its tasks. The default is that of this process. */
  readonly dir?: string | undefined;
  /** The default is a hash of the lockfile and of the module's own files. */
  readonly version?: string | undefined;
  /** Modules that Node imports first, as with its `--import`. They are resolved from `dir`. */
  readonly imports?: readonly string[] | undefined;
  /** Files with variables for the tasks, as with Node's `--env-file`. */
  readonly envFiles?: readonly string[] | undefined;
  /** Reloads as soon as a file changes. Otherwise the worker notices a change when it starts a slot. */
  readonly watch?: boolean | undefined;
  /**
   * How long attempts may keep running after a change, before they restart with the new code, and how long a process
   * may take to clean up. The default is 10,000.
   */
  readonly graceMs?: number | undefined;
  /** Opens the inspector of the app's processes on this port of 127.0.0.1. With 0, each picks a free port. */
  readonly inspectPort?: number | undefined;
  /** Receives what the app's processes print, in complete lines. */
  readonly onOutput?: ((stream: "stdout" | "stderr", lines: Uint8Array) => void) | undefined;
}

/** A `WorkerApp` with absolute paths and with its defaults applied. */
export interface AppPaths {
  readonly file: string;
  readonly dir: string;
  readonly imports: readonly string[];
  readonly envFiles: readonly string[];
}

/** A version gets a suffix when its files change, and masters must still accept the longer name. */
const versionPattern = /^[!-~]{1,128}$/;

/** @throws SkeinError `usage` */
export function checkApp({ version, dir }: WorkerApp): void {
  if (version !== undefined && !versionPattern.test(version)) {
    throw new SkeinError("usage", `${JSON.stringify(version)} is not a valid app version.`, {
      hint: "Use 1 to 128 ASCII characters without spaces, such as a commit hash.",
    });
  }
  if (dir === undefined || statSync(dir, { throwIfNoEntry: false })?.isDirectory()) return;
  throw new SkeinError("usage", `The app's directory ${dir} does not exist.`, {
    hint: "Correct the path.",
  });
}

export function pathsOf({ file, dir = ".", imports = [], envFiles = [] }: WorkerApp): AppPaths {
  const absolute = envFiles.map((path) => resolve(path));
  return { file: resolve(file), dir: resolve(dir), imports, envFiles: absolute };
}

export function appFailed(message: string, hint: string, cause?: unknown): SkeinError {
  return new SkeinError("app_failed", message, { hint, cause });
}
