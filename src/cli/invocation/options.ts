// Options that many commands share, and the parsers of their values.

import { InvalidArgumentError, Option, type Command } from "commander";
import { usageError } from "../text/errors.ts";

const locationGroup = "Cluster options:";
const showGroup = "Global options:";

/** Adds the options that select a cluster. */
export function locationOptions(command: Command, { isDaemon = false } = {}): Command {
  // A daemon accepts this option only to pass it to a subcommand, or to suggest an alternative.
  const database = new Option("--database [url]", "database of the cluster (DATABASE_URL)");
  return command
    .addOption(
      new Option("--url <url>", "address of a master (SKEIN_URL)").helpGroup(locationGroup),
    )
    .addOption(
      new Option("--token-file <file>", "file that contains the token (SKEIN_TOKEN)").helpGroup(
        locationGroup,
      ),
    )
    .addOption(
      new Option("--data <dir>", "data directory of the cluster (SKEIN_DATA)").helpGroup(
        locationGroup,
      ),
    )
    .addOption(database.helpGroup(locationGroup).hideHelp(isDaemon));
}

/** Flags that work before and after a command; program.ts reads them before anything else. */
export function showOptions(command: Command): Command {
  return command
    .addOption(new Option("--no-color", "disable colors (NO_COLOR)").helpGroup(showGroup))
    .addOption(new Option("--ascii", "use ASCII characters only").helpGroup(showGroup))
    .addOption(new Option("--debug", "print stack traces with errors").helpGroup(showGroup));
}

/** Adds the options of every command that talks to a cluster. */
export function clusterOptions(command: Command): Command {
  return showOptions(locationOptions(command));
}

/** Like `clusterOptions`, for the commands that can show a point in time. */
export function readOptions(command: Command): Command {
  const help = `show the state at a past time: 14:03, 2h (ago), "2026-11-17 14:03", or an event id`;
  return clusterOptions(command.option("--at <time>", help));
}

export const encodingFlag = [
  "--encoding <name>",
  "input encoding, if not UTF-8 or UTF-16",
] as const;

export function jsonOption(command: Command, text = "print one JSON document"): Command {
  return command.option("--json", text);
}

export function dryRunOption(command: Command): Command {
  return command.option("-n, --dry-run", "show what would be done, without doing it");
}

export function excludeOption(command: Command, from = "directories"): Command {
  const parse = (text: string, before?: readonly string[]) => {
    const name = text.replace(/\/$/, "");
    if (/^[^/*]+$/.test(name)) return collected(name, before);
    throw new InvalidArgumentError(
      "It must be a name such as node_modules, not a path or a pattern.",
    );
  };
  return command.option(
    "--exclude <name>",
    `exclude this name from ${from}; may be repeated`,
    parse,
  );
}

/** Sets a command's description, with examples that appear before the list of options. */
export function described(command: Command, text: string, examples: readonly string[]): Command {
  const [summary = ""] = text.split("\n");
  const lines = examples.map((example) => `  ${example}\n`).join("");
  return command
    .summary(command.summary() || summary)
    .description(examples.length === 0 ? text : `${text}\n\nExamples:\n${lines}`.trimEnd());
}

export function wholeNumber(min: number, max = Number.MAX_SAFE_INTEGER): (text: string) => number {
  return (text) => {
    const number = Number(text);
    if (/^-?\d+$/.test(text) && number >= min && number <= max) return number;
    const range = max === Number.MAX_SAFE_INTEGER ? `of at least ${min}` : `from ${min} to ${max}`;
    throw new InvalidArgumentError(`It must be an integer ${range}.`);
  };
}

/** A parser that lists its valid values for completion. */
export interface WordParser {
  (text: string): string;
  readonly words: readonly string[];
}

export function oneOf(...words: readonly string[]): WordParser {
  const parse = (text: string) => {
    if (words.includes(text)) return text;
    throw new InvalidArgumentError(`It must be one of ${words.join(", ")}.`);
  };
  return Object.assign(parse, { words });
}

export function subcommand(parent: Command, word: string): Command | undefined {
  return parent.commands.find((one) => one.name() === word);
}

/**
 * A command such as `master` has both options and subcommands. Commander accepts its options before a subcommand, as in
 * `master --data DIR stop`, but the subcommand would ignore them and act on another cluster.
 */
export function passOptionsDown(parent: Command, child: Command): void {
  for (const option of parent.options) {
    const name = option.attributeName();
    if (parent.getOptionValueSource(name) !== "cli") continue;
    if (!child.options.some(({ flags }) => flags === option.flags)) {
      const called = `skein ${parent.name()} ${child.name()}`;
      throw usageError(`${option.long} is not an option of \`${called}\`.`, "Omit it.");
    }
    child.setOptionValueWithSource(name, parent.getOptionValue(name), "cli");
  }
}

/** Parses a comma-separated list of these words. */
export function someOf(...words: readonly string[]): (text: string) => readonly string[] {
  return (text) => {
    const some = text.split(",");
    if (some.every((word) => words.includes(word))) return some;
    throw new InvalidArgumentError(`It must be one of ${words.join(", ")}.`);
  };
}

/** Collects `name=value` pairs from a repeated or comma-separated option. */
export function pairs(
  text: string,
  before: Readonly<Record<string, string>> = {},
): Readonly<Record<string, string>> {
  const more = text.split(",").map((pair) => {
    const at = pair.indexOf("=");
    if (at <= 0) throw new InvalidArgumentError("Use the form name=value.");
    return [pair.slice(0, at).trim(), pair.slice(at + 1).trim()] as const;
  });
  return { ...before, ...Object.fromEntries(more) };
}

/** Collects one `name=value` per occurrence, so the value may contain commas. */
export function variable(
  text: string,
  before: Readonly<Record<string, string>> = {},
): Readonly<Record<string, string>> {
  const at = text.indexOf("=");
  // In GNU parallel, a bare name sends the variable or function of that name.
  if (at <= 0) {
    throw new InvalidArgumentError(
      'Use the form NAME=value, or NAME="$NAME" for your own variable. Functions are not sent, so put them in a script.',
    );
  }
  return { ...before, [text.slice(0, at)]: text.slice(at + 1) };
}

/** Collects the values of an option given several times. */
export function collected(text: string, before: readonly string[] = []): readonly string[] {
  return [...before, text];
}

export function cannotWaitWithAt() {
  return usageError("--wait cannot be combined with --at.", "Specify only one of them.");
}

/** The options that `skein map` and `skein output` share. */
export function outputFlags(command: Command): Command {
  return command
    .option("--tag", "begin each line of output with the task's input and a tab")
    .option("--joblog <file>", "write a table of each task's input, worker, times and exit code");
}
