// The options that say how a worker prepares the environments of jobs.

import type { Command } from "commander";
import { parseSize } from "../../protocol/units/sizes.ts";
import type { PrepareOptions } from "../../worker/environments/prepare-options.ts";
import { collected } from "../invocation/options.ts";
import { usageError } from "../text/errors.ts";

export interface PrepareFlags extends Pick<PrepareOptions, "prepare" | "prepareEnv"> {
  readonly environmentsMax?: string | undefined;
  readonly passEnv?: readonly string[];
}

export function prepareOptions(command: Command): Command {
  return command
    .option("--environments-max <size>", "disk space for environments (default: 20GiB)")
    .option(
      "--prepare-env <name>",
      "pass this variable only to environment builds; may be repeated",
      collected,
    )
    .option("--no-prepare", "do not accept jobs that need an environment");
}

/** Checks the options, and returns them as arguments for `skein worker`. */
export function prepareWords(flags: PrepareFlags): string[] {
  const { prepare, prepareEnv = [] } = prepareOf(flags);
  return [
    ...(prepare === false ? ["--no-prepare"] : []),
    ...prepareEnv.flatMap((name) => ["--prepare-env", name]),
    ...(flags.environmentsMax === undefined ? [] : ["--environments-max", flags.environmentsMax]),
  ];
}

export function prepareOf(flags: PrepareFlags): PrepareOptions {
  const { prepare, prepareEnv = [], passEnv = [], environmentsMax: size } = flags;
  for (const name of prepareEnv) {
    // The message must not quote the argument, which may be the secret itself.
    if (!/^[^=\s,]+$/.test(name)) {
      const hint = "Set the variable in the worker's environment, and pass --prepare-env NAME.";
      throw usageError("--prepare-env expects one name, without a value.", hint);
    }
    if (/^(?:SKEIN_|(?:PATH|HOME)$)/.test(name) || passEnv.includes(name)) {
      const hint = "Omit it. Builds also get the variables that commands get.";
      throw usageError(`--prepare-env: ${name} cannot be restricted to builds.`, hint);
    }
  }
  const environmentsBytesMax =
    size === undefined ? undefined : parseSize(size, "--environments-max");
  if (environmentsBytesMax !== 0) return { prepare, prepareEnv, environmentsBytesMax };
  throw usageError("--environments-max must be greater than 0.", "Use --no-prepare.");
}
