// Explains that a failed command could not see the local files that it names. Users of a shell, xargs or GNU parallel
// expect a command to run in the current directory.

import { existsSync, readdirSync, statSync } from "node:fs";
import { basename, dirname, isAbsolute, join, normalize, resolve } from "node:path";
import { withSlashes } from "../../lib/platform/paths.ts";
import type { AnyView } from "../../client/index.ts";
import { shellWord } from "../../text/shell/command-line.ts";
import { commandArguments, sentFileKey } from "../../values/command-input.ts";
import { listed } from "../../text/format.ts";
import { lineOf } from "../../text/shell/wrapped-command.ts";
import { crossedField } from "../inputs/input-file.ts";
import { marksIn } from "../inputs/braces.ts";
import { isRow, outFolder } from "../inputs/placeholders.ts";
import type { Cli } from "../invocation/cli.ts";
import { failureOf, isOwnExit } from "../text/task-error.ts";
import { linesOf, type Suggestion } from "../text/wrap.ts";
import type { CommandFlags } from "./command-options.ts";
import { outAdvice } from "./out-advice.ts";

type FileFlags = CommandFlags & { readonly out?: string };

const shownMax = 3;

/** `argv` has its placeholders filled in. */
export function sayUnsent(
  argv: readonly string[],
  flags: FileFlags & { readonly bash?: string },
  cli: Cli,
  input?: unknown,
): void {
  const misplaced = outAdvice(argv, flags);
  if (misplaced !== undefined) {
    cli.say(misplaced);
    // A file that is here may be an input, or the output of an earlier run.
    if (!argv.slice(1).some((word) => existsSync(word))) return;
  }
  const typed = flags.bash === undefined ? (cli.flags.behindDashes ?? []) : [flags.bash];
  // The words of the wrapper's messages are not the user's paths.
  const advice = unsentAdvice(
    argv.map((word, i) => (i === 2 ? (lineOf(argv) ?? word) : word)),
    flags,
    { input, typed },
  );
  if (advice) cli.sayNext(advice.text, ...advice.steps);
}

/** The advice for a task that has failed: that of its error, or the local files that its command lacked. */
export function failureAdvice(task: AnyView<"task">, cli: Cli): string {
  const { hint } = failureOf(task).error ?? {};
  return hint ? linesOf(hint, cli.out) : missingFilesAdvice(task, cli);
}

/** For a task whose command line is known only from the cluster. */
export function missingFilesAdvice(task: AnyView<"task">, cli: Cli): string {
  const { reason } = failureOf(task);
  const { command, sent } = task;
  const ofFunction = unreadPathAdvice(task);
  if (ofFunction) return linesOf(ofFunction, cli.out);
  if (!isOwnExit(reason) || command === undefined || sent === undefined) return "";
  // The rest of the line is read like a script. Quoting must not hide an input with an apostrophe.
  const [program = "", ...rest] = command.replaceAll("'\\''", "'").split(" ");
  const advice = unsentAdvice([program, rest.join(" ")], { in: sent }, { input: task.input });
  return advice ? linesOf(advice.text, cli.out) + cli.steps(advice.steps) : "";
}

/** For a TypeScript task whose error names the local path that it got as its input. */
export function unreadPathAdvice(task: AnyView<"task">): string | undefined {
  const { input, command } = task;
  const path = isRow(input) ? input[crossedField] : input;
  const message = failureOf(task).error?.message ?? "";
  if (command !== undefined || typeof path !== "string" || !message.includes(path))
    return undefined;
  if (!isAbsolute(path) || !existsSync(path)) return undefined;
  return `A worker that does not share this disk cannot read your ${shellWord(path)}. With --send, \`skein map\` uploads each file, and the task gets a StoredFile.`;
}

interface FailedInput {
  readonly input: unknown;
  /** The command with its placeholders, if it is known. */
  readonly typed?: readonly string[];
}

