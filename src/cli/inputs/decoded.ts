// Decodes a stream of inputs, in the encoding of --encoding or the one that saved-text.ts detects. The bytes are read
// once, so a pipe gives the same text as a file. Each guess is reported, and text that fits no guess is rejected,
// because garbled input is worse than an error.

import { TextDecoder } from "node:util";
import { decodeLines, type OnGuess, utf16Of } from "../../lib/files/saved-text.ts";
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
  const onGuess = guessChecker(source, end);
  let isFirst = true;
  for await (const block of wholeLines(transcoded(source, end), end, source.name)) {
    const text = decodeLines(block, onGuess);
    yield isFirst ? text.replace(/^\ufeff/, "") : text;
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
      const encoding = source.encoding ?? utf16Of(end === "\0" ? chunk.subarray(0, 0) : chunk);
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

/** Reports the first line that is read as Windows-1252, and rejects any line that is unlikely to be that. */
function guessChecker({ name, say }: TextSource, end: LineEnd): OnGuess {
  let isTold = false;
  return (line, bytes) => {
    // A guess would turn a file name into another one.
    if (end === "\0" || !isWestern(bytes.toString("latin1"))) {
      throw usageError(`${name} is not valid UTF-8 text.`, encodingHint);
    }
    if (isTold) return;
    const at = line.search(/[^\0-~]/);
    const sample = JSON.stringify(line.slice(Math.max(0, at - 15), at + 15).trim());
    const guess = `${name} has lines that are not UTF-8. They are read as Windows-1252: ${sample}.`;
    say(`${guess} If that is wrong, add --encoding.`);
    isTold = true;
  };
}

/** Cyrillic, Greek and East Asian text has long runs of high bytes. Damaged UTF-8 has its typical pairs. */
function isWestern(latin1: string): boolean {
  return !/[\u00c0-\u00ff]{4}|[\u0080-\u00ff]{6}|\u00c3[\u0080-\u00bf]|\u00e2\u0080|\0/.test(
    latin1,
  );
}
