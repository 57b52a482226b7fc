// Decodes text as editors and spreadsheets save it: UTF-8 or UTF-16, with or without a byte order mark, or
// Windows-1252. Invalid text is rejected, because garbled input is worse than an error.

import { createReadStream } from "node:fs";
import { TextDecoder } from "node:util";
import { usageError } from "../text/errors.ts";

export interface TextSource {
  /** The name to use in messages. */
  readonly name: string;
  /** Undefined if the text comes from `stream`, which can be read only once. */
  readonly file?: string | undefined;
  readonly stream?: AsyncIterable<Uint8Array | string> | undefined;
  /** The value of --encoding. */
  readonly encoding?: string | undefined;
}

const lookedBytes = 4_096;

export async function* decoded(source: TextSource): AsyncGenerator<string> {
  const { name, file, stream = [] } = source;
  let decoder: TextDecoder | undefined;
  for await (const chunk of file === undefined ? stream : createReadStream(file)) {
    const bytes = typeof chunk === "string" ? Buffer.from(chunk) : (chunk as Uint8Array);
    decoder ??= decoderOf((await encodingOf(source, bytes)) ?? "utf-8");
    yield decode(decoder, bytes, name);
  }
  if (decoder) yield decode(decoder, undefined, name);
}

async function encodingOf(source: TextSource, first: Uint8Array): Promise<string | undefined> {
  const found = source.encoding ?? wideEncoding(first);
  if (found !== undefined || source.file === undefined) return found;
  return (await isUtf8(source.file)) ? "utf-8" : "windows-1252";
}

/** Detects UTF-16 by its byte order mark, or by zeros in every second byte. */
function wideEncoding(first: Uint8Array): string | undefined {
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

/** Reads the whole file, because an invalid byte can be anywhere. */
async function isUtf8(file: string): Promise<boolean> {
  const decoder = new TextDecoder("utf-8", { fatal: true });
  try {
    for await (const chunk of createReadStream(file)) {
      decoder.decode(chunk as Uint8Array, { stream: true });
    }
    decoder.decode();
    return true;
  } catch (error) {
    if (error instanceof TypeError) return false;
    throw error;
  }
}

function decoderOf(encoding: string): TextDecoder {
  try {
    return new TextDecoder(encoding, { fatal: true });
  } catch {
    const hint = "Use a name such as utf-8, utf-16le, windows-1252 or iso-8859-2.";
    throw usageError(`--encoding: "${encoding}" is not a supported encoding.`, hint);
  }
}

function decode(decoder: TextDecoder, bytes: Uint8Array | undefined, name: string): string {
  try {
    return bytes ? decoder.decode(bytes, { stream: true }) : decoder.decode();
  } catch {
    const hint = "Specify its encoding, for example --encoding windows-1252, or save it as UTF-8.";
    throw usageError(`${name} is not valid ${decoder.encoding.toUpperCase()} text.`, hint);
  }
}
