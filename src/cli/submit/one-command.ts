// The command of `skein run` or of a schedule: a line of --bash, or a program and its arguments.

import { bashCommand } from "../inputs/bash-command.ts";
import { checkShellScripts } from "../inputs/bash-values.ts";
import type { Cli } from "../invocation/cli.ts";
import { usageError } from "../text/errors.ts";
import type { CommandFlags } from "./command-options.ts";
import { checkVariables } from "./missing-variables.ts";

export function commandOf(
  [program, ...args]: readonly string[],
  flags: CommandFlags & { readonly bash?: string; readonly input?: string },
  cli: Cli,
): [string, ...string[]] {
  const known = flags.input === undefined ? [] : [""];
  if (flags.bash !== undefined && program !== undefined)
    throw usageError(
      `--bash cannot be combined with a command, but "${program}" follows.`,
      "Quote the entire line: --bash 'sort a.txt | uniq'",
    );
  if (flags.bash !== undefined) {
    checkVariables(flags.bash, flags, cli.io.env);
    return bashCommand(flags.bash, known);
  }
  if (program === undefined)
    throw usageError("Specify a command after --, or --bash LINE.", "skein run -- echo hi");
  checkShellScripts([program, ...args], known);
  checkVariables([program, ...args], flags, cli.io.env);
  return [program, ...args];
}
