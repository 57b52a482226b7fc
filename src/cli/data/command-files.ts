// Sends the files of --in and --dir, and saves those of --out.

import { access, constants, stat } from "node:fs/promises";
import type { Client } from "../../client/index.ts";
import { limits } from "../../protocol/limits.ts";
import type { CommandFile, CommandResult } from "../../protocol/model.ts";
import type { Cli } from "../invocation/cli.ts";
import { usageError } from "../text/errors.ts";
import { shortId } from "../text/format.ts";
import { FilesToSave, isFolder, makeFolder, saySaved } from "./save-files.ts";
import { Transfer } from "./transfer.ts";

export interface FileFlags {
  readonly in?: readonly string[];
  readonly dir?: string;
  readonly exclude?: readonly string[];
  readonly out?: string;
}

/** With `shared`, the tasks on a worker read one copy of each --in. */
export async function sendFiles(
  cli: Cli,
  client: Client,
  { in: paths = [], dir, exclude = [], out }: FileFlags,
  shared: boolean,
): Promise<CommandFile[]> {
  // A mistyped path should be noticed before a long upload or a long run.
  if (dir !== undefined && !(await isFolder(dir)))
    throw usageError(`--dir: ${dir} is not a folder.`, "Name a folder, or send a file with --in.");
  if (paths.length + (dir === undefined ? 0 : 1) > limits.commandFilesMax)
    throw usageError(
      `A command takes at most ${limits.commandFilesMax} files.`,
      "Send their folder instead.",
    );
  const inputs = await Promise.all(paths.map(findInput));
  if (out !== undefined) {
    await makeFolder(out);
    await access(out, constants.W_OK);
  }
  using transfer = new Transfer(cli, client);
  const files: CommandFile[] = [];
  if (dir !== undefined) {
    const { hash, size } = await transfer.put({ path: dir }, { without: [".git", ...exclude] });
    files.push({ hash, size, encoding: "tar", name: "." });
  }
  for (const { path, stats } of inputs) {
    const file = await transfer.put({ path }, { without: exclude });
    const executable = stats.isFile() && (stats.mode & constants.S_IXUSR) !== 0;
    const encoding = file.encoding === "tar" ? "tar" : "bytes";
    files.push({ ...file, encoding, ...(executable && { executable }), ...(shared && { shared }) });
  }
  return files;
}

async function findInput(path: string) {
  const stats = await stat(path).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== "ENOENT") throw error;
    throw usageError(`--in: there is no file or folder ${path}.`, "Give a path on this machine.");
  });
  return { path, stats };
}

export async function saveOutputs(
  cli: Cli,
  client: Client,
  { job, outputs }: Pick<CommandResult, "outputs"> & { readonly job: string },
  folder: string,
): Promise<void> {
  const files = new FilesToSave(folder);
  for (const [name, { hash, size, encoding }] of Object.entries(outputs))
    files.add({ hash, size, encoding, name });
  if (files.isEmpty)
    return cli.say("Nothing was saved, because the command left no files in $SKEIN_OUT.");
  using transfer = new Transfer(cli, client);
  try {
    const saved = await files.save(transfer);
    if (cli.io.stderr.isTTY) saySaved(saved, folder, cli);
  } catch (error) {
    const again = `skein data get ${shortId(job)}/0`;
    cli.sayNext("The command succeeded, but not all of its files were saved.", [
      "save them",
      again,
    ]);
    throw error;
  }
}
