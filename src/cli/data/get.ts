// skein data get: saves a kept value or the result of a task, with its files, or the files of a whole job.

import { basename } from "node:path";
import { Readable } from "node:stream";
import { withSlashes } from "../../lib/platform/paths.ts";
import type { Client, JobView } from "../../client/index.ts";
import { pathBelow, saveFile } from "../../files/save.ts";
import { parseForView, plainParsed, toPlain } from "../../values/decode.ts";
import { fitsStack } from "../../text/exact-json.ts";
import { unusableResult } from "../../values/unusable.ts";
import { fileOf, fileTag, type FileRef, parseTags } from "../../protocol/data/values.ts";
import { incompleteJob, SkeinError } from "../../protocol/errors.ts";
import { parseTaskName } from "../../protocol/ids.ts";
import type { StoredPayload } from "../../protocol/model.ts";
import { keptJson } from "../../sdk/data/names.ts";
import { FilesToSave } from "../../sdk/data/save-files.ts";
import type { ClusterOptions } from "../connection/connection.ts";
import type { Cli } from "../invocation/cli.ts";
import { oneTask } from "../invocation/pick-task.ts";
import { usageError } from "../text/errors.ts";
import { plural, shortId } from "../../text/format.ts";
import { exitCodes } from "../process/exit-codes.ts";
import {
  closedBySilenceText,
  failedSteps,
  hasEnded,
  incompleteText,
  lostTasks,
} from "../text/job-text.ts";
import { JobFiles } from "./job-files.ts";
import { getKept, mentionKept } from "./kept-files.ts";
import { addValue, isFolder, makeFolder, saySaved, withOutputsAsFiles } from "./save-files.ts";
import { Transfer } from "./transfer.ts";
import { writeOutput } from "../invocation/write-output.ts";
import { shownState } from "../../display/shown-states.ts";

export interface GetOptions extends ClusterOptions {
  readonly follow?: boolean;
  readonly kept?: boolean;
}

interface LocatedValue {
  /** The value, with tags. */
  readonly json: string;
  /** The destination if no PATH is given. It is derived from the user's arguments, never from the value. */
  readonly defaultPath: string;
}

export async function getData(
  [what, path]: readonly [string, string | undefined],
  options: GetOptions,
  cli: Cli,
): Promise<void> {
  if (path === "-" && options.json)
    throw usageError('"-" and --json both write to stdout.', "Specify only one of them.");
  const named = parseTaskName(what);
  const isJob = named !== undefined && named.task === undefined;
  if (options.follow && (!isJob || path === "-"))
    throw usageError(
      "--follow saves an entire job's files to a directory.",
      "Omit it, or run: skein data get JOB DIR -f",
    );
  if (options.kept && (!named || path === "-"))
    throw usageError("--kept saves a job's files to a directory.", "skein data get JOB DIR --kept");
  const client = await cli.client(options);
  using transfer = new Transfer(cli, client);
  if (named && options.kept)
    return getKept(cli, client, transfer, { ...named, path, json: options.json === true });
  const { signal } = transfer;
  const job = isJob && (await client.job(named.job, { signal }));
  if (job && job.incomplete && path === "-") throw incompleteJob("job_closed", job);
  // The id of a job with one task also names that task, unless it was meant to have more.
  if (
    job &&
    path !== "-" &&
    (job.tasks !== 1 || job.open || job.incomplete || options.follow || path?.includes("{#}"))
  )
    return getJob(cli, client, job, { ...options, folder: path ?? shortId(job.id), signal });
  const isTask = named !== undefined;
  const found = await (isTask ? findResult : findKept)(client, what, signal);
  return saveValue(cli, transfer, { ...found, isTask }, { ...options, path });
}

