// The options that `run` and `map` accept for a command: --cwd, --env and --name.

import { resolve } from "node:path";
import type { Command } from "commander";
import { programName } from "../../protocol/command-line.ts";
import { SkeinError } from "../../protocol/errors.ts";
import type { CommandCode, CommandResult } from "../../protocol/model.ts";
import { defineCommand, type Task } from "../../sdk/define-task.ts";
import { variable } from "../invocation/options.ts";

export interface CommandFlags {
  readonly name?: string;
  readonly env?: Readonly<Record<string, string>>;
  readonly cwd?: string;
}

export function commandFlags(command: Command): Command {
  return command
    .option("--cwd <dir>", "working folder on the worker (default: a new, empty one)")
    .option(
      "--env <name=value>",
      "set a variable in the command's clean environment; may be repeated",
      variable,
    )
    .option("--name <name>", "task name (default: the program's name)");
}

/** Resolves --cwd locally. The path is valid on workers that share this machine or its disk. */
export function commandTask(
  argv: readonly [string, ...string[]],
  { name, env, cwd }: CommandFlags,
  { fill, pieces }: Pick<CommandCode, "fill" | "pieces"> = {},
): Task<unknown, CommandResult> {
  const folder = cwd === undefined ? undefined : resolve(cwd);
  const task = defineCommand({ name: name ?? programName(argv[0]), argv, env, fill, cwd: folder });
  return task.command ? { ...task, command: { ...task.command, pieces } } : task;
}

/** Replaces an older master's schema error about a newer field with a clear message. Rethrows other errors. */
export function olderMaster(error: unknown): never {
  const [, key = ""] = /Unrecognized key: "(fill|cwd|pieces)"/.exec(String(error)) ?? [];
  const what = { fill: "placeholders such as {.}", cwd: "--cwd", pieces: "a command's stdin" }[key];
  if (what === undefined) throw error;
  throw new SkeinError(
    "invalid",
    `The cluster's master is older than this skein: it does not support ${what}.`,
    {
      cause: error,
      hint: "Update the masters first, then the workers.",
    },
  );
}
