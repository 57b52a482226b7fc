// Decodes a stream of inputs. It is UTF-8, unless a byte order mark or --encoding declares another encoding. Nothing is
// guessed, because garbled input is worse than an error.

import { TextDecoder } from "node:util";
import { declaredEncoding } from "../../lib/files/saved-text.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { limits } from "../../protocol/limits.ts";
import { usageError } from "../text/errors.ts";

export interface TextSource {
  /** The name to use in messages. */
  readonly name: string;
  readonly bytes: AsyncIterable<Uint8Array | string>;
  /** The value of --encoding. */
  readonly encoding?: string | undefined;
  /** Tells the user what was skipped or changed. */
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
export function decoded(source: TextSource, end: LineEnd): AsyncGenerator<string> {
  return wholeLines(textOf(source, end), end, source.name);
}

export function tooLarge(what: string, hint: string): SkeinError {
  const most = `${limits.inputBytesMax / 2 ** 20} MiB`;
  return new SkeinError("too_large", `${what} is larger than ${most}, the limit for one input.`, {
    hint,
  });
}

async function* textOf(source: TextSource, end: LineEnd): AsyncGenerator<string> {
  const { name, encoding = "utf-8" } = source;
  let decoder: TextDecoder | undefined;
  for await (const chunk of withWholeMark(source.bytes)) {
    if (!decoder) checkIsText(chunk, name);
    decoder ??= decoderOf(declaredEncoding(chunk) ?? encoding);
    const text = decodeAs(decoder, chunk, name);
    // ASCII in UTF-16 is valid UTF-8, with a NUL beside each character.
    if (end !== "\0" && text.includes("\0")) {
      const hint =
        "If it is UTF-16, add --encoding utf-16le. For the output of find -print0, add -0.";
      throw usageError(`${name} is not a text file: it has a NUL byte.`, hint);
    }
    yield text;
  }
  if (decoder) yield decodeAs(decoder, undefined, name);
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
  "Save it as UTF-8, or specify its encoding: --encoding windows-1252, windows-1251, shift_jis, gbk. If it lists files, rename those whose names are not UTF-8.";

function decodeAs(decoder: TextDecoder, bytes: Uint8Array | undefined, name: string): string {
  try {
    return bytes ? decoder.decode(bytes, { stream: true }) : decoder.decode();
  } catch {
    throw usageError(`${name} is not valid ${decoder.encoding.toUpperCase()} text.`, encodingHint);
  }
}

/** Only the newest chunk is searched, so a long line costs no more than many short ones. */
async function* wholeLines(
  chunks: AsyncIterable<string>,
  end: LineEnd,
  name: string,
): AsyncGenerator<string> {
  let pieces: string[] = [];
  let size = 0;
  for await (const chunk of chunks) {
    const cut = afterLastLine(chunk, end);
    if (cut > 0) {
      yield pieces.join("") + chunk.slice(0, cut);
      [pieces, size] = [[], 0];
    }
    pieces.push(chunk.slice(cut));
    size += chunk.length - cut;
    if (size <= limits.inputBytesMax) continue;
    const hint = "Write one input per line. Send a large file with --in or `skein data put`.";
    throw tooLarge(`A line of ${name}`, hint);
  }
  if (size > 0) yield pieces.join("");
}

function afterLastLine(chunk: string, end: LineEnd): number {
  if (end !== "any") return chunk.lastIndexOf(end) + 1;
  // A CR at the end of a chunk may be half of a CRLF.
  return Math.max(chunk.lastIndexOf("\n"), chunk.slice(0, -1).lastIndexOf("\r")) + 1;
}