function unsentAdvice(argv: readonly string[], flags: FileFlags, failed: FailedInput) {
  if (flags.cwd !== undefined) return undefined;
  const here = process.cwd();
  const sent = sentNames(failed.input);
  const own = ownPaths(argv, failed).filter(
    ({ path }) =>
      !sent.some((name) => isWithin(path, name) || isWithin(name, path)) &&
      (isAbsolute(path) || unsentIn(["", path], flags, here).length > 0),
  );
  const had = [outFolder, ...[...sent, ...own.map(({ path }) => path)].map(firstPartOf)];
  const shared = unsentIn(argv, flags, here).filter((path) => !had.includes(path));
  const fixed = absoluteIn(argv, here).filter((one) => !own.some(({ path }) => path === one));
  const paths = [...new Set([...own.map(({ path }) => path), ...shared, ...fixed])];
  if (paths.length === 0) return undefined;
  const what = listed(paths.map(shellWord), shownMax);
  const templates = new Set(own.flatMap(({ template }) => (template === "{}" ? [] : [template])));
  // --in sends a path under its base name, which only matches the command's path for direct entries of this folder.
  const fitting =
    flags.dir !== undefined || shared.some((path) => path.includes("..")) ? [] : shared;
  const options = [...templates, ...fitting.slice(0, shownMax)].map(
    (one) => `--in ${shellWord(one)}`,
  );
  if (own.length > 0) options.unshift("--send");
  const steps: Suggestion[] = options.length > 0 ? [["send", options.join(" ")]] : [];
  if (fixed[0] !== undefined)
    steps.push(["send under its base name", `--in ${shellWord(fixed[0])}`]);
  if (paths.every((path) => isAbsolute(path)))
    return { text: `A worker that does not share this disk cannot read your ${what}.`, steps };
  const location =
    flags.dir === undefined ? "an empty directory" : `a copy of ${shellWord(flags.dir)}`;
  if (flags.dir === undefined)
    steps.push(["send this directory", "--dir ."], ["use a shared disk", "--cwd ."]);
  return { text: `The command ran in ${location} on a worker, without your ${what}.`, steps };
}

function sentNames(input: unknown): string[] {
  const files = isRow(input) ? [input[sentFileKey]].flat() : [];
  return files.flatMap((file) => (isRow(file) ? [String(file.name)] : []));
}

/** Returns the local paths that the command gets from its input, each with the value of --in that would send it. */
function ownPaths(argv: readonly string[], { input, typed = [] }: FailedInput) {
  if (input === undefined || input === null) return [];
  const fields = isRow(input) ? input : { "": input };
  const used = Object.entries(fields).flatMap(([name, value]) =>
    typeof value === "string" && argv.some((word) => word.includes(value)) ? [`{${name}}`] : [],
  );
  const written = typed.flatMap(wordsOf).filter((word) => marksIn([word]).length > 0);
  const templates = [...new Set([...written, ...used])];
  const paths = commandArguments({ argv: templates, fill: "fields" }, JSON.stringify(fields));
  const found = new Map<string, string>();
  for (const [i, template] of templates.entries()) {
    const path = paths[i] ?? "";
    // Only a placeholder can lead out of the task's directory.
    const isPlaceable = template.startsWith("{") || !(isAbsolute(path) || path.includes(".."));
    if (path === template || !isPlaceable || /^[./]*$/.test(path) || !existsSync(path)) continue;
    // Parts of the input, such as its directory, come with it.
    if (!found.has(path)) found.set(path, /^\{[./]+\}$/.test(template) ? "{}" : template);
  }
  return [...found].map(([path, template]) => ({ path, template }));
}

/** Files outside the current directory are often installed on every worker. */
function absoluteIn(argv: readonly string[], here: string): string[] {
  const words = argv.slice(1).flatMap(wordsOf);
  return words.filter(
    (word) =>
      isAbsolute(word) && isWithin(word, here) && existsSync(word) && statSync(word).isFile(),
  );
}

function isWithin(path: string, folder: string): boolean {
  return `${withSlashes(normalize(path))}/`.startsWith(withSlashes(join(folder, "/")));
}

function firstPartOf(path: string): string | undefined {
  return /^(?:\.\.\/)*[^/]+/.exec(withSlashes(normalize(path)))?.[0];
}

/** Returns the entries of `here` that the arguments name, and that the command did not get. */
export function unsentIn(argv: readonly string[], flags: FileFlags, here: string): string[] {
  if (flags.cwd !== undefined) return [];
  const { in: sent = [], dir, exclude = [], out } = flags;
  const isSent = (name: string) =>
    sent.some((path) => basename(resolve(here, path)) === name) ||
    (dir !== undefined &&
      ![".git", ...exclude].includes(name) &&
      existsSync(resolve(here, dir, name)));
  // A program without a slash is looked for on the PATH.
  const words = argv.slice(withSlashes(argv[0] ?? "").includes("/") ? 0 : 1).flatMap(wordsOf);
  // Skein creates the directory of --out, which is often named after the program. It is not an input.
  const outRoot = out === undefined ? undefined : resolve(here, out.replace(/[^/]*\{#\}.*/s, "."));
  const paths = [...new Set(words)].filter((word) => resolve(here, word) !== outRoot);
  const named = paths.flatMap((word) => entryOf(word, here) ?? []);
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
  if (isAbsolute(word)) return undefined;
  const first = firstPartOf(word);
  if (first === undefined || /^\.\.?$/.test(basename(first))) return undefined;
  if (existsSync(join(here, first))) return first;
  // A lone star is more often a product or a query than a pattern.
  const [, start, end] = /^([^*]*)\*([^*]*)$/.exec(first) ?? [];
  if (start === undefined || end === undefined || first === "*" || dirname(first) !== ".")
    return undefined;
  return readdirSync(here).find((name) => name.startsWith(start) && name.endsWith(end));
}
