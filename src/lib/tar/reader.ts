// Reads the entries of a tar archive from a stream, with little memory.
//
// `modern-tar` decodes the format. `tar` refuses names that a stored folder may contain, such as "...", and
// `tar-stream` accepts an archive that is truncated between two entries.

import { ReadableStream as NodeStream } from "node:stream/web";
import { createTarDecoder, type TarHeader } from "modern-tar";
import { ageOfDate, entryType, quoted, type TarEntry, TarError } from "./format.ts";
import { TypeFlags } from "./type-flags.ts";

export const repackHint = "Store the directory again, with put({ path }) or skein data put.";

export interface ReadEntry extends TarEntry {
  /** Unless it is empty, the caller must read it to its end before it asks for the next entry. */
  readonly body: AsyncIterable<Uint8Array>;
}

/**
 * Reads `chunks` to their end, where the source may check a hash. The source must not reuse its chunks, and its
 * errors pass unchanged.
 * @throws TarError if the archive is corrupt.
 */
export async function* readEntries(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<ReadEntry> {
  let sourceError: unknown;
  let lastPath: string | undefined;
  const flags = new TypeFlags();
  async function* watched() {
    try {
      for await (const chunk of chunks) {
        flags.add(chunk);
        yield chunk;
      }
    } catch (error) {
      throw (sourceError = error);
    }
  }
  async function* explained<T>(decoded: AsyncIterable<T>) {
    try {
      yield* decoded;
    } catch (error) {
      throw sourceError ?? corrupt(error, lastPath);
    }
  }
  // The decoder does not close its source when the caller stops early.
  await using source = watched();
  // The tests are checked with the DOM's declaration of this class, which lacks `from`.
  const bytes = NodeStream.from(source) as unknown as ReadableStream<Uint8Array>;
  const entries = bytes.pipeThrough(createTarDecoder({ strict: true }));
  for await (const { header, body } of explained(entries)) {
    lastPath = header.name;
    yield { ...entryOf(header, flags.next(header.size)), body: explained(body) };
  }
}

function entryOf(header: TarHeader, flag: string): TarEntry {
  const { name, size, mode = 0, mtime, linkname } = header;
  return {
    type: typeOf(header, flag),
    path: name,
    size,
    mode: mode & 0o777,
    age: ageOfDate(mtime),
    target: linkname ?? "",
  };
}

function typeOf({ type, pax = {} }: TarHeader, flag: string): string {
  // The body of a sparse file is not its content.
  if (Object.keys(pax).some((key) => key.startsWith("GNU.sparse."))) return "sparse";
  if (flag !== entryType.file && flag !== "\0") return flag;
  // The oldest format marks a directory only by the slash at the end of its name.
  return type === "directory" ? entryType.folder : entryType.file;
}

function corrupt(error: unknown, lastPath: string | undefined): TarError {
  // The decoder throws only errors, and their messages are sentences.
  const { message } = error as Error;
  const last = lastPath === undefined ? "" : ` Its last entry is ${quoted(lastPath)}.`;
  return new TarError(`The archive is corrupt. ${message}${last}`, repackHint);
}
