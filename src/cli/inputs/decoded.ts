// Decodes text as editors and spreadsheets save it: UTF-8 or UTF-16, with or without a byte order mark, or
// Windows-1252. The bytes are read once, so a pipe gives the same text as a file. Each guess is told, and text
// that fits no guess is rejected, because garbled input is worse than an error.

import { isUtf8 } from "node:buffer";
import { TextDecoder } from "node:util";
import { SkeinError } from "../../protocol/errors.ts";
import { limits } from "../../protocol/limits.ts";
import { usageError } from "../text/errors.ts";

export interface TextSource {
  /** The name to use in messages. */
  readonly name: string;
  readonly bytes: AsyncIterable<Uint8Array | string>;
  /** The value of --encoding. */
  readonly encoding?: string | undefined;
  /** Tells the user what was guessed or changed. */
  readonly say: (notice: string) => void;
}

/** What ends a line. With "any", a CR alone does too. */
export type LineEnd = "\n" | "\0" | "any";

const lookedBytes = 4_096;
/** The signatures of files that people mistake for text, with what to do. */
const binaries = [
  [
    "PK\u0003\u0004",
    "a workbook or a zip archive",
    "Save the sheet as CSV, or unpack the archive.",
  ],
  ["\u00d0\u00cf\u0011", "a workbook", "Save the sheet as CSV."],
  ["\u001f\u008b", "compressed with gzip", "Decompress it on the fly: <(gzip -dc FILE)"],
] as const;

/** Yields blocks of whole lines, with their line ends. */
export async function* decoded(source: TextSource, end: LineEnd): AsyncGenerator<string> {
  const decode = utf8OrWestern(source, end);
  let isFirst = true;
  for await (const block of wholeLines(transcoded(source, end), end, source.name)) {
    yield isFirst ? decode(block).replace(/^\ufeff/, "") : decode(block);
    isFirst = false;
  }
}

export function tooLarge(what: string, hint: string): SkeinError {
  const most = `${limits.inputBytesMax / 2 ** 20} MiB`;
  return new SkeinError("too_large", `${what} is larger than ${most}, the limit for one input.`, {
    hint,
  });
}

/** Converts text of a known encoding to UTF-8, and passes other bytes on. */
async function* transcoded(source: TextSource, end: LineEnd): AsyncGenerator<Buffer> {
  const { name } = source;
  let decoder: TextDecoder | undefined;
  let isFirst = true;
  for await (const chunk of withWholeMark(source.bytes)) {
    if (isFirst) {
      checkIsText(chunk, name);
      // Short names that end with NUL look like UTF-16.
      const encoding = source.encoding ?? encodingOf(end === "\0" ? chunk.subarray(0, 0) : chunk);
      decoder = encoding === undefined ? undefined : decoderOf(encoding);
      isFirst = false;
    }
    yield decoder ? Buffer.from(decodeAs(decoder, chunk, name)) : chunk;
  }
  if (decoder) yield Buffer.from(decodeAs(decoder, undefined, name));
}

/** A pipe may deliver the bytes of a byte order mark one by one. A short line is passed on at once. */
async function* withWholeMark(chunks: TextSource["bytes"]): AsyncGenerator<Buffer> {
  let first: Buffer | undefined = Buffer.alloc(0);
  for await (const chunk of chunks) {
    const bytes: Buffer = Buffer.concat([first ?? Buffer.alloc(0), Buffer.from(chunk)]);
    first = first && bytes.length < 4 && bytes.at(-1) !== 10 ? bytes : undefined;
    if (!first) yield bytes;
  }
  if (first) yield first;
}

function checkIsText(first: Buffer, name: string): void {
  const start = first.toString("latin1", 0, 4);
  const [, kind, hint] = binaries.find(([mark]) => start.startsWith(mark)) ?? [];
  if (kind !== undefined) throw usageError(`${name} is ${kind}, not a text file.`, hint);
}

/** Detects UTF-16 by its byte order mark, or by zeros in every second byte. */
function encodingOf(first: Uint8Array): string | undefined {
  if (first[0] === 0xff && first[1] === 0xfe) return "utf-16le";
  if (first[0] === 0xfe && first[1] === 0xff) return "utf-16be";
  const looked = first.subarray(0, lookedBytes);
  const zeros = [0, 0];
  looked.forEach((byte, i) => {
    if (byte === 0) zeros[i % 2] = (zeros[i % 2] ?? 0) + 1;
  });
  const [even = 0, odd = 0] = zeros;
  if (odd > looked.length / 4 && even === 0) return "utf-16le";
  return even > looked.length / 4 && odd === 0 ? "utf-16be" : undefined;
}

