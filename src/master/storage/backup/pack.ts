// The backup file format: a sequence of files, each with its hash, followed by metadata.
//
//     magic   8 bytes "SKEINBK1"
//     file    u32 header length (big-endian), header {"name", "size"}, the bytes, their SHA-256 (32 bytes)
//     …
//     end     u32 length, {"end": …} with the backup's metadata
//     hash    32 bytes: SHA-256 of all earlier hashes and the end's header
//
// - A file without the end record is rejected, because it was truncated or never finished.
// - Unpacking succeeds only if every hash matches, and never writes outside the target folder.

import { createHash } from "node:crypto";
import { createReadStream } from "node:fs";
import { mkdir, open, rm, stat, type FileHandle } from "node:fs/promises";
import { dirname, join } from "node:path";
import { renameDurably } from "../../../lib/files/whole-file.ts";
import { SkeinError } from "../../../protocol/errors.ts";

const magic = Buffer.from("SKEINBK1");
const hashBytes = 32;
const headerBytesMax = 1024 * 1024;
const sliceBytes = 1024 * 1024;
const namePattern = /^(?:[a-z]+\/)?[A-Za-z0-9][A-Za-z0-9.-]*$/;

/** Writes `files` (name → path) and `end`. The backup gets its final name only after it is fsynced. */
export async function pack(
  to: string,
  files: ReadonlyMap<string, string>,
  end: object,
): Promise<number> {
  const temp = `${to}.unfinished`;
  const handle = await open(temp, "w", 0o600);
  try {
    const all = createHash("sha256");
    await handle.appendFile(magic);
    for (const [name, path] of files) {
      const { size } = await stat(path);
      await handle.appendFile(headerOf({ name, size }));
      const hash = createHash("sha256");
      for await (const piece of createReadStream(path, { highWaterMark: sliceBytes })) {
        hash.update(piece as Buffer); // A stream without an encoding yields buffers.
        await handle.appendFile(piece as Buffer);
      }
      const digest = hash.digest();
      all.update(digest);
      await handle.appendFile(digest);
    }
    const last = headerOf({ end });
    await handle.appendFile(Buffer.concat([last, all.update(last).digest()]));
    await handle.sync();
  } catch (error) {
    await rm(temp, { force: true });
    throw error;
  } finally {
    await handle.close();
  }
  await renameDurably(temp, to);
  return (await stat(to)).size;
}

/**
 * Verifies every hash, extracts the wanted files into a folder, and returns the metadata.
 * @throws SkeinError `data_unusable`
 */
export function unpack(
  file: string,
  folder: string,
  isWanted: (name: string) => boolean = () => true,
): Promise<unknown> {
  return readPack(file, (reader, part) =>
    isWanted(part.name) ? takeOut(reader, part, folder) : readPart(reader, part, () => {}),
  );
}

/** Checks only the magic bytes. The rest of the file may still be damaged. */
export async function isPack(file: string): Promise<boolean> {
  await using handle = await open(file, "r");
  const { buffer, bytesRead } = await handle.read(Buffer.alloc(magic.length), 0, magic.length, 0);
  return bytesRead === magic.length && buffer.equals(magic);
}

type Part = { readonly name: string; readonly size: number };
type Header = { readonly end: unknown } | Part;

async function readPack(
  file: string,
  /** Resolves with the part's hash. */
  takePart: (reader: Reader, part: Part) => Promise<Buffer>,
): Promise<unknown> {
  // Not wrapped: the system's error explains best why a file cannot be opened.
  const handle = await open(file, "r");
  try {
    const reader = new Reader(file, handle);
    if (!(await reader.take(magic.length)).equals(magic))
      throw reader.damaged("it is not a backup");
    const all = createHash("sha256");
    for (;;) {
      const { raw, header } = await reader.header();
      if ("end" in header) {
        if (
          !all
            .update(raw)
            .digest()
            .equals(await reader.take(hashBytes))
        ) {
          throw reader.damaged("its trailing hash does not match its files");
        }
        return header.end;
      }
      all.update(await takePart(reader, header));
    }
  } finally {
    await handle.close();
  }
}

async function takeOut(reader: Reader, part: Part, folder: string): Promise<Buffer> {
  checkName(reader, part);
  const path = join(folder, part.name);
  await mkdir(dirname(path), { recursive: true, mode: 0o700 });
  const out = await open(path, "w", 0o600);
  try {
    const digest = await readPart(reader, part, (piece) => out.appendFile(piece));
    await out.sync();
    return digest;
  } finally {
    await out.close();
  }
}

async function readPart(
  reader: Reader,
  part: Part,
  take: (piece: Buffer) => unknown,
): Promise<Buffer> {
  checkName(reader, part);
  const hash = createHash("sha256");
  for (let left = part.size; left > 0;) {
    const piece = await reader.take(Math.min(left, sliceBytes));
    hash.update(piece);
    await take(piece);
    left -= piece.length;
  }
  const digest = hash.digest();
  if (digest.equals(await reader.take(hashBytes))) return digest;
  throw reader.damaged(`the hash of ${part.name} does not match its contents`);
}

/** Rejects names that could escape the target folder. */
function checkName(reader: Reader, { name, size }: Part): void {
  if (namePattern.test(name) && Number.isSafeInteger(size) && size >= 0) return;
  throw reader.damaged(`it contains an unexpected file ${JSON.stringify(name).slice(0, 100)}`);
}

/** Reads from start to end, so the file may be a pipe. */
class Reader {
  readonly #file: string;
  readonly #handle: FileHandle;

  constructor(file: string, handle: FileHandle) {
    this.#file = file;
    this.#handle = handle;
  }

  async take(length: number): Promise<Buffer> {
    const bytes = Buffer.allocUnsafeSlow(length);
    for (let done = 0; done < length;) {
      const { bytesRead } = await this.#handle.read(bytes, done, length - done, null);
      if (bytesRead === 0) throw this.damaged("it is truncated");
      done += bytesRead;
    }
    return bytes;
  }

  async header(): Promise<{ raw: Buffer; header: Header }> {
    const length = await this.take(4);
    const size = length.readUInt32BE(0);
    if (size > headerBytesMax) throw this.damaged(`a header claims ${size} bytes`);
    const json = await this.take(size);
    try {
      const header = JSON.parse(json.toString()) as Header;
      return { raw: Buffer.concat([length, json]), header };
    } catch {
      throw this.damaged("a header is not readable");
    }
  }

  damaged(why: string): SkeinError {
    return new SkeinError("data_unusable", `The backup ${this.#file} cannot be used: ${why}.`, {
      hint: "Use another backup; nothing was restored.",
    });
  }
}

function headerOf(header: object): Buffer {
  const json = Buffer.from(JSON.stringify(header));
  const length = Buffer.alloc(4);
  length.writeUInt32BE(json.length, 0);
  return Buffer.concat([length, json]);
}
