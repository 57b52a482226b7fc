// The option --app and its companions, with which a worker loads an application's own module.

import { resolve } from "node:path";
import type { Command } from "commander";
import type { WorkerApp } from "../../worker/apps/app-options.ts";
import { collected, wholeNumber } from "../invocation/options.ts";
import { usageError } from "../text/errors.ts";
import { graceMsOf } from "./grace-flag.ts";

export interface AppFlags {
  readonly app?: string | undefined;
  readonly appDir?: string | undefined;
  readonly appVersion?: string | undefined;
  readonly import?: readonly string[] | undefined;
  readonly envFile?: readonly string[] | undefined;
  readonly inspect?: number | true | undefined;
  readonly watch?: boolean | undefined;
  readonly grace?: string | undefined;
}

const inspectPortDefault = 9229;

export function appOptions(command: Command): Command {
  return command
    .option("--app <file>", "load this module as an app, and run its exported tasks by name")
    .option("--app-dir <dir>", "app's working directory (default: the current one)")
    .option("--app-version <name>", "app version (default: a hash of its files)")
    .option("--import <module>", "import this before the app; may be repeated", collected)
    .option(
      "--env-file <file>",
      "file of environment variables for the app; may be repeated",
      collected,
    )
    .option(
      "--inspect [port]",
      `let a debugger attach to the app on 127.0.0.1 (default: ${inspectPortDefault})`,
      wholeNumber(0, 65_535),
    );
}

/** @throws SkeinError `usage` */
export function appOf(flags: AppFlags): WorkerApp | undefined {
  const { app: file, appDir: dir, appVersion: version, envFile: envFiles, watch } = flags;
  const inspectPort = flags.inspect === true ? inspectPortDefault : flags.inspect;
  const more = { imports: flags.import, envFiles, watch, graceMs: graceMsOf(flags), inspectPort };
  if (file !== undefined) return { file, dir, version, ...more };
  const [flag] = [...companions(flags), ...(watch ? ["--watch"] : [])];
  if (flag === undefined) return undefined;
  throw usageError(`${flag} requires an app.`, "Add --app FILE.");
}

/** Returns the same options as arguments for the workers of `skein up`, which watch the files. */
export function appWords(flags: AppFlags): string[] {
  const app = appOf(flags);
  return app ? ["--app", resolve(app.file), ...companions(flags), "--watch"] : [];
}

function companions({
  appDir,
  appVersion,
  import: imports = [],
  envFile = [],
  inspect,
}: AppFlags): string[] {
  return [
    ...(appDir === undefined ? [] : ["--app-dir", appDir]),
    ...(appVersion === undefined ? [] : ["--app-version", appVersion]),
    ...imports.flatMap((module) => ["--import", module]),
    ...envFile.flatMap((file) => ["--env-file", file]),
    ...(inspect === undefined ? [] : ["--inspect", ...(inspect === true ? [] : [String(inspect)])]),
  ];
}

/**
 * A systemd unit or the next `skein join` may start in another directory. These arguments pin the app to the current one.
 */
export function appDirWords(words: readonly string[]): string[] {
  return words.includes("--app") && !words.includes("--app-dir") ? ["--app-dir", resolve()] : [];
}
