// Uploads the files among a map's inputs, a few ahead of the submit, so that tasks start meanwhile.

import { accessSync, constants } from "node:fs";
import type { Client } from "../../client/index.ts";
import { checkFileName } from "../../files/file-name.ts";
import { quoted } from "../../lib/tar/format.ts";
import { sentFileKey } from "../../values/command-input.ts";
import { limits } from "../../protocol/limits.ts";
import { filesIn, InputFile, replaceFiles } from "../inputs/input-file.ts";
import type { MapInputs } from "../inputs/inputs.ts";
import { isRow, iterate } from "../inputs/placeholders.ts";
import { comesWithJob } from "../inputs/shared-files.ts";
import type { Cli } from "../invocation/cli.ts";
import { usageError } from "../text/errors.ts";
import type { FileFlags } from "./command-files.ts";
import { Transfer } from "./transfer.ts";

/** Small files fill one request while the previous one is sent. `put` sends only a few large ones at a time. */
const uploadsAhead = 2 * limits.smallPayloadsMax;

/** Checks all files at once, and uploads them only when the returned items are read. */
export function sendInputs(
  cli: Cli,
  client: Client,
  { items, size, files = [], isLive }: MapInputs,
  flags: FileFlags & { readonly input?: readonly string[] },
): MapInputs {
  for (const file of files) {
    accessSync(file.path, constants.R_OK);
    checkFileName(file.name);
    comesWithJob(file, flags);
  }
  checkNotExcluded(files, flags.exclude, flags.input);
  async function* sent() {
    using transfer = new Transfer(cli, client);
    const put = async (file: InputFile) => {
      // The job's progress display takes over the progress line once the first input is uploaded.
      const isQuiet = file !== files[0];
      const { exclude: without, ignoreMtimes } = flags;
      const options = { name: file.name, without, ignoreMtimes, isQuiet };
      const small = transfer.putSmall(file.path, file.name);
      return transfer.file(await (small ?? transfer.put({ path: file.path }, options)));
    };
    // Many inputs may name one large file, which should be read only once.
    const uploads = new Map<string, Promise<unknown>>();
    const putOnce = (file: InputFile) => {
      const key = `${file.name}\0${file.path}`;
      const upload = uploads.get(key) ?? put(file);
      uploads.set(key, upload);
      return upload;
    };
    const store = async (item: unknown) => {
      if (item instanceof InputFile) return put(item);
      // A command knows its files only by their paths, whichever way they arrive.
      const mayOmit = isRow(item) && sentFileKey in item;
      const own = filesIn(item).filter((file) => !mayOmit || !comesWithJob(file, flags));
      const stored = await Promise.all(own.map(putOnce));
      return replaceFiles(item, (file) => stored[own.indexOf(file)]);
    };
    yield* storedInOrder(items, store, isLive);
  }
  return { items: sent(), size };
}

/** A pattern may spell an excluded name on purpose, as in `--dir . --exclude data --input 'data/*'`. */
function checkNotExcluded(
  files: readonly InputFile[],
  excluded: readonly string[] = [],
  patterns: readonly string[] = [],
): void {
  const spelled = new Set(patterns.flatMap((pattern) => pattern.split(/[\\/{},]/)));
  const unwanted = new Set(excluded).difference(spelled);
  const found = files.find(({ name }) => name.split("/").some((part) => unwanted.has(part)));
  if (!found) return;
  throw usageError(
    `--input matches ${quoted(found.name)}, which --exclude says not to send.`,
    "To omit it, narrow --input. To send it, spell the excluded name in --input.",
  );
}

async function* storedInOrder(
  items: MapInputs["items"],
  store: (item: unknown) => Promise<unknown>,
  isLive = false,
): AsyncGenerator<unknown> {
  const rest = iterate(items);
  const ahead: Promise<unknown>[] = [];
  for (;;) {
    const next = rest.next();
    // An idle pipe must not delay the inputs that are ready.
    for (let [first] = ahead; isLive && first; [first] = ahead) {
      if (await Promise.race([next.then(() => true), first.then(() => false)])) break;
      yield await ahead.shift();
    }
    const { done, value } = await next;
    if (done) return yield* ahead;
    const input = store(value);
    // The error is thrown later, when this input is awaited in order.
    input.catch(() => {});
    if (ahead.push(input) === uploadsAhead) yield await ahead.shift();
  }
}
