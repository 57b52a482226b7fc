// Formats a command for display, without the wrapper of `--bash`.

import {
  argumentsOf,
  commandLine,
  programName,
  shellWord,
  shortCommandLine,
  shortLine,
} from "../text/shell/command-line.ts";
import { outMark } from "../protocol/data/kept-files.ts";
import { unseen } from "../text/visible-text.ts";
import { hasChecks, lineOf } from "../text/shell/wrapped-command.ts";

/** Control characters are escaped. `isFilled` says that the arguments are values, not placeholders. */
export function shownCommand(argv: readonly string[], { isFilled = false } = {}): string {
  const line = lineOf(argv, { isFilled });
  if (line === undefined) return commandLine(argv);
  return unseen.test(line) ? `${argv[0]} -c ${shellWord(line)}` : line;
}

/**
 * The `command` of a job's view. A wrapper with checks is removed, because it would fill the field. A wrapper without
 * checks is kept, because released JSON output includes it.
 */
export function listedCommand(words: readonly string[]): string {
  const argv = words.map((word) => word.replaceAll(outMark, "{out}"));
  return hasChecks(argv) ? shortLine(shownCommand(argv)) : shortCommandLine(argv);
}

/** Like `listedCommand`, but not truncated. */
export function fullCommand(argv: readonly string[], { isFilled = false } = {}): string {
  return hasChecks(argv) ? shownCommand(argv, { isFilled }) : commandLine(argv);
}

/** Like `shownCommand`, for the `command` of a view. */
export function shownLine(command: string, { isFilled = false } = {}): string {
  if (!/^(?:ba)?sh -c /.test(command)) return command;
  const [shell = "", flag = "", script = "", ...rest] = argumentsOf(command);
  // Truncation removes the script's arguments first.
  const argv = [shell, flag, script, ...(command.endsWith("…") ? [shell] : rest)];
  return lineOf(argv) === undefined ? command : shownCommand(argv, { isFilled });
}

/** A job's title in lists: its command line, unless the user named the job. */
export function jobTitle(job: {
  readonly task: string;
  readonly command?: string | undefined;
}): string {
  if (job.command === undefined) return job.task;
  const [program = ""] = job.command.split(" ");
  const isUnnamed = [programName(program), "bash", "sh"].includes(job.task);
  return isUnnamed ? shownLine(job.command) : job.task;
}
