// skein map --dry-run: prints each task's command and the files that would be sent. It needs no cluster.

import { existsSync } from "node:fs";
import { basename, relative, resolve } from "node:path";
import { withSlashes } from "../../lib/platform/paths.ts";
import { shellWord } from "../../protocol/command-line.ts";
import { shownCommand } from "../../protocol/shown-command.ts";
import { commandArguments } from "../../protocol/data/command-input.ts";
import { shownInput } from "../../protocol/data/decode.ts";
import { encodeValue } from "../../protocol/data/encode.ts";
import { parseExact } from "../../protocol/data/exact-json.ts";
import { plural } from "../../protocol/text.ts";
import { lineOf } from "../../protocol/wrapped-line.ts";
import type { Task } from "../../sdk/task.ts";
import { commandStart, expanding, scanLine } from "../inputs/bash-syntax.ts";
import { filesIn, replaceFiles } from "../inputs/input-file.ts";
import type { MapInputs } from "../inputs/inputs.ts";
import { type Cli, jsonLineOf } from "../invocation/cli.ts";
import { usageError } from "../text/errors.ts";
import type { CommandFlags } from "./command-options.ts";

interface ListedFile {
  readonly path: string;
  /** Its path in the task's directory. */
  readonly name: string;
}

/** Files are comments, so that the output is a valid script. A TypeScript task has its input in place of a command. */
export async function printDryRun(
  task: Task<unknown, unknown>,
  inputs: MapInputs,
  flags: CommandFlags & { readonly json?: boolean | undefined },
  cli: Cli,
): Promise<void> {
  const shared = sharedFiles(flags);
  if (!flags.json) cli.print(shared.map((file) => fileLine(file, "every task gets")).join(""));
  let tasks = 0;
  for await (const item of inputs.items) {
    cli.io.signal.throwIfAborted();
    tasks++;
    const own = filesIn(item);
    const input = shownInput(encodeValue(replaceFiles(item, ({ name }) => name)));
    const command = task.command && commandArguments(task.command, input);
    let text: string;
    if (flags.json) {
      const files = [...shared, ...own].map(({ path, name }) => ({ path, name }));
      text = `${jsonLineOf({ ...(command ? { command } : { input: parseExact(input) }), files })}\n`;
    } else {
      const lines = own.map((file) => fileLine(file, "  sends"));
      text = `${command ? scriptLine(command) : input}\n${lines.join("")}`;
    }
    if (!cli.print(text)) await cli.io.stdout.drained();
  }
  if (cli.io.stderr.isTTY) cli.say(`${plural(tasks, "task")} would run. Nothing was submitted.`);
}

/** Builtins count wherever they stand, because a redirection or `command` may precede them. */
const changesShell =
  /(?<![^\s;&|(){])\w+=|\(\)|(?<![^\s;&|(){])(?::|alias|cd|eval|exec|exit|export|for|getopts|read|readonly|set|shift|source|trap|ulimit|umask|unalias|unset|wait)(?![^\s;&|()])/;
const sourcesOrAssigns = new RegExp(`${commandStart}\\.\\s|\\$\\(\\(|\\$\\{\\w+:?[=?]`);
/** A name that is quoted or computed may be any builtin. */
const hidesCommand = new RegExp(`${commandStart}[^\\s;&|()]*[\\0\\\\$\`]`);
/** A subshell shares these with its parent, and a comment would swallow its parenthesis. */
const needsProcess = /#|\$\{?[$?!]|\breturn\b/;

/** Released scripts pipe the lines of --shell into one shell, where a `cd` or an `exit` must not affect the next line. */
function scriptLine(argv: readonly string[]): string {
  const shown = shownCommand(argv, { isFilled: true });
  if (argv[0] !== "sh" || shown !== lineOf(argv, { isFilled: true })) return shown;
  const { only } = scanLine(shown, []);
  const expanded = only(...expanding);
  const code = only("command");
  const isIsolated =
    changesShell.test(code) || hidesCommand.test(code) || sourcesOrAssigns.test(expanded);
  const isProcess = needsProcess.test(isIsolated ? shown : expanded);
  if (isProcess) return `sh -c ${shellWord(shown)}`;
  return isIsolated ? `( ${shown} )` : shown;
}

function sharedFiles({ in: paths = [], dir }: CommandFlags): ListedFile[] {
  const files = paths.map((path) => ({ path: resolve(path), name: basename(resolve(path)) }));
  if (dir !== undefined) files.unshift({ path: resolve(dir), name: "." });
  const missing = files.find(({ path }) => !existsSync(path));
  if (!missing) return files;
  throw usageError(
    `There is no file or directory ${missing.path}.`,
    "For --in and --dir, specify a path on this machine.",
  );
}

function fileLine({ path, name }: ListedFile, what: string): string {
  const near = withSlashes(relative(process.cwd(), path)) || ".";
  const from = near.startsWith("..") ? path : near;
  return `# ${what} ${shellWord(from)}${from === name ? "" : ` as ${shellWord(name)}`}\n`;
}
