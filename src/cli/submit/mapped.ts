// Turns the arguments of `skein map` into its task and its inputs, without contacting a cluster.

import { existsSync } from "node:fs";
import { plural } from "../../text/format.ts";
import type { Task } from "../../sdk/task.ts";
import { warnOnce } from "../../sdk/warn-once.ts";
import { checkNotSplit, columnNamed, marksIn, namedIn, withoutPart } from "../inputs/braces.ts";
import { checkGrid, crossed, parseGrid } from "../inputs/grid.ts";
import {
  allOf,
  type MapInputs,
  readInputs,
  readRowFiles,
  type RowOptions,
} from "../inputs/inputs.ts";
import { literalMarks } from "../inputs/option-placeholders.ts";
import type { OwnPath } from "../inputs/own-files.ts";
import { again, fillCommand } from "../inputs/placeholders.ts";
import { withoutClashes } from "../inputs/shared-files.ts";
import type { Cli } from "../invocation/cli.ts";
import { usageError } from "../text/errors.ts";
import { type CommandFlags, commandTask } from "./command-options.ts";
import { loadTask } from "./load-task.ts";
import { checkVariables } from "./missing-variables.ts";
import { checkNotShellLine } from "./one-argument.ts";

export interface MapFlags extends CommandFlags {
  readonly input?: readonly string[];
  readonly rows?: readonly string[];
  readonly grid?: readonly string[];
  readonly bash?: string;
  readonly resume?: boolean;
  readonly text?: boolean;
  readonly null?: boolean;
  readonly encoding?: string;
  readonly separator?: string;
  readonly send?: boolean;
  readonly header?: boolean;
  readonly literal?: readonly string[];
}

export interface Mapped {
  readonly task: Task<unknown, unknown>;
  readonly inputs: MapInputs;
  readonly shows: "results" | "output";
  /** The values of --in that every task gets, if there are any. */
  readonly sharedPaths?: readonly string[] | undefined;
}

/** How many inputs have their files checked before the job is created. */
const checkedAheadMax = 100_000;

export async function mapped(
  words: readonly string[],
  options: MapFlags,
  cli: Cli,
): Promise<Mapped> {
  if (options.bash !== undefined) {
    if (words.length === 0) return mappedCommand(options.bash, options, cli);
    throw usageError(
      `--bash cannot be combined with a task module or a command, but "${words[0]}" follows.`,
      "Quote the entire line, and any pattern: --input '*.txt' --bash 'sort {} | uniq'",
    );
  }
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
    checkFitsModule(options);
    const cache = Boolean(options.cache ?? task.policy.cache);
    const sends = movesFiles({ ...options, cache });
    const inputs = await inputsOf(options, { isCommand: false, sends }, cli);
    checkSend(options, inputs);
    return { task, inputs, shows: "results", sharedPaths: options.in };
  }
  const [program, ...args] = command;
  if (program === undefined) {
    const hint = "skein map ./square.ts --input 1..9, or skein map --input 1..9 -- echo {}";
    throw usageError("Specify a task module, a command after --, or --bash LINE.", hint);
  }
  const warning = checkNotShellLine([program, ...args], (line) => `--bash ${line}`);
  if (warning) cli.say(`${cli.err.symbols.warn} ${warning}`);
  return mappedCommand([program, ...args], options, cli);
}

async function mappedCommand(
  typed: readonly [string, ...string[]] | string,
  options: MapFlags,
  cli: Cli,
): Promise<Mapped> {
  checkVariables(typed, options, cli.io.env);
  // A file whose name has braces is meant literally.
  const isOwn = (path: string) => marksIn([path]).length > 0 && !existsSync(path);
  const templates = options.in?.filter(isOwn) ?? [];
  const shared = options.in?.filter((path) => !templates.includes(path));
  if (templates.length > 0 && options.cwd !== undefined) {
    throw usageError(
      "--cwd cannot be combined with --in, because that runs the command in a new directory.",
      "On a shared disk, omit --in.",
    );
  }
  const sends = movesFiles(options) || templates.length > 0;
  checkNotSplit([typed].flat());
  const literal = literalMarks(options.literal);
  const named = namedIn([typed, templates].flat()).filter(
    (mark) => !literal.includes(mark) && !columnNamed(gridNames(options), withoutPart(mark)),
  );
  const read = await inputsOf(options, { isCommand: true, named, sends }, cli);
  const ownPaths = [...linesToSend(options, read, templates), ...templates.map(asOwnPath)];
  const inputs = { ...read, hasOwnFiles: ownPaths.length > 0 };
  checkSend(options, inputs);
  const say = (text: string) => cli.say(text);
  const { argv, fill, items, notices } = await fillCommand(typed, inputs.items, {
    hasColumns: (options.rows ?? options.grid) !== undefined,
    hasOut: sends,
    hasOwnDirectory: options.cwd !== undefined,
    hasFiles: Boolean(inputs.files?.length),
    appended: appendedMarks(options),
    ownPaths,
    literal,
  });
  // The SDK would otherwise repeat those about ambiguous placeholders.
  for (const notice of notices) warnOnce(notice, say);
  const mayClash = sends && (options.in ?? options.dir) !== undefined;
  const checked = mayClash ? withoutClashes(items, { ...options, in: shared }) : items;
  const isChecked = inputs.hasOwnFiles && !inputs.isLive;
  return {
    task: commandTask(argv, options, { fill }),
    inputs: { ...inputs, items: isChecked ? await readAhead(checked) : checked },
    shows: "output",
    sharedPaths: shared?.length ? shared : undefined,
  };
}