async function saveValue(
  cli: Cli,
  transfer: Transfer,
  { json, defaultPath, isTask }: LocatedValue & { readonly isTask: boolean },
  { path, ...options }: GetOptions & { readonly path: string | undefined },
): Promise<void> {
  // Such JSON is an object.
  const file = json.startsWith('{"$skein"')
    ? fileOf(parseTags(json) as Record<string, unknown>)
    : undefined;
  if (path === "-")
    return file ? printFile(file, transfer, cli) : void cli.print(`${toPlain(json)}\n`);
  if (file) {
    const to = await pathFor(
      file,
      isTask ? file.name : defaultPath,
      path ?? (isTask ? `${defaultPath}/` : "."),
    );
    await transfer.file(file).save(to);
    const files = [{ ...file, path: to }];
    return options.json ? cli.json({ value: to, files }) : saySaved(files, to, cli);
  }
  const wanted = new FilesToSave(path ?? defaultPath);
  const plain = addValue(json, wanted);
  if (!wanted.isEmpty) await makeFolder(path ?? defaultPath);
  const files = wanted.isEmpty ? [] : await transfer.save(wanted);
  const jsonPath =
    wanted.isEmpty && path !== undefined ? await saveJson(plain, defaultPath, path) : undefined;
  if (options.json)
    return cli.json({ value: fitsStack(plain) ? plainParsed(parseForView(plain)) : plain, files });
  if (jsonPath !== undefined) return cli.say(`${cli.err.symbols.ok} Saved ${jsonPath}.`);
  cli.print(`${plain}\n`);
  if (files.length > 0) saySaved(files, path ?? defaultPath, cli);
}

async function getJob(
  cli: Cli,
  client: Client,
  before: JobView,
  options: GetOptions & { readonly folder: string; readonly signal: AbortSignal },
): Promise<void> {
  const { folder, signal, follow = false, json = false } = options;
  const { id } = before;
  const files = new JobFiles(cli, client, folder);
  files.showsProgress = true;
  await files.save(id, { follow: follow || hasEnded(before), signal }).catch((error: unknown) => {
    cli.sayNext("Not all files were saved.", files.step(id));
    throw error;
  });
  // Without --follow, a job that has ended meanwhile may have more files than were saved.
  const job = follow ? await client.job(id, { signal }) : before;
  if (json) cli.json({ job: id, state: job.state, incomplete: job.incomplete, files: files.saved });
  files.conclude(id, { isQuiet: json });
  const hasFailures = job.kind === "command" && job.attempts > job.counts.succeeded;
  await mentionKept(cli, client, id, { results: files.resultsWithKept, hasFailures });
  if (job.closedBySilence) cli.say(`${cli.err.symbols.warn} ${closedBySilenceText(job)}`);
  if (job.incomplete) {
    cli.exitCode = exitCodes.failed;
    cli.say(incompleteText(job, cli.err));
  }
  if (!hasEnded(job))
    return cli.sayNext(
      `Job ${shortId(id)} has not finished, so more files may follow.`,
      files.step(id),
    );
  if (lostTasks(job) === 0) return;
  cli.exitCode = exitCodes.failed;
  const lost = `${plural(lostTasks(job), "task")} of job ${shortId(id)}`;
  cli.sayNext(`${cli.err.symbols.fail} ${lost} did not succeed.`, ...failedSteps(job));
}

async function findKept(client: Client, name: string, signal: AbortSignal): Promise<LocatedValue> {
  const json = await keptJson(client, name, signal);
  if (json !== undefined) return { json, defaultPath: name };
  throw new SkeinError("not_found", `Nothing is stored under the name "${name}".`, {
    hint: "`skein data list` shows the names.",
  });
}

async function findResult(
  client: Client,
  text: string,
  signal: AbortSignal,
): Promise<LocatedValue> {
  const { job, task } = await oneTask(client, text, { signal });
  const view = await client.task(job, task, { signal });
  const id = shortId(view.job);
  if (view.state !== "succeeded") {
    const hint = hasEnded(view)
      ? `\`skein why ${id}/${task}\` explains what happened.${view.attempts.length > 0 ? ` A command's files are saved by \`skein data get ${id}/${task} --kept\`.` : ""}`
      : `Wait for it with \`skein job get ${id} --wait\`.`;
    throw new SkeinError(
      "conflict",
      `Task ${id}/${task} has no result: its state is ${shownState(view)}.`,
      { hint },
    );
  }
  if (view.unusable !== undefined) throw unusableResult(view.unusable, `Task ${id}/${task}`);
  for await (const line of client.results(view.job, { from: task, signal })) {
    const defaultPath = `${id}-${task}`;
    if (!line.startsWith("@")) return { json: withOutputsAsFiles(line), defaultPath };
    const { stored }: { stored?: StoredPayload } = JSON.parse(line.slice(1));
    if (stored)
      return { json: JSON.stringify(fileTag({ ...stored, name: "result" })), defaultPath };
    break;
  }
  throw new SkeinError("not_found", `The result of ${id}/${task} is no longer stored.`, {
    hint: "Submit the work again.",
  });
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
    withSlashes(path).endsWith("/") ||
    /^\.\.?$/.test(basename(path)) ||
    (encoding !== "tar" && (await isFolder(path)));
  return isInside ? pathBelow(path, name) : path;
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
