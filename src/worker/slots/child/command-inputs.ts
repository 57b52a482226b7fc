// Puts stored files into a command's working folder.
//
// - The job's files (`--in`, `--dir`) are the attempt's own copies, which the command may change.
// - The input's files are read-only. Folders and large files exist once per worker, and are linked.

import { constants, lstatSync, mkdirSync } from "node:fs";
import { chmod, copyFile, link, symlink } from "node:fs/promises";
import { join } from "node:path";
import { isNoSpace } from "../../../lib/files/no-space.ts";
import { partsOf, quoted } from "../../../lib/tar/format.ts";
import { unpackFolder } from "../../../lib/tar/unpack.ts";
import { toPlain } from "../../../protocol/data/decode.ts";
import type { FileRef } from "../../../protocol/data/values.ts";
import type { CommandFile, EndReason, TaskError } from "../../../protocol/model.ts";
import { endReasons } from "../../../protocol/model.ts";
import { eachLimited } from "../shared/each-limited.ts";
import type { SlotFiles } from "./slot-files.ts";

/** Copying this much costs about as much as starting a command. Some programs, such as gzip, refuse links. */
const copyBytesMax = 16 * 1_024 * 1_024;

type Wanted = FileRef & Pick<CommandFile, "executable" | "shared">;

export type PlacedInput =
  /** `input` is plain JSON, with a path for each file. */
  | { readonly kind: "placed"; readonly input: string }
  | { readonly kind: "failed"; readonly reason: EndReason; readonly error: TaskError };

export async function placeFiles(
  files: SlotFiles,
  work: string,
  ofJob: readonly CommandFile[],
  input: string,
): Promise<PlacedInput> {
  const keyOf = ({ hash, encoding, name }: FileRef) => `${hash} ${encoding} ${name}`;
  const isWorkFolder = (file: CommandFile) => file.name === "." && file.encoding === "tar";
  const wanted = new Map<string, Wanted>();
  const want = (file: Wanted) => void (wanted.has(keyOf(file)) || wanted.set(keyOf(file), file));
  const names = new FreeNames(work);
  const paths = new Map<string, string>();
  let failed: FileRef | undefined;
  const place = async (file: Wanted, pathOf: (name: string) => string) => {
    try {
      const path = pathOf(file.name);
      paths.set(keyOf(file), await (isShared(file) ? share : copy)(files, file, path));
    } catch (error) {
      failed ??= file;
      throw error;
    }
  };
  try {
    for (const file of ofJob) if (!isWorkFolder(file)) want(file);
    toPlain(input, (file) => want({ ...file, shared: true }));
    for (const dir of ofJob.filter(isWorkFolder))
      await place({ ...dir, shared: false }, () => work);
    await eachLimited([...wanted.values()], (file) => place(file, (name) => names.take(name)));
    return { kind: "placed", input: toPlain(input, (file) => paths.get(keyOf(file))) };
  } catch (error) {
    return failure(error as NodeJS.ErrnoException, failed);
  }
}

function isShared({ shared = false, executable, encoding, size }: Wanted): boolean {
  return shared && (encoding === "tar" || (size > copyBytesMax && !executable));
}

/** Returns the path for the command. It is never a symbolic link, which `find` and `cp -r` do not follow. */
async function share(files: SlotFiles, file: Wanted, path: string): Promise<string> {
  const shared = await files.path(file);
  try {
    await link(shared, path);
    return path;
  } catch {
    // A folder cannot have a hard link, and neither can a file on a sandbox's read-only mount.
    await symlink(shared, path);
    return shared;
  }
}

async function copy(files: SlotFiles, wanted: Wanted, path: string): Promise<string> {
  const { executable, shared, ...file } = wanted;
  if (file.encoding === "tar") {
    await unpackFolder(files.read(file, 0, file.size), path);
    return path;
  }
  const stored = await files.ask({ kind: "need", file, from: 0, to: file.size });
  try {
    await copyFile(stored.path, path, constants.COPYFILE_FICLONE | constants.COPYFILE_EXCL);
  } finally {
    files.doneWith(stored.path);
  }
  await chmod(path, (executable ? 0o555 : 0o444) | (shared ? 0 : 0o200));
  return path;
}

/** Chooses paths in the working folder. The second `clip.mov` becomes `clip-2.mov`. */
class FreeNames {
  readonly #work: string;
  readonly #taken = new Set<string>();
  /** The last number tried for a path, so that thousands of equal names take linear time. */
  readonly #numbers = new Map<string, number>();

  constructor(work: string) {
    this.#work = work;
  }

  /** Creates the folders on the way. It never enters a link or a stored folder. */
  take(name: string): string {
    const parts = partsOf(name);
    const last = parts.pop() ?? "file";
    let folder = this.#work;
    for (const part of parts) {
      folder = this.#free(folder, part, true);
      mkdirSync(folder, { recursive: true });
    }
    const path = this.#free(folder, last, false);
    this.#taken.add(path);
    return path;
  }

  #free(folder: string, name: string, isOnTheWay: boolean): string {
    const key = join(folder, name, isOnTheWay ? "/" : "");
    for (let n = this.#numbers.get(key) ?? 1; ; n++) {
      const path = join(folder, n === 1 ? name : name.replace(/^.[^.]*/s, `$&-${n}`));
      const found = lstatSync(path, { throwIfNoEntry: false });
      if (this.#taken.has(path) || (found && !(isOnTheWay && found.isDirectory()))) continue;
      this.#numbers.set(key, n);
      return path;
    }
  }
}

function failure(thrown: NodeJS.ErrnoException, file: FileRef | undefined): PlacedInput {
  const failed = (reason: EndReason, why: string, more = {}): PlacedInput => {
    const what = file ? `${quoted(file.name)} cannot be put into the working folder: ` : "";
    return { kind: "failed", reason, error: { name: reason.name, message: what + why, ...more } };
  };
  if (file && isNoSpace(thrown)) {
    return failed(endReasons.noInput, "the worker's disk is full", { hash: file.hash });
  }
  if (thrown.code === "ENAMETOOLONG") {
    return failed(endReasons.badInput, "its name is too long. Use at most 255 bytes");
  }
  const isBad = !file || thrown.name === "TarError";
  const hint = "hint" in thrown ? { hint: thrown.hint } : {};
  return failed(isBad ? endReasons.badInput : endReasons.error, thrown.message, hint);
}
