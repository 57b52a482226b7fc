// skein map FILE[#export] --input …: runs a task for each input, and prints the results in order.
// skein map --input … -- COMMAND…: runs a command for each input, and prints its output.

import { existsSync } from "node:fs";
import type { Command } from "commander";
import type { Task } from "../../sdk/task.ts";
import { Skein } from "../../sdk/skein.ts";
import type { Cli } from "../invocation/cli.ts";
import {
  commandFiles,
  commandFlags,
  commandTask,
  olderMaster,
  withFiles,
} from "../submit/command-options.ts";
import { checkEnvironment } from "../submit/environment-options.ts";
import { checkAmountNames } from "../submit/amount-names.ts";
import type { CommandFlags } from "../submit/command-options.ts";
import type { ClusterOptions } from "../connection/connection.ts";
import { usageError } from "../text/errors.ts";
import { plural } from "../../protocol/text.ts";
import { allOf, readInputs, readRowFiles, type MapInputs } from "../inputs/inputs.ts";
import { jobOptions } from "../submit/job-options.ts";
import { loadTask } from "../submit/load-task.ts";
import { MapRun, type MapRunOptions } from "../submit/map-run.ts";
import {
  clusterOptions,
  collected,
  described,
  encodingFlag,
  jsonOption,
} from "../invocation/options.ts";
import { warnOnce } from "../../sdk/warn-once.ts";
import { fillCommand } from "../inputs/placeholders.ts";

interface MapOptions extends ClusterOptions, MapRunOptions, CommandFlags {
  readonly input?: readonly string[];
  readonly rows?: readonly string[];
  readonly text?: boolean;
  readonly null?: boolean;
  readonly encoding?: string;
  readonly separator?: string;
  readonly send?: boolean;
  readonly header: boolean;
}

interface Mapped {
  readonly task: Task<unknown, unknown>;
  readonly inputs: MapInputs;
  readonly shows: "results" | "output";
}

const about = `Run a TypeScript task, or a command, once for each input.

Prints a task's results as lines of JSON, or a command's output, in input order.

A command runs without a shell and can use these placeholders. If it uses none, the input becomes its last argument.
  {}      the input           {.}   without its extension   {#}   its number
  {/}     its file name       {/.}  both                    {//}  its directory
  {name}  a column of --rows, by name or by number: {2}
  {out}   with --out, --cache or --send: the directory for the task's files

With --out, --cache or --send, each file matched by --input is sent to its task. A TypeScript task gets a StoredFile, and --out saves the files in its result. With --cwd, inputs are passed as paths.`;

export function defineMap(map: Command, cli: Cli): void {
  described(map, about, [
    "skein map ./square.ts --input 1..1000",
    "skein map ./thumb.ts#small --input 'photos/*.jpg' --attempts 3",
    "skein map --input 'photos/*.png' -- convert {} -resize 50% {.}.jpg",
    "skein map --input 'segs/*.mov' --out small -- ffmpeg -i {} {out}/{/.}.mp4",
    "skein map --rows people.csv -- echo 'Dear {name},'",
    "find . -name '*.log' -print0 | skein map -0 --input - --cwd . -- gzip",
  ]);
  map
    .summary("Run a TypeScript task, or a command, once for each input.")
    .argument("[file[#export]]", "module that defines the task, and optionally the export's name")
    .argument("[command...]", "after --: a program and its arguments")
    .option(
      "--input <what>",
      "1..1000, file.ndjson, 'pattern*', - for stdin; may be repeated",
      collected,
    )
    .option("--rows <file>", "each row of a CSV, TSV, JSON or NDJSON file; - for stdin", collected)
    .option("--text", "read lines as plain text, not JSON")
    .option("-0, --null", "inputs are NUL-terminated, as with find -print0")
    .option(...encodingFlag)
    .option("--separator <mark>", "cell separator for --rows (default: detected)")
    .option("--no-header", "--rows has no header row: columns are {1}, {2}, {3}")
    .option("--stop", "when a task fails, cancel the unfinished ones")
    .option("-d, --detach", "print the job id without waiting")
    .option("--send", "send each --input file to its task")
    .option(
      "--out <dir>",
      "like --send, and save the output files; 'DIR/{#}' separates them by task",
    );
  const all = clusterOptions(
    jobOptions(jsonOption(commandFlags(map), "with --detach: print one JSON document"), {
      manyTasks: true,
    }),
  );
  all.action(async (first: string | undefined, more: readonly string[], options: MapOptions) => {
    if (options.stop && (options.onFailure ?? "stop") !== "stop") {
      const message = `--stop cannot be combined with --on-failure ${options.onFailure}.`;
      throw usageError(message, "Specify only one of them: --stop means --on-failure stop.");
    }
    const words = first === undefined ? [] : [first, ...more];
    const { task, inputs, shows } = await mapped(words, options, cli);
    if (options.send && !inputs.files?.length) {
      const why =
        options.cwd === undefined
          ? "--input does not refer to any files"
          : "--cwd passes inputs as paths";
      const hint = "Use --input 'photos/*.jpg' without --cwd. Lines and cells are passed as text.";
      throw usageError(`--send has nothing to send, because ${why}.`, hint);
    }
    const cache = Boolean(options.cache ?? task.policy.cache);
    await checkEnvironment({ ...options, cache }, cli, task.policy.environment);
    const skein = new Skein(await cli.client(options), async () => {});
    await checkAmountNames(options, skein.client);
    // Most maps have no files, and do not load the code for them.
    const sending = inputs.files?.length
      ? (await import("../data/send-inputs.ts")).sendInputs(cli, skein.client, inputs, options)
      : inputs;
    const out =
      options.out === undefined
        ? undefined
        : new (await import("../data/job-files.ts")).JobFiles(cli, skein.client, options.out);
    const flags = { ...options, cache, ...(out && { out: out.root }) };
    const sent = withFiles(task, await commandFiles(cli, skein.client, flags, { shared: true }));
    await new MapRun(cli, skein, options, { shows, out }).run(sent, sending).catch(olderMaster);
  });
}

function movesFiles({ out, send = false, cache = false }: MapOptions): boolean {
  return out !== undefined || send || cache;
}

async function mapped(words: readonly string[], options: MapOptions, cli: Cli): Promise<Mapped> {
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

async function inputsOf(options: MapOptions, isCommand: boolean, cli: Cli): Promise<MapInputs> {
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
  return allOf([
    ...(input.length > 0 ? [await readInputs(input, { ...lines, sends })] : []),
    ...(rows.length > 0 ? [await readRowFiles(rows, { ...reading, separator, header })] : []),
  ]);
}
