// Uploads the files among a map's inputs, a few ahead of the submit, so that tasks start meanwhile.

import { accessSync, constants, existsSync } from "node:fs";
import { basename, dirname, resolve } from "node:path";
import type { Client } from "../../client/index.ts";
import { checkFileName } from "../../files/file-name.ts";
import { quoted } from "../../lib/tar/format.ts";
import { sentFileKey } from "../../protocol/data/command-input.ts";
import { InputFile } from "../inputs/input-file.ts";
import type { MapInputs } from "../inputs/inputs.ts";
import { isRow } from "../inputs/placeholders.ts";
import type { Cli } from "../invocation/cli.ts";
import { usageError } from "../text/errors.ts";
import type { FileFlags } from "./command-files.ts";
import { Transfer } from "./transfer.ts";

const uploadsAhead = 8;

/** Checks all files at once, and uploads them only when the returned items are read. */
export function sendInputs(
  cli: Cli,
  client: Client,
  { items, size, files = [] }: MapInputs,
  flags: FileFlags,
): MapInputs {
  for (const { path, name } of files) {
    accessSync(path, constants.R_OK);
    checkFileName(name);
  }
  const along = new Set(files.filter((file) => comesWithJob(file, flags)));
  const kept = files.find(({ name }) =>
    name.split("/").some((part) => flags.exclude?.includes(part)),
  );
  if (kept) {
    cli.say(
      `--exclude does not remove inputs, so ${quoted(kept.name)} is sent. To omit such inputs, narrow --input.`,
    );
  }
  async function* sent() {
    using transfer = new Transfer(cli, client);
    const put = async (file: InputFile) => {
      // The job's own progress takes the line once its first input is there.
      const isQuiet = file !== files[0];
      const { exclude: without, ignoreMtimes } = flags;
      const options = { name: file.name, without, ignoreMtimes, isQuiet };
      return transfer.file(await transfer.put({ path: file.path }, options));
    };
    const ahead: Promise<unknown>[] = [];
    for await (const item of items) {
      const file = isRow(item) ? item[sentFileKey] : item;
      if (!(file instanceof InputFile)) {
        yield* [...ahead.splice(0), item];
        continue;
      }
      const stored = isRow(item) && along.has(file) ? Promise.resolve(undefined) : put(file);
      const input = stored.then((one) => (isRow(item) ? { ...item, [sentFileKey]: one } : one));
      // A failure is thrown when its input has its turn.
      input.catch(() => {});
      if (ahead.push(input) === uploadsAhead) yield await ahead.shift();
    }
    yield* ahead;
  }
  return { items: sent(), size };
}

/** Whether --in or --dir brings this very file. Another one in its place is refused, because {} would name that. */
function comesWithJob({ path, name }: InputFile, flags: FileFlags): boolean {
  const { in: sent = [], dir, exclude = [] } = flags;
  const parts = name.split("/");
  const isExcluded = parts.some((part) => exclude.includes(part));
  const top = sent.map((one) => resolve(one)).find((one) => basename(one) === parts[0]);
  const base = top === undefined ? dir : dirname(top);
  if (base === undefined) return false;
  const other = resolve(base, name);
  if (!top && (isExcluded || parts.includes(".git") || !existsSync(other))) return false;
  if (other === path && !isExcluded) return true;
  throw usageError(
    `The input ${quoted(name)} and ${top ? "--in" : "--dir"} have the same path in the task's directory.`,
    "Rename or omit one of them.",
  );
}