/** The names that Python, R and Windows use, where the web's standard has other ones. */
const encodingNames: Readonly<Record<string, string>> = {
  "utf-8-sig": "utf-8",
  "utf-8-bom": "utf-8",
  utf16: "utf-16le",
  utf16le: "utf-16le",
  "latin-1": "latin1",
  cp932: "shift_jis",
  cp936: "gbk",
  cp949: "euc-kr",
  cp950: "big5",
};

function decoderOf(encoding: string): TextDecoder {
  try {
    return new TextDecoder(encodingNames[encoding.toLowerCase()] ?? encoding, { fatal: true });
  } catch {
    const hint = "Use a name such as utf-8, utf-16le, windows-1252 or iso-8859-2.";
    throw usageError(`--encoding: "${encoding}" is not a supported encoding.`, hint);
  }
}

const encodingHint =
  "Save it as UTF-8, or specify its encoding: --encoding windows-1252, windows-1251, shift_jis, gbk.";

function decodeAs(decoder: TextDecoder, bytes: Uint8Array | undefined, name: string): string {
  try {
    return bytes ? decoder.decode(bytes, { stream: true }) : decoder.decode();
  } catch {
    throw usageError(`${name} is not valid ${decoder.encoding.toUpperCase()} text.`, encodingHint);
  }
}

/** Only the newest chunk is searched, so a long line costs no more than many short ones. */
async function* wholeLines(
  chunks: AsyncIterable<Buffer>,
  end: LineEnd,
  name: string,
): AsyncGenerator<Buffer> {
  let pieces: Buffer[] = [];
  let size = 0;
  for await (const chunk of chunks) {
    const cut = afterLastLine(chunk, end);
    if (cut > 0) {
      yield Buffer.concat([...pieces, chunk.subarray(0, cut)]);
      [pieces, size] = [[], 0];
    }
    pieces.push(chunk.subarray(cut));
    size += chunk.length - cut;
    if (size <= limits.inputBytesMax) continue;
    const hint = "Write one input per line. Send a large file with --in or `skein data put`.";
    throw tooLarge(`A line of ${name}`, hint);
  }
  if (size > 0) yield Buffer.concat(pieces);
}

function afterLastLine(chunk: Buffer, end: LineEnd): number {
  if (end !== "any") return chunk.lastIndexOf(end) + 1;
  // A CR at the end of a chunk may be half of a CRLF.
  return Math.max(chunk.lastIndexOf("\n"), chunk.subarray(0, -1).lastIndexOf("\r")) + 1;
}

/** Decides for each line, because a file that several programs have appended to can mix both. */
function utf8OrWestern({ name, say }: TextSource, end: LineEnd): (block: Buffer) => string {
  const western = new TextDecoder("windows-1252");
  let isTold = false;
  const decodeLine = (latin1: string) => {
    const bytes = Buffer.from(latin1, "latin1");
    if (isUtf8(bytes)) return bytes.toString();
    // A guess would turn a file name into another one.
    if (end === "\0" || !isWestern(latin1)) {
      throw usageError(`${name} is not valid UTF-8 text.`, encodingHint);
    }
    // Without `stream`, some versions of Node decode this encoding as Latin-1, which lacks "€".
    const line = western.decode(bytes, { stream: true });
    if (!isTold) {
      const at = line.search(/[^\0-~]/);
      const sample = JSON.stringify(line.slice(Math.max(0, at - 15), at + 15).trim());
      const guess = `${name} has lines that are not UTF-8. They are read as Windows-1252: ${sample}.`;
      say(`${guess} If that is wrong, add --encoding.`);
      isTold = true;
    }
    return line;
  };
  return (block) =>
    isUtf8(block) ? block.toString() : block.toString("latin1").replace(/[^\r\n]+/g, decodeLine);
}

/** Cyrillic, Greek and East Asian text has long runs of high bytes. Damaged UTF-8 has its typical pairs. */
function isWestern(latin1: string): boolean {
  return !/[\u00c0-\u00ff]{4}|[\u0080-\u00ff]{6}|\u00c3[\u0080-\u00bf]|\u00e2\u0080|\0/.test(
    latin1,
  );
}
