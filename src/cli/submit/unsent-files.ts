// Tells the user of a failed command that it could not see the local files that it names. Whoever comes from a
// shell, xargs or GNU parallel expects a command to run in the current folder.

import { existsSync, readdirSync } from "node:fs";
import { basename, dirname, join, normalize, resolve } from "node:path";
import { shellWord } from "../../protocol/command-line.ts";
import type { Cli } from "../invocation/cli.ts";
import type { CommandFlags } from "./command-options.ts";

const shownMax = 3;

/** `argv` has its placeholders filled in. */
export function sayUnsent(argv: readonly string[], flags: CommandFlags, cli: Cli): void {
  const paths = unsentIn(argv, flags, process.cwd());
  if (paths.length === 0) return;
  const shown = paths.slice(0, shownMax).map(shellWord);
  const what = shown.join(", ") + (paths.length > shownMax ? " and more" : "");
  if (flags.dir !== undefined)
    return cli.say(
      `The command ran in a copy of ${shellWord(flags.dir)} on a worker, without your ${what}.`,
    );
  cli.sayNext(
    `The command ran in an empty folder on a worker, without your ${what}.`,
    // --in puts a path under its last part, which fits only the entries of this folder.
    ...(paths.some((path) => path.includes(".."))
      ? []
      : [["send", shown.map((one) => `--in ${one}`).join(" ")] as const]),
    ["send this folder", "--dir ."],
    ["use a shared disk", "--cwd ."],
  );
}

/** Returns the entries of `here` that the arguments name, and that the command did not get. */
export function unsentIn(argv: readonly string[], flags: CommandFlags, here: string): string[] {
  if (flags.cwd !== undefined) return [];
  const { in: sent = [], dir, exclude = [] } = flags;
  const isSent = (name: string) =>
    sent.some((path) => basename(resolve(here, path)) === name) ||
    (dir !== undefined &&
      ![".git", ...exclude].includes(name) &&
      existsSync(resolve(here, dir, name)));
  // A program without a slash is looked for on the PATH.
  const words = argv.slice(argv[0]?.includes("/") ? 0 : 1).flatMap(wordsOf);
  const named = [...new Set(words)].flatMap((word) => entryOf(word, here) ?? []);
  return [...new Set(named)].filter((name) => !isSent(name));
}

/** An argument may be a path, an option with a path, or a script with both. */
function wordsOf(argument: string): string[] {
  // The shell creates a file after ">", if its folder is there.
  const read = argument.replace(/>\s*[^\s/;|&]+(?![^\s;|&])/g, "");
  const quoted = [...read.matchAll(/'([^']*)'|"([^"]*)"/g)].map(([, one, two]) => one ?? two ?? "");
  const bare = read.split(/(?<!\\)[\s;|&<>()'"`=,@]+/).map((word) => word.replaceAll("\\ ", " "));
  const values = [
    argument.slice(argument.indexOf("=") + 1),
    ...bare.map((word) => word.replace(/^-\w/, "")),
  ];
  return [argument, ...quoted, ...bare, ...values];
}

/** The first part of a relative path, if it is here. The rest may be a file that the command should write. */
function entryOf(word: string, here: string): string | undefined {
  if (word.startsWith("/")) return undefined;
  const [, first] = /^((?:\.\.\/)*[^/]+)/.exec(normalize(word)) ?? [];
  if (first === undefined || /^\.\.?$/.test(basename(first))) return undefined;
  if (existsSync(join(here, first))) return first;
  // A lone star is more often a product or a query than a pattern.
  const [, start, end] = /^([^*]*)\*([^*]*)$/.exec(first) ?? [];
  if (start === undefined || end === undefined || first === "*" || dirname(first) !== ".")
    return undefined;
  return readdirSync(here).find((name) => name.startsWith(start) && name.endsWith(end));
}
