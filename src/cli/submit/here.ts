// --here runs a command as the submitter's shell would, on workers that share its disk. It implies --cwd, a variable that
// refers to the submitter's saved variables, and a required label for the workers that can read them.

import { Option, type Command } from "commander";
import type { Cli } from "../invocation/cli.ts";

export function hereOption(command: Command, cli: Cli): Command {
  const text = "run in this directory, with all your exported variables";
  const others = ["cwd", "dir", "in", "send", "cache", "cacheAge", "conda", "python", "prepare"];
  const option = new Option("--here", text).conflicts(others);
  return command.addOption(option).hook("preAction", async () => {
    const { here, dryRun } = command.opts<{ here?: true; dryRun?: true }>();
    if (!here) return;
    command.setOptionValue("cwd", process.cwd());
    if (dryRun) return;
    const schedule = command.parent?.name() === "schedule" ? command.args[0] : undefined;
    const { hereOptions } = await import("./here-options.ts");
    const { env, require } = hereOptions(cli, command.opts(), schedule);
    command.setOptionValue("env", env).setOptionValue("require", require);
  });
}
