// Runs `skein data put`. A value is replaced by default only if the source can confirm that it is complete.

import { stat } from "node:fs/promises";
import { basename, resolve } from "node:path";
import type { Client } from "../../client/index.ts";
import { shellWord } from "../../text/shell/command-line.ts";
import { fileJson, type FileRef } from "../../protocol/data/values.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { dataNameProblem } from "../../protocol/ids.ts";
import { duration, sizeText } from "../../text/format.ts";
import { fromLeader, type ClusterOptions } from "../connection/connection.ts";
import type { Cli } from "../invocation/cli.ts";
import { usageError } from "../text/errors.ts";
import { CommandOutput } from "./command-output.ts";
import { Transfer } from "./transfer.ts";

export interface PutOptions extends ClusterOptions {
  readonly name?: string;
  readonly for?: number;
  readonly exclude?: readonly string[];
  readonly replace?: boolean;
}

type Source =
  | { readonly kind: "file" | "pipe"; readonly path: string }
  | { readonly kind: "command"; readonly words: readonly string[] };

export async function putData(
  words: readonly string[],
  options: PutOptions,
  cli: Cli,
): Promise<void> {
  const source = await sourceOf(words, options, cli);
  const name = nameFor(source, options, cli);
  const client = await cli.client(options);
  const replace = source.kind !== "pipe" || options.replace === true;
  // The master enforces this too. Checking first avoids the upload, and leaves the pipe unread.
  if (!replace && (await exists(name, client, cli))) throw wouldReplace(name);
  using transfer = new Transfer(cli, client);
  const file = await upload(source, { ...options, name }, transfer, cli);
  const forMs = options.for;
  const kept = await client
    .keep(name, fileJson(file), { forMs, replace, signal: transfer.signal })
    .catch((error: unknown) => {
      throw replace ? error : explainRefusal(error, name);
    });
  if (options.json) return cli.json({ ...kept, hash: file.hash });
  const lasts = forMs === undefined ? "until it is removed" : `for ${duration(forMs)}`;
  cli.say(`${cli.err.symbols.ok} ${name} (${sizeText(file.size)}) is stored ${lasts}.`);
}

async function sourceOf(words: readonly string[], options: PutOptions, cli: Cli): Promise<Source> {
  const [path = ""] = words;
  const isCommand = cli.flags.behindDashes?.length === words.length;
  if (!isCommand && words.length > 1) {
    const hint = "Specify one path, or only a command after --.";
    throw usageError(
      `Only one source can be stored, but ${words.length} arguments were given.`,
      hint,
    );
  }
  if (options.exclude && (isCommand || path === "-"))
    throw usageError("--exclude applies only to a directory.", "Omit it.");
  if (isCommand) return { kind: "command", words };
  if (path === "") throw usageError("The path is empty.", "Specify a file or directory.");
  if (path === "-") return { kind: "pipe", path };
  // The upload explains a path that cannot be read.
  const stats = await stat(path).catch(() => undefined);
  return { kind: stats?.isFIFO() || stats?.isSocket() ? "pipe" : "file", path };
}

function nameFor(source: Source, options: PutOptions, cli: Cli): string {
  const path = source.kind === "command" ? undefined : source.path;
  if (path === undefined && options.name === undefined) {
    const hint = "Specify one with --name. To store a file, omit the -- before it.";
    throw usageError("The output of a command has no name.", hint);
  }
  if (path === "-" && options.name === undefined)
    throw usageError("Data from stdin has no name.", "Specify one with --name.");
  if (path === "-" && cli.io.stdin.isTTY)
    throw usageError('"-" reads stdin, but stdin is a terminal.', "Pipe the data into it.");
  const name = options.name ?? basename(resolve(path ?? ""));
  const problem = dataNameProblem(name);
  if (problem !== undefined) throw usageError(problem, "Choose another name with --name.");
  return name;
}

async function exists(name: string, client: Client, cli: Cli): Promise<boolean> {
  return (await fromLeader(cli, (call) => client.kept(name, call))) !== undefined;
}

function wouldReplace(name: string): SkeinError {
  const message = `${name} already exists and was not changed, because a pipe does not show that its writer has failed.`;
  const hint = `Let Skein run the writer: skein data put --name ${shellWord(name)} -- COMMAND. To replace the value regardless, add --replace.`;
  return new SkeinError("conflict", message, { hint });
}

async function upload(
  source: Source,
  { name, exclude }: PutOptions & { readonly name: string },
  transfer: Transfer,
  cli: Cli,
): Promise<FileRef> {
  if (source.kind === "command") {
    using output = new CommandOutput(source.words, cli.io.env);
    return await transfer.put(output, { name });
  }
  const { path } = source;
  const file = await (path === "-"
    ? transfer.put(cli.io.stdin, { name })
    : transfer.put({ path }, { without: exclude }));
  if (file.size > 0 || source.kind === "file") return file;
  const hint = "Check the program that writes to the pipe. To store an empty file, use /dev/null.";
  const pipe = path === "-" ? "Stdin" : `The pipe ${path}`;
  throw usageError(`${pipe} was empty, so ${name} was not changed.`, hint);
}

function explainRefusal(error: unknown, name: string): unknown {
  if (!(error instanceof SkeinError)) return error;
  if (error.code === "conflict") return wouldReplace(name);
  // A master of 0.11.0 rejects the parameter that it does not know.
  if (error.code !== "bad_request" && error.code !== "invalid") return error;
  const hint = "If the masters run Skein 0.11.0, upgrade them or add --replace.";
  return new SkeinError(error.code, error.message, { hint, cause: error });
}
