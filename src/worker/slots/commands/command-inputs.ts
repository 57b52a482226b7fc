// Puts stored files into a command's working folder.
//
// - The job's files (`--in`, `--dir`) are the attempt's own copies, which the command may change.
// - The input's files are read-only. Folders and large files exist once per worker, and are mirrored (mirror-input.ts).
// - The result of a command in the input also brings its links and empty folders.
// - Every occurrence of a file gets its own name, whatever its content. Tasks often have equal results, and a command
//   that lists its folder must find them all.

import { chmodSync, constants, existsSync, lstatSync, mkdirSync, writeFileSync } from "node:fs";
import { copyFile, symlink } from "node:fs/promises";
import { basename, dirname, join, relative } from "node:path";
import { text } from "node:stream/consumers";
import { applyLayout, renamedText } from "../../../files/apply-layout.ts";
import { DownloadTimes } from "../../../files/download-times.ts";
import { numberedName } from "../../../files/file-name.ts";
import { resultNumbers } from "../../../files/result-numbers.ts";
import { isNoSpace } from "../../../lib/files/no-space.ts";
import { mapLimited } from "../../../lib/map-limited.ts";
import { isLocalName, windowsNameRule, withSlashes } from "../../../lib/platform/paths.ts";
import { ageAmong, backFromNow, type MtimeOfAge, setAges } from "../../../lib/tar/ages.ts";
import { keptMode, partsOf, quoted, TarError } from "../../../lib/tar/format.ts";
import { unpackFolder } from "../../../lib/tar/unpack.ts";
import { toPlain } from "../../../values/decode.ts";
import { withoutKept } from "../../../protocol/data/kept-files.ts";
import { isSentLayout, layoutsIn, type SentFile } from "../../../values/layout.ts";
import { type FileRef, usualFileMode } from "../../../protocol/data/values.ts";
import { limits } from "../../../protocol/limits.ts";
import type { CommandFile, EndReason, TaskError } from "../../../protocol/model.ts";
import { endReasons } from "../../../protocol/model.ts";
import { AttemptMirrors } from "./mirror-input.ts";
import type { SlotFiles } from "../child/slot-files.ts";

/** Copying this much costs about as much as starting a command. Some programs, such as gzip, refuse links. */
const copyBytesMax = 16 * 1_024 * 1_024;
/** An input can repeat a file or folder thousands of times. Beyond this total, the repeats are hard links. */
const repeatBytesMax = 64 * 1_024 * 1_024;

interface RequestedFile extends FileRef, Pick<CommandFile, "shared"> {
  /** Shares its disk space with the other repeats of the file. */
  readonly isLinked?: boolean;
  /** Sets the file's mtime, so that it keeps its order relative to the job's other files. */
  readonly dating?: MtimeOfAge;
}

export type PlacedInput =
  /** `input` is plain JSON, with a path for each file. */
  | {
      readonly kind: "placed";
      readonly input: string;
      readonly notes: readonly string[];
      readonly mirrors: AttemptMirrors;
    }
  | { readonly kind: "failed"; readonly reason: EndReason; readonly error: TaskError };

