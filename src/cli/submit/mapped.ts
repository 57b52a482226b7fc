// Turns the arguments of `skein map` into its task and its inputs, without contacting a cluster.

import { existsSync } from "node:fs";
import { plural } from "../../protocol/text.ts";
import type { Task } from "../../sdk/task.ts";
import { warnOnce } from "../../sdk/warn-once.ts";
import { allOf, type MapInputs, readInputs, readRowFiles } from "../inputs/inputs.ts";
import { fillCommand } from "../inputs/placeholders.ts";
import type { Cli } from "../invocation/cli.ts";
import { usageError } from "../text/errors.ts";
import { type CommandFlags, commandTask } from "./command-options.ts";
import { loadTask } from "./load-task.ts";

export interface MapFlags extends CommandFlags {
  readonly input?: readonly string[];
  readonly rows?: readonly string[];
  readonly text?: boolean;
  readonly null?: boolean;
  readonly encoding?: string;
  readonly separator?: string;
  readonly send?: boolean;
  readonly header: boolean;
}

export interface Mapped {
  readonly task: Task<unknown, unknown>;
  readonly inputs: MapInputs;
  readonly shows: "results" | "output";
}

export async function mapped(
  words: readonly string[],
  options: MapFlags,
  cli: Cli,
): Promise<Mapped> {
  const behind = cli.flags.behindDashes?.length ?? 0;
  const before = words.slice(0, words.length - behind);
  const command = words.slice(words.length - behind);
  // A module may also come after the `--`.
  const isModule = command.length === 1 && /\.[cm]?[jt]s(#|$)/.test(command[0] ?? "");
  const [file, ...rest] = isModule ? words : before;
  if (rest.length > 0 || (file !== undefined && command.length > 0 && !isModule)) {
    throw tooMany(options.input?.at(-1), file, [file ?? "", ...rest]);
  }
  if (file !== undefined) {
    const task = await loadTask(file);
    if (!task.command && (options.in ?? options.dir) !== undefined) {
      const hint =
        "Inputs come from --input. A task can read a file stored by `skein data put` with ctx.kept.";
      throw usageError("--in and --dir send files to a command, not to a TypeScript task.", hint);
    }
    // The cache would not notice that the file behind a path has changed.
    const cache = Boolean(options.cache ?? task.policy.cache);
    return { task, inputs: await inputsOf({ ...options, cache }, false, cli), shows: "results" };
  }
  const [program, ...args] = command;
  if (program === undefined) {
    const hint = "skein map ./square.ts --input 1..9, or skein map --input 1..9 -- echo {}";
    throw usageError("Specify a task module, or a command after --.", hint);
  }
  const inputs = await inputsOf(options, true, cli);
  const { argv, fill, items, notices, usesOut } = await fillCommand(
    [program, ...args],
    inputs.items,
    { hasOut: movesFiles(options), hasFiles: Boolean(inputs.files?.length) },
  );
  if (usesOut && options.cwd !== undefined) {
    throw usageError(
      "{out} cannot be combined with --cwd, because it is relative to the task's own directory.",
      "Omit --cwd, or run the command with sh -c and write to $SKEIN_OUT.",
    );
  }
  // The SDK would otherwise repeat those about ambiguous placeholders.
  for (const notice of notices) warnOnce(notice, (text) => cli.say(text));
  return {
    task: commandTask(argv, options, { fill }),
    inputs: { ...inputs, items },
    shows: "output",
  };
}

/** The error for extra arguments, which often come from an unquoted pattern that the shell expanded. */
function tooMany(input: string | undefined, file = "", words: readonly string[] = []) {
  if (input !== undefined && words.some((word) => existsSync(word))) {
    return usageError(
      `--input expects one pattern, but the shell expanded it to ${plural(words.length + 1, "name")}.`,
      "Quote the pattern: --input 'photos/*.jpg'",
    );
  }
  return usageError(
    `Too many arguments after "${file}": specify either one task module or a command.`,
    "Put a command after --: skein map --input 1..9 -- echo {}",
  );
}

async function inputsOf(options: MapFlags, isCommand: boolean, cli: Cli): Promise<MapInputs> {
  const { input = [], rows = [], encoding, separator, header } = options;
  if (input.length + rows.length === 0) {
    throw usageError(
      "No inputs were specified.",
      "Use --input 1..1000, --input 'photos/*.jpg', --input - for lines of stdin, or --rows FILE.",
    );
  }
  const say = (notice: string) => cli.say(notice);
  const reading = { stdin: cli.io.stdin, cwd: process.cwd(), encoding, isCommand, say };
  const lines = { ...reading, text: options.text ?? options.null ?? false, null: options.null };
  const sends = movesFiles(options) && options.cwd === undefined;
  const inputs = allOf([
    ...(input.length > 0 ? [await readInputs(input, { ...lines, sends })] : []),
    ...(rows.length > 0 ? [await readRowFiles(rows, { ...reading, separator, header })] : []),
  ]);
  if (options.send && !inputs.files?.length) {
    const why =
      options.cwd === undefined
        ? "--input does not refer to any files"
        : "--cwd passes inputs as paths";
    const hint = "Use --input 'photos/*.jpg' without --cwd. Lines and cells are passed as text.";
    throw usageError(`--send has nothing to send, because ${why}.`, hint);
  }
  return inputs;
}

function movesFiles({ out, send = false, cache = false }: MapFlags): boolean {
  return out !== undefined || send || cache;
}