/** With --out, --cwd still has the effect that inputs are passed as paths. */
function checkFitsModule({ env, name, cwd, out, here }: MapFlags): void {
  const given = { "--env": env, "--name": name, "--cwd": out === undefined ? cwd : undefined };
  const [flag] = here
    ? ["--here"]
    : (Object.entries(given).find(([, one]) => one !== undefined) ?? []);
  if (flag === undefined) return;
  throw usageError(
    `${flag} is only for a command after --, or for --bash.`,
    "Omit it. A task's module defines its name, and its input has what it needs.",
  );
}

function asOwnPath(template: string): OwnPath {
  return { template };
}

/**
 * With --send, input lines are file names. If their tasks have other files, a line may be just a name, such as a
 * sample's.
 */
function linesToSend(
  options: MapFlags,
  inputs: MapInputs,
  templates: readonly string[],
): OwnPath[] {
  const hasLines = inputs.size === undefined && options.rows === undefined;
  if (!options.send || !hasLines || options.cwd !== undefined) return [];
  // Lines beside files have always been passed as text.
  return inputs.files?.length ? [] : [{ template: "{}", isOptional: templates.length > 0 }];
}

function checkSend({ send, cwd }: MapFlags, { files = [], hasOwnFiles }: MapInputs): void {
  if (!send || files.length > 0 || hasOwnFiles) return;
  const why =
    cwd === undefined ? "--input does not refer to any files" : "--cwd passes inputs as paths";
  const hint =
    "Use --input 'photos/*.jpg' without --cwd. For a command, --in {NAME} sends the file that a column names.";
  throw usageError(`--send has nothing to send, because ${why}.`, hint);
}

function gridNames({ grid = [] }: MapFlags): string[] {
  return grid.map((word) => word.slice(0, word.indexOf("=")));
}

function appendedMarks(options: MapFlags): string[] {
  const names = gridNames(options);
  return (options.input ?? options.rows) ? ["", ...names] : names;
}

/** A mistake in the last row of a sample sheet should not cancel a job that has begun. */
async function readAhead(items: AsyncIterable<unknown>): Promise<AsyncIterable<unknown>> {
  const rest = items[Symbol.asyncIterator]();
  const ahead: unknown[] = [];
  while (ahead.length < checkedAheadMax) {
    const { done, value } = await rest.next();
    if (done) break;
    ahead.push(value);
  }
  return again(ahead, { [Symbol.asyncIterator]: () => rest });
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

async function inputsOf(
  options: MapFlags,
  {
    isCommand,
    sends,
    named,
  }: Pick<RowOptions, "isCommand" | "named"> & { readonly sends: boolean },
  cli: Cli,
): Promise<MapInputs> {
  const { input = [], rows = [], grid = [], encoding, separator, header } = options;
  if (input.length + rows.length + grid.length === 0) {
    throw usageError(
      "No inputs were specified.",
      "Use --input 1..1000, --input 'photos/*.jpg', --input - for lines of stdin, --rows FILE, or --grid NAME=a,b.",
    );
  }
  const axes = parseGrid(grid, isCommand);
  const say = (notice: string) => cli.say(notice);
  const reading = { stdin: cli.io.stdin, cwd: process.cwd(), encoding, isCommand, say };
  const isBash = options.bash !== undefined;
  await checkGrid(axes, { ...reading, isBash });
  const lines = {
    ...reading,
    text: options.text ?? options.null ?? false,
    null: options.null,
    sends: sends && options.cwd === undefined,
    bashEnv: options.here ? cli.io.env : undefined,
    isBash,
  };
  const parts = [
    ...(input.length > 0 ? [await readInputs(input, lines)] : []),
    ...(rows.length > 0
      ? [await readRowFiles(rows, { ...reading, separator, header, named })]
      : []),
  ];
  if (axes.length === 0) return allOf(parts);
  return crossed(parts.length > 0 ? allOf(parts) : undefined, axes, isCommand);
}

function movesFiles({ out, send = false, cache = false }: MapFlags): boolean {
  return out !== undefined || send || cache;
}
