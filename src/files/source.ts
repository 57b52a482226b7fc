// Turns whatever `put` is given into a name and a stream of bytes.

import { hash as hashOf } from "node:crypto";
import type { BigIntStats } from "node:fs";
import { existsSync, readFileSync, statSync } from "node:fs";
import { open, stat } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import { readOnce } from "../lib/files/read-once.ts";
import { keptMode, quoted, TarError } from "../lib/tar/format.ts";
import { packFolder, type PackOptions } from "../lib/tar/pack.ts";
import { type FileRef, usualFileMode } from "../protocol/data/values.ts";
import { SkeinError } from "../protocol/errors.ts";
import { limits } from "../protocol/limits.ts";
import { checkFileName } from "./file-name.ts";

/** A file or directory, a string, bytes, a `Blob`, or a stream. A string is the content, never a path. */
export type PutSource =
  | { readonly path: string }
  | string
  | ArrayBuffer
  | ArrayBufferView
  | Blob
  | AsyncIterable<Uint8Array | string>;

export interface SourceOptions extends Pick<PackOptions, "onListed" | "ignoreMtimes"> {
  /** The file's name. Defaults to the last part of the path, or to "file". */
  readonly name?: string | undefined;
  /** The names of entries to exclude from a directory, at any depth. */
  readonly without?: readonly string[] | undefined;
  /** Leaves out the folders inside a folder for which it returns true. It gets absolute paths. */
  readonly skipFolder?: ((folder: string) => boolean) | undefined;
  /** Called with each chunk, every time that the source is read. It must not keep the chunk. */
  readonly onRead?: ((chunk: Uint8Array) => void) | undefined;
}

export interface Source {
  readonly name: string;
  readonly encoding: "bytes" | "tar";
  /** The expected size. It is unknown for folders and streams. */
  readonly size?: number;
  /** The absolute path, if the source is a regular file. */
  readonly file?: string;
  /** As in a `FileRef`. */
  readonly mode?: number;
  /** Whether `read` may be called more than once. */
  readonly isRepeatable: boolean;
  /** Yields the bytes. It throws a SkeinError if the source breaks off or changes. */
  read(options?: ReadOptions): AsyncGenerator<Uint8Array, void, undefined>;
}

interface ReadOptions {
  /** The reader keeps no chunk, so the next one may overwrite it. That saves garbage collections. */
  readonly mayReuse?: boolean;
}

type Chunks = AsyncIterable<unknown> | Iterable<unknown>;
type OpenedSource = Omit<Source, "read"> & { readonly read: (options?: ReadOptions) => Chunks };

const chunkBytes = 256 * 1024;

/** Holds no file open: only reading does. @throws SkeinError `invalid` */
export async function openSource(given: PutSource, options: SourceOptions = {}): Promise<Source> {
  const found = await find(given, options);
  const name = checkFileName(options.name ?? found.name);
  return { ...found, name, read: (how) => checked(() => found.read(how), name, options) };
}

/** Builds the reference to the stored file that was created from a source. */
export function refOf(
  { encoding, name, mode }: Pick<Source, "encoding" | "name" | "mode">,
  { hash, size }: Pick<FileRef, "hash" | "size">,
): FileRef {
  return { hash, size, encoding, name, ...(mode !== undefined && { mode }) };
}

/**
 * Reads a small regular file in one go, which costs a fraction of `openSource`. It returns undefined for anything else,
 * including a file that changes or cannot be read, so that `openSource` handles or explains that.
 */
export function readSmallFile(
  path: string,
  name: string,
): { readonly ref: FileRef; readonly bytes: Buffer } | undefined {
  try {
    const before = statSync(path);
    if (!before.isFile() || before.size > limits.blobBytesAbove) return undefined;
    const bytes = readFileSync(path);
    const { size, mtimeMs } = statSync(path);
    if (size !== before.size || size !== bytes.length || mtimeMs !== before.mtimeMs)
      return undefined;
    const mode = keptMode(before.mode);
    const file = {
      encoding: "bytes",
      name: checkFileName(name),
      ...(mode !== usualFileMode && { mode }),
    } as const;
    return { ref: refOf(file, { hash: hashOf("sha256", bytes), size }), bytes };
  } catch {
    return undefined;
  }
}

function find(given: unknown, options: SourceOptions): OpenedSource | Promise<OpenedSource> {
  const plain = { name: "file", encoding: "bytes", isRepeatable: true } as const;
  const bytes = bytesOf(given);
  if (bytes) return { ...plain, size: bytes.length, read: () => [bytes] };
  if (given instanceof Blob) {
    const name = "name" in given && typeof given.name === "string" ? given.name : plain.name;
    return { ...plain, name, size: given.size, read: () => given.stream() };
  }
  if (typeof given === "object" && given !== null) {
    const path = "path" in given && typeof given.path === "string" ? given.path : "";
    // A stream of node:fs has a path too, but may cover only a part of its file.
    if (isStream(given)) {
      holdErrors(given);
      return {
        ...plain,
        name: basename(path) || plain.name,
        isRepeatable: false,
        read: () => given,
      };
    }
    if (path !== "") return findAt(path, options);
  }
  const what = given instanceof Promise ? "a promise. Await it" : "this value";
  throw new SkeinError("invalid", `put cannot store ${what}.`, {
    hint: 'Pass { path: "…" }, a string, bytes, a Blob, or an async iterable of bytes.',
  });
}