export async function placeFiles(
  files: SlotFiles,
  work: string,
  ofJob: readonly CommandFile[],
  given: string,
): Promise<PlacedInput> {
  const input = withoutKept(given);
  const isWorkFolder = (file: FileRef) => file.name === "." && file.encoding === "tar";
  const names = new FreeNames(work);
  const paths = new Map<FileRef, { readonly name: string; readonly forCommand: string }>();
  const mirrors = new AttemptMirrors();
  let failed: FileRef | undefined;
  const place = async (file: RequestedFile, nameOf: (wanted: string) => string) => {
    try {
      const name = nameOf(file.name);
      const path = join(work, name);
      const placing = isShared(file) ? share(files, file, path, mirrors) : copy(files, file, path);
      const forCommand = await placing;
      paths.set(file, { name, forCommand });
      if (forCommand !== path) names.notes.push(linkedText(name));
    } catch (error) {
      failed ??= file;
      throw error;
    }
  };
  try {
    const sent = await withLayout(files, ofJob);
    const own = sent.filter((file) => !isWorkFolder(file));
    const ofInput = filesOfInput(input);
    for (const dir of sent.filter(isWorkFolder)) await place({ ...dir, shared: false }, () => ".");
    await mapLimited(own, (file) => place(file, (name) => names.take(name)));
    const numberOf = resultNumbers(input, (name, n) => names.isFree(name, n));
    await mapLimited(ofInput, (file, i) =>
      place(file, (name) => names.take(name, numberOf(i, name))),
    );
    const placed = ofInput.flatMap((file) => paths.get(file) ?? []);
    const taken = new Map(placed.map(({ name }, i) => [name, i]));
    const times = new DownloadTimes();
    for (const file of ofInput) {
      const copied = !isShared(file) && paths.get(file);
      if (copied) times.add(copied.forCommand);
    }
    for (const result of layoutsIn(input, [...taken.keys()])) {
      const sibling = taken.get(Object.values(result.outputs)[0]?.name ?? "") ?? -1;
      await applyLayout(result, {
        root: work,
        times,
        nameOfFile: ({ name }) => (taken.has(name) ? name : undefined),
        nameForLink: (name) => names.take(name, numberOf(sibling, name)),
        note: (note) => void names.notes.push(note),
      });
    }
    // Most tasks have at most one file, and should not wait for the clock.
    if (ofInput.length > 1) await times.apply();
    let next = 0;
    const plain = toPlain(input, () => placed[next++]?.forCommand);
    return { kind: "placed", input: plain, notes: names.notes, mirrors };
  } catch (error) {
    return failure(error as NodeJS.ErrnoException, failed);
  }
}

async function withLayout(
  files: SlotFiles,
  ofJob: readonly CommandFile[],
): Promise<RequestedFile[]> {
  const layout = ofJob.find(isSentLayout);
  // A layout that is broken fails the attempts of its own job.
  const described: SentFile[] = layout
    ? JSON.parse(await text(files.read(layout, 0, layout.size)))
    : [];
  const dating = backFromNow();
  return ofJob
    .filter((file) => file !== layout)
    .map(({ executable, ...file }, i) => {
      const { mode = executable ? 0o755 : undefined, ages } = described[i] ?? {};
      return { ...file, mode, ...(ages && { dating: (age) => dating(ageAmong(ages, age)) }) };
    });
}

/** Lists every occurrence, in the order in which `toPlain` visits them. */
function filesOfInput(input: string): RequestedFile[] {
  const found: RequestedFile[] = [];
  const hashes = new Set<string>();
  let repeatBytes = 0;
  toPlain(input, (file) => {
    const isRepeat = hashes.has(file.hash);
    hashes.add(file.hash);
    if (isRepeat) repeatBytes += file.size;
    const isLinked = isRepeat && repeatBytes > repeatBytesMax;
    found.push({ ...file, shared: true, ...(isLinked && { isLinked }) });
  });
  return found;
}

function isShared({ shared = false, isLinked = false, encoding, size }: RequestedFile): boolean {
  return shared && (isLinked || encoding === "tar" || size > copyBytesMax);
}

/** Returns the path for the command. It is never a symbolic link, which `find` and `cp -r` do not follow. */
async function share(
  files: SlotFiles,
  file: RequestedFile,
  path: string,
  mirrors: AttemptMirrors,
): Promise<string> {
  const shared = await files.path(file);
  const mirroring = file.isLinked
    ? mirrors.repeat(shared, path, file)
    : mirrors.place(shared, path, file);
  if (await mirroring) return path;
  // Unlike a symbolic link, a junction needs no privilege on Windows. Other systems ignore the type.
  await symlink(shared, path, file.encoding === "tar" ? "junction" : "file");
  return shared;
}

