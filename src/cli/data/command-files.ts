// Sends the files of --in and --dir, and saves those of --out.

import { access, constants, stat } from "node:fs/promises";
import { resolve } from "node:path";
import type { Client } from "../../client/index.ts";
import { checkProjectDir } from "../../files/project-dir.ts";
import { ageOn, timeline } from "../../lib/tar/ages.ts";
import type { Listing } from "../../lib/tar/pack.ts";
import { cpuVariables, varyingVariables } from "../../protocol/compute/cache.ts";
import { type LaidOut, type SentFile, sentLayout } from "../../values/layout.ts";
import { limits } from "../../protocol/limits.ts";
import type { CommandFile, StoredPayload } from "../../protocol/model.ts";
import { FilesToSave } from "../../sdk/data/save-files.ts";
import { holdsTokens } from "../../sdk/locate.ts";
import type { Cli } from "../invocation/cli.ts";
import { usageError } from "../text/errors.ts";
import { shortId } from "../../text/format.ts";
import { isFolder, makeFolder, saySaved } from "./save-files.ts";
import { Transfer } from "./transfer.ts";
import { WordSearch } from "./word-search.ts";

export interface FileFlags {
  readonly in?: readonly string[];
  readonly dir?: string;
  readonly exclude?: readonly string[];
  readonly out?: string;
  readonly ignoreMtimes?: boolean;
  readonly cache?: boolean;
}

export interface SentFiles {
  readonly files: readonly CommandFile[];
  /** With the cache: the variables that the files mention, and that the key must therefore cover. */
  readonly mentioned: readonly string[];
}

/** One of the job's files is the layout of the others. */
const sentMax = limits.commandFilesMax - 1;

/** With `shared`, the tasks on a worker read one copy of each --in. */
export async function sendFiles(
  cli: Cli,
  client: Client,
  { in: named = [], dir, exclude = [], out, ignoreMtimes, cache }: FileFlags,
  shared: boolean,
): Promise<SentFiles> {
  // A mistyped path should be noticed before a long upload or a long run.
  const project = await checkDir({ in: named, dir, exclude });
  const paths = named.filter((path) => !project?.included.includes(path));
  if (paths.length + (dir === undefined ? 0 : 1) > sentMax)
    throw usageError(
      `A command accepts at most ${sentMax} files.`,
      "Send their directory instead.",
    );
  // A worker would give a path that is named twice a second name.
  const distinct = new Map(paths.map((path) => [resolve(path), path]));
  const inputs = await Promise.all([...distinct.values()].map(findInput));
  if (out !== undefined) {
    await makeFolder(out);
    await access(out, constants.W_OK);
  }
  using transfer = new Transfer(cli, client);
  const sent: Sent[] = [];
  let times: readonly number[] = [];
  const onListed = (listing: Listing) => void (times = listing.times);
  const search = new WordSearch(cache ? [...varyingVariables, ...cpuVariables] : []);
  const reading = { onListed, ignoreMtimes, onRead: (bytes: Uint8Array) => search.push(bytes) };
  if (dir !== undefined) {
    const { hash, size } = await transfer.put({ path: dir }, { ...reading, ...project?.packing });
    sent.push({ file: { hash, size, encoding: "tar", name: "." }, times });
  }
  for (const { path, stats } of inputs) {
    times = [ignoreMtimes ? 0 : stats.mtimeMs];
    const { mode, ...stored } = await transfer.put({ path }, { ...reading, without: exclude });
    const executable = ((mode ?? 0) & constants.S_IXUSR) !== 0;
    const file = { ...stored, ...(executable && { executable }), ...(shared && { shared }) };
    sent.push({ file, times, mode: mode === 0o755 ? undefined : mode });
  }
  const files = [...sent.map(({ file }) => file), ...(await sendLayout(sent, transfer))];
  return { files, mentioned: search.found };
}

/** Refuses a --dir that cannot be sent as it is. */
export async function checkDir({ in: named = [], dir, exclude = [] }: DirFlags) {
  if (dir === undefined) return undefined;
  if (!(await isFolder(dir)))
    throw usageError(
      `--dir: ${dir} is not a directory.`,
      "Specify a directory, or send a file with --in.",
    );
  return checkProjectDir({ dir, exclude, named, skipFolder: holdsTokens, caller: "cli" });
}

type DirFlags = { readonly [Name in "in" | "dir" | "exclude"]?: FileFlags[Name] | undefined };

interface Sent {
  readonly file: CommandFile;
  readonly times: readonly number[];
  /** Set if `executable` alone cannot express the file's mode. */
  readonly mode?: number | undefined;
}

async function sendLayout(sent: readonly Sent[], transfer: Transfer): Promise<CommandFile[]> {
  if (sent.length < 2 && sent[0]?.mode === undefined) return [];
  const all = timeline(sent.flatMap(({ times }) => times));
  const layout = sent.map(({ mode, times }): SentFile => ({
    mode,
    ages: times.map((time) => ageOn(all, time)),
  }));
  const { hash, size } = await transfer.put(JSON.stringify(layout), { name: sentLayout.name });
  return [{ hash, size, ...sentLayout }];
}

async function findInput(path: string) {
  const stats = await stat(path).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== "ENOENT") throw error;
    throw usageError(
      `--in: there is no file or directory ${path}.`,
      "Specify a path on this machine.",
    );
  });
  return { path, stats };
}

export async function saveOutputs(
  cli: Cli,
  client: Client,
  { job, ...result }: LaidOut<StoredPayload> & { readonly job: string },
  folder: string,
): Promise<void> {
  const { checkStaleFiles } = await import("./stale-files.ts");
  const { recordOutputs } = await import("./saved-outputs.ts");
  const files = new FilesToSave(folder);
  files.addOutputs(result);
  if (files.isEmpty) {
    cli.say("Nothing was saved, because the command wrote no output files.");
    return checkStaleFiles(cli, folder, []);
  }
  using transfer = new Transfer(cli, client);
  try {
    const saved = await transfer.save(files);
    recordOutputs(folder, files.paths, cli.io.env);
    if (cli.io.stderr.isTTY) saySaved(saved, folder, cli);
    checkStaleFiles(cli, folder, files.paths);
  } catch (error) {
    const again = `skein data get ${shortId(job)}/0`;
    cli.sayNext("The command succeeded, but not all of its files were saved.", [
      "save them",
      again,
    ]);
    throw error;
  }
}