function bytesOf(given: unknown): Uint8Array | undefined {
  if (typeof given === "string") return Buffer.from(given);
  if (given instanceof ArrayBuffer) return new Uint8Array(given);
  if (!ArrayBuffer.isView(given)) return undefined;
  return new Uint8Array(given.buffer, given.byteOffset, given.byteLength);
}

export function isStream(given: unknown): given is AsyncIterable<unknown> {
  return typeof given === "object" && given !== null && Symbol.asyncIterator in given;
}

/** An error of a Node stream that has no reader yet would crash the process. It is reported when the stream is read. */
function holdErrors(stream: object): void {
  if ("on" in stream && typeof stream.on === "function") stream.on("error", () => {});
}

async function findAt(given: string, options: SourceOptions): Promise<OpenedSource> {
  const { without = [], skipFolder, onListed, ignoreMtimes } = options;
  const path = resolve(given);
  const name = basename(path) || "root";
  const stats = await stat(path, { bigint: true }).catch((cause: NodeJS.ErrnoException) => {
    const why = cause.code === "ENOENT" ? "no such file or directory" : cause.message;
    throw new SkeinError("invalid", `${given} cannot be read: ${why}.`, {
      cause,
      hint: "Check the path and its permissions.",
    });
  });
  if (stats.isDirectory()) {
    const read = () =>
      packFolder(path, {
        skip: (entry) => without.includes(basename(entry)),
        skipFolder: skipFolder && ((entry) => skipFolder(join(path, entry))),
        onListed,
        ignoreMtimes,
      });
    return { name, encoding: "tar", isRepeatable: true, read };
  }
  // A pipe, as from the shell's <(…), can be read only once.
  if (!stats.isFile())
    return { name, encoding: "bytes", isRepeatable: false, read: () => readOnce(path, stats) };
  const read = (how?: ReadOptions) => readUnchanged(path, stats, given, how);
  const mode = keptMode(Number(stats.mode));
  return {
    name,
    encoding: "bytes",
    size: Number(stats.size),
    file: path,
    ...(mode !== usualFileMode && { mode }),
    isRepeatable: true,
    read,
  };
}

async function* readUnchanged(
  path: string,
  before: BigIntStats,
  shown: string,
  { mayReuse = false }: ReadOptions = {},
) {
  const handle = await open(path);
  let buffer: Buffer | undefined;
  try {
    // Files in /proc have the size 0 whatever they contain.
    for (let left = Number(before.size) || Infinity; left > 0;) {
      const length = Math.min(left, chunkBytes);
      if (!buffer || !mayReuse) buffer = Buffer.allocUnsafeSlow(length);
      const { bytesRead } = await handle.read(buffer, 0, length);
      if (bytesRead === 0) break;
      left -= bytesRead;
      yield buffer.subarray(0, bytesRead);
    }
    const after = await handle.stat({ bigint: true });
    if (after.size !== before.size || after.mtimeNs !== before.mtimeNs) throw sourceChanged(shown);
  } finally {
    await handle.close();
  }
}

export function sourceChanged(name: string): SkeinError {
  return new SkeinError("conflict", `${name} changed while it was being read.`, {
    hint: "Retry when nothing is writing to it, or store a copy.",
  });
}

/** Cuts large chunks, so that hashing one does not block the process. */
async function* checked(read: () => Chunks, name: string, { onRead }: SourceOptions) {
  let size = 0;
  try {
    for await (const chunk of read()) {
      const bytes = bytesOf(chunk);
      if (!bytes)
        throw new TypeError(`it yielded a value of type ${typeof chunk} instead of bytes`);
      size += bytes.length;
      onRead?.(bytes);
      for (let at = 0; at < bytes.length; at += chunkBytes)
        yield bytes.subarray(at, at + chunkBytes);
    }
  } catch (cause) {
    if (cause instanceof SkeinError) throw cause;
    if (cause instanceof TarError)
      throw new SkeinError("invalid", cause.message, { hint: hintFor(cause), cause });
    const why = cause instanceof Error ? cause.message : String(cause);
    throw new SkeinError("invalid", `Reading ${name} failed after ${size} bytes: ${why}`, {
      cause,
      hint: "Nothing was stored. Fix the source and retry.",
    });
  }
}

function hintFor(error: TarError): string {
  const environment = pythonEnvironmentOf(error);
  if (environment === undefined) return error.hint;
  return (
    `${quoted(environment)} is a Python virtual environment, which works only where it was created. ` +
    "Exclude it, and let the worker install the packages, as `uv run job.py` does (docs/files-and-environments.md#python)."
  );
}

/** The name of the virtual environment whose link, such as bin/python, was refused. */
export function pythonEnvironmentOf({ link }: TarError): string | undefined {
  const folder = link === undefined ? undefined : dirname(dirname(link));
  return folder && existsSync(join(folder, "pyvenv.cfg")) ? basename(folder) : undefined;
}
