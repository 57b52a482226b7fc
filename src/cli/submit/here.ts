// --here runs a command as the submitter's shell would, on workers that share its disk. It stands for --cwd and --env.

import { Option, type Command } from "commander";
import { mergeVariables, variableIn } from "../../lib/platform/variables.ts";
import type { Cli } from "../invocation/cli.ts";

/** The journal stores variables unencrypted, so these are only the ones that select programs. */
const variables = ["PATH", "VIRTUAL_ENV", "CONDA_PREFIX", "CONDA_DEFAULT_ENV"];

export function hereOption(command: Command, cli: Cli): Command {
  const text = "run in this directory, with your PATH and conda or Python environment";
  const others = ["cwd", "dir", "in", "send", "cache", "cacheAge", "conda", "python", "prepare"];
  return command.addOption(new Option("--here", text).conflicts(others)).hook("preAction", () => {
    const { here, env } = command.opts<{ here?: true; env?: Record<string, string> }>();
    if (!here) return;
    command.setOptionValue("cwd", process.cwd());
    command.setOptionValue("env", mergeVariables(ownVariables(cli.io.env), env));
  });
}

/** A relative entry of PATH stays as it is, because the command starts in the same directory. */
function ownVariables(env: NodeJS.ProcessEnv): Record<string, string> {
  const home = env["HOME"];
  const entries = variables.flatMap((name) => {
    const value = variableIn(env, name);
    if (!value) return [];
    // Bash expands a "~" in PATH when it looks for a program, but a worker starts no shell.
    const expands = name === "PATH" && home !== undefined;
    return [[name, expands ? value.replace(/(?<=^|:)~(?=$|[/:])/g, () => home) : value]];
  });
  return Object.fromEntries(entries);
}
