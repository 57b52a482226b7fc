// skein data get: saves a kept value or the result of a task, with its files.

import { basename } from "node:path";
import { Readable } from "node:stream";
import type { Client } from "../../client/index.ts";
import { pathBelow, saveFile } from "../../files/save.ts";
import { parseForView, plainParsed, toPlain } from "../../protocol/data/decode.ts";
import { layoutsIn } from "../../protocol/data/layout.ts";
import { BadValue, fileOf, fileTag, type FileRef, parseTags } from "../../protocol/data/values.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { parseTaskName } from "../../protocol/ids.ts";
import type { CommandResult, StoredPayload } from "../../protocol/model.ts";
import { keptJson } from "../../sdk/data/names.ts";
import { FilesToSave } from "../../sdk/data/save-files.ts";
import type { ClusterOptions } from "../connection/connection.ts";
import type { Cli } from "../invocation/cli.ts";
import { oneTask } from "../invocation/pick-task.ts";
import { usageError } from "../text/errors.ts";
import { shortId } from "../../protocol/text.ts";
import { hasEnded } from "../text/job-text.ts";
import { isFolder, makeFolder, saySaved } from "./save-files.ts";
import { Transfer } from "./transfer.ts";
import { writeOutput } from "../invocation/write-output.ts";

interface Found {
  /** The value, with tags. */
  readonly json: string;
  /** Where it goes without a PATH. This follows from what the user typed, never from the value. */
  readonly place: string;
}

export async function getData(
  [what, path]: readonly [string, string | undefined],
  options: ClusterOptions,
  cli: Cli,
): Promise<void> {
  if (path === "-" && options.json)
    throw usageError('"-" and --json both write to stdout.', "Leave out one of them.");
  const client = await cli.client(options);
  using transfer = new Transfer(cli, client);
  const isTask = parseTaskName(what) !== undefined;
  const { json, place } = await (isTask ? findResult : findKept)(client, what, transfer.signal);
  // Such JSON is an object.
  const file = json.startsWith('{"$skein"')
    ? fileOf(parseTags(json) as Record<string, unknown>)
    : undefined;
  if (path === "-")
    return file ? printFile(file, transfer, cli) : void cli.print(`${toPlain(json)}\n`);
  if (file) {
    const to = await pathFor(
      file,
      isTask ? file.name : place,
      path ?? (isTask ? `${place}/` : "."),
    );
    await transfer.file(file).save(to);
    const files = [{ ...file, path: to }];
    return options.json ? cli.json({ value: to, files }) : saySaved(files, to, cli);
  }
  const wanted = new FilesToSave(path ?? place);
  const plain = withPaths(json, wanted);
  for (const result of layoutsIn(json)) wanted.addLayout(result);
  if (!wanted.isEmpty) await makeFolder(path ?? place);
  const files = wanted.isEmpty ? [] : await transfer.save(wanted);
  const jsonPath =
    wanted.isEmpty && path !== undefined ? await saveJson(plain, place, path) : undefined;
  if (options.json) return cli.json({ value: plainParsed(parseForView(plain)), files });
  if (jsonPath !== undefined) return cli.say(`${cli.err.symbols.ok} Saved ${jsonPath}.`);
  cli.print(`${plain}\n`);
  if (files.length > 0) saySaved(files, path ?? place, cli);
}

async function findKept(client: Client, name: string, signal: AbortSignal): Promise<Found> {
  const json = await keptJson(client, name, signal);
  if (json !== undefined) return { json, place: name };
  throw new SkeinError("not_found", `Nothing is kept under the name "${name}".`, {
    hint: "`skein data list` shows the names.",
  });
}

async function findResult(client: Client, text: string, signal: AbortSignal): Promise<Found> {
  const { job, task } = await oneTask(client, text, { signal });
  const view = await client.task(job, task, { signal });
  const id = shortId(view.job);
  if (view.state !== "succeeded") {
    const hint = hasEnded(view)
      ? `\`skein why ${id}/${task}\` says what happened.`
      : `Wait for it with \`skein job get ${id} --wait\`.`;
    throw new SkeinError(
      "conflict",
      `Task ${id}/${task} has no result: its state is ${view.state}.`,
      { hint },
    );
  }
  for await (const line of client.results(view.job, { from: task, signal })) {
    const place = `${id}-${task}`;
    if (!line.startsWith("@")) return { json: withOutputsAsFiles(line), place };
    const { stored }: { stored?: StoredPayload } = JSON.parse(line.slice(1));
    if (stored) return { json: JSON.stringify(fileTag({ ...stored, name: "result" })), place };
    break;
  }
  throw new SkeinError("not_found", `The result of ${id}/${task} is no longer stored.`, {
    hint: "Submit the work again.",
  });
}

/** Workers before 0.3.0 wrote the files of a command's result without tags. */
function withOutputsAsFiles(json: string): string {
  if (!/^\{"exitCode":0,"stdout":.*"outputs":\{".*":\{"hash":/s.test(json.slice(0, 65_536)))
    return json;
  const result: CommandResult = JSON.parse(json);
  const files = Object.entries(result.outputs).map(([name, file]) => [
    name,
    fileTag({ ...file, name }),
  ]);
  return JSON.stringify({ ...result, outputs: Object.fromEntries(files) });
}

async function printFile(file: FileRef, transfer: Transfer, cli: Cli): Promise<void> {
  // The output may reach the terminal, also through a pipe. A progress line would erase parts of it.
  for await (const chunk of transfer.file(file, { isQuiet: true }).slice()) {
    if (!writeOutput(cli, "stdout", chunk)) await cli.io.stdout.drained();
  }
}

/** Unlike with cp, getting a folder twice to the same path does not put the second one inside the first. */
async function pathFor(
  { encoding }: Pick<FileRef, "encoding">,
  name: string,
  path: string,
): Promise<string> {
  const isInside =
    path.endsWith("/") ||
    /^\.\.?$/.test(basename(path)) ||
    (encoding !== "tar" && (await isFolder(path)));
  return isInside ? pathBelow(path, name) : path;
}

function withPaths(json: string, files: FilesToSave): string {
  try {
    return toPlain(json, (file) => files.add(file));
  } catch (cause) {
    if (!(cause instanceof BadValue)) throw cause;
    const hint = 'With "-" as the path, the value is printed without its files.';
    throw new SkeinError("invalid", `The value cannot be saved: ${cause.message}.`, {
      cause,
      hint,
    });
  }
}

async function saveJson(json: string, name: string, path: string): Promise<string> {
  const to = await pathFor(
    { encoding: "json" },
    name.endsWith(".json") ? name : `${name}.json`,
    path,
  );
  await saveFile(Readable.from([Buffer.from(`${json}\n`)]), to, false);
  return to;
}
