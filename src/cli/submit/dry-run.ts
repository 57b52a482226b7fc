// skein map --dry-run: prints each task's command and the files that would be sent. It needs no cluster.

import { existsSync } from "node:fs";
import { basename, relative, resolve } from "node:path";
import { withSlashes } from "../../lib/platform/paths.ts";
import { shellWord } from "../../text/shell/command-line.ts";
import { shownCommand } from "../../display/shown-command.ts";
import { commandArguments } from "../../values/command-input.ts";
import { shownInput } from "../../values/decode.ts";
import { encodeValue } from "../../values/encode.ts";
import { parseExact } from "../../text/exact-json.ts";
import { outMark } from "../../protocol/data/kept-files.ts";
import { plural } from "../../text/format.ts";
import type { Task } from "../../sdk/task.ts";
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
      text = `${command ? shownCommand(command, { isFilled: true }) : input}\n${lines.join("")}`;
    }
    // Only the worker knows the path of {out} in a command with its own directory.
    if (!cli.print(text.replaceAll(outMark, "{out}"))) await cli.io.stdout.drained();
  }
  if (cli.io.stderr.isTTY) cli.say(`${plural(tasks, "task")} would run. Nothing was submitted.`);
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
