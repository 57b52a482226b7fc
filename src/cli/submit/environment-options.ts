// The options that give a job or a service an environment.

import { existsSync } from "node:fs";
import { join } from "node:path";
import { Option, type Command } from "commander";
import { defined, ms } from "../../options/policy-spec.ts";
import type { EnvironmentOptions } from "../../options/policy.ts";
import type { Cli } from "../invocation/cli.ts";
import { collected } from "../invocation/options.ts";
import { usageError } from "../text/errors.ts";

export interface EnvironmentFlags {
  readonly conda?: readonly string[];
  readonly python?: string;
  readonly prepare?: string;
  readonly prepareIn?: readonly string[];
  readonly prepareTimeout?: string;
  readonly revision?: string;
  readonly ignoreMtimes?: boolean;
}

export function environmentOptions(command: Command): Command {
  const option = (flags: string, text: string) =>
    new Option(flags, text).helpGroup("Environment, built once on each worker:");
  return command
    .addOption(
      option(
        "--conda <spec|file>",
        "a conda package, or a file that lists packages; may be repeated",
      ).argParser(collected),
    )
    .addOption(
      option("--python <file>", "install a requirements file or uv.lock").argParser(
        once("--python", "Include one file from the other with -r."),
      ),
    )
    .addOption(
      option(
        "--prepare <command>",
        "bash line that builds the environment; bin/ is added to PATH",
      ).argParser(once("--prepare", "Join the commands with &&.")),
    )
    .addOption(
      option("--prepare-in <path>", "a file or directory for --prepare; may be repeated").argParser(
        collected,
      ),
    )
    .addOption(option("--prepare-timeout <time>", "time limit for each build (default: 30m)"))
    .addOption(option("--revision <text>", "change this value to force a rebuild"));
}

/** The parser's own error would repeat the value, which may have a password. */
function once(flag: string, hint: string) {
  return (text: string, before: string | undefined) => {
    if (before === undefined) return text;
    throw usageError(`${flag} can be specified only once.`, hint);
  };
}

export function environmentOf(flags: EnvironmentFlags): EnvironmentOptions | undefined {
  const { conda, python, prepare, prepareIn, revision, ignoreMtimes } = flags;
  const timeout = ms(flags.prepareTimeout, "--prepare-timeout");
  const given = defined({ conda, python, prepare, prepareIn, revision, timeout, ignoreMtimes });
  return Object.keys(given).length === 0 ? undefined : given;
}

interface Checked extends EnvironmentFlags {
  readonly dir?: string | undefined;
  readonly exclude?: readonly string[] | undefined;
  readonly cache?: boolean;
}

/** Call this before any upload. `ofTask` is the environment of the task's definition. */
export async function checkEnvironment(
  flags: Checked,
  cli: Cli,
  ofTask?: EnvironmentOptions,
): Promise<void> {
  const { dir, exclude = [] } = flags;
  const warn = (text: string) => cli.say(`${cli.err.symbols.warn} ${text}`);
  if (dir !== undefined && !exclude.includes(".venv") && existsSync(join(dir, ".venv"))) {
    warn(
      "--dir sends a .venv, which works only where it was created. Use --exclude .venv --python requirements.txt.",
    );
  }
  const own = environmentOf(flags);
  if (!own && !ofTask) return;
  const { checkEnvironmentNames, planLayers, warnOfUnpinned } =
    await import("../../sdk/environments/plan.ts");
  checkEnvironmentNames(ofTask);
  const layers = planLayers({ ...ofTask, ...own });
  if (flags.cache) warnOfUnpinned(layers, warn);
}