function linkedText(name: string): string {
  return `${quoted(name)} is a symbolic link, because it is too large to recreate for each task. Use find -L, tar -h or cp -L to follow it.`;
}

async function copy(files: SlotFiles, wanted: RequestedFile, path: string): Promise<string> {
  const { mode = usualFileMode, dating, shared, ...file } = wanted;
  if (file.encoding === "tar") {
    await unpackFolder(files.read(file, 0, file.size), path, { dating });
    return path;
  }
  await writeCopy(files, file, path);
  chmodSync(path, keptMode(mode) & (shared ? 0o555 : 0o777));
  if (dating) await setAges([[path, 1]], dating);
  return path;
}

async function writeCopy(files: SlotFiles, file: FileRef, path: string): Promise<void> {
  const whole = { file, from: 0, to: file.size };
  if (file.size <= limits.blobBytesAbove) {
    // If this request is refused, the request below fails in the same way and reports the error.
    const bytes = await files.ask({ kind: "bytes", ...whole }).catch(() => undefined);
    if (bytes) return writeFileSync(path, bytes, { flag: "wx", mode: 0o600 });
  }
  const stored = await files.ask({ kind: "need", ...whole });
  try {
    await copyFile(stored.path, path, constants.COPYFILE_FICLONE | constants.COPYFILE_EXCL);
  } finally {
    files.doneWith(stored.path);
  }
}

/** Chooses names in the working folder. The second `clip.mov` becomes `clip-2.mov`. */
class FreeNames {
  /** Sentences about what was renamed or left out. */
  readonly notes: string[] = [];
  readonly #work: string;
  readonly #taken = new Set<string>();
  /** The last number tried for a path, so that thousands of equal names take linear time. */
  readonly #numbers = new Map<string, number>();

  constructor(work: string) {
    this.#work = work;
  }

  isFree(name: string, number: number): boolean {
    const path = join(this.#work, dirname(name), numbered(basename(name), number));
    return path === this.#work || !(this.#taken.has(path) || existsSync(path));
  }

  /** Creates the folders on the way. It never enters a link or a stored folder. */
  take(name: string, firstNumber = 1): string {
    if (!isLocalName(name)) throw new TarError(windowsNameRule, "Rename the file.");
    const parts = partsOf(name);
    const last = parts.pop() ?? "file";
    let folder = this.#work;
    for (const part of parts) {
      folder = this.#free(folder, part, true);
      mkdirSync(folder, { recursive: true });
    }
    const path = this.#free(folder, last, false, firstNumber);
    this.#taken.add(path);
    const taken = withSlashes(relative(this.#work, path));
    if (taken !== [...parts, last].join("/")) this.notes.push(renamedText(name, taken));
    return taken;
  }

  #free(folder: string, name: string, isOnTheWay: boolean, firstNumber = 1): string {
    const key = join(folder, name, isOnTheWay ? "/" : "");
    for (let n = Math.max(firstNumber, this.#numbers.get(key) ?? 1); ; n++) {
      const path = join(folder, numbered(name, n));
      const found = lstatSync(path, { throwIfNoEntry: false });
      if (this.#taken.has(path) || (found && !(isOnTheWay && found.isDirectory()))) continue;
      this.#numbers.set(key, n);
      return path;
    }
  }
}

function numbered(name: string, number: number): string {
  const [, stem = name, extension = ""] = /^(.[^.]*)(.*)/s.exec(name) ?? [];
  return number === 1 ? name : numberedName(stem, number, extension);
}

function failure(thrown: NodeJS.ErrnoException, file: FileRef | undefined): PlacedInput {
  const failed = (reason: EndReason, why: string, more = {}): PlacedInput => {
    const what = file ? `${quoted(file.name)} cannot be placed in the working directory: ` : "";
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
