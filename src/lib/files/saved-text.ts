// Decodes text as editors, shells and spreadsheets save it: UTF-8 or UTF-16, with or without a byte order mark, or
// Windows-1252.

import { isUtf8 } from "node:buffer";
import { readFileSync } from "node:fs";
import { TextDecoder } from "node:util";

/** Called for each line that is not UTF-8, with its Windows-1252 reading and its bytes. It may throw to reject it. */
export type OnGuess = (line: string, bytes: Buffer) => void;

const lookedBytes = 4_096;

export function readSavedText(path: string, onGuess?: OnGuess): string {
  return decodeSaved(readFileSync(path), onGuess);
}

/** Decodes an entire file, and drops its byte order mark. */
export function decodeSaved(bytes: Buffer, onGuess?: OnGuess): string {
  // Such files begin with ASCII. Zeros further on only show that UTF-16 was appended to another encoding.
  const utf16 = utf16Of(bytes.subarray(0, 2));
  if (utf16) return new TextDecoder(utf16).decode(bytes);
  return decodeLines(bytes, onGuess).replace(/^\ufeff/, "");
}

/** Detects UTF-16 by its byte order mark, or by zeros in every second byte. */
export function utf16Of(first: Uint8Array): "utf-16le" | "utf-16be" | undefined {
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

/** Decides for each line, because a file that several programs have appended to can mix both encodings. */
export function decodeLines(block: Buffer, onGuess?: OnGuess): string {
  if (isUtf8(block)) return block.toString();
  const western = new TextDecoder("windows-1252");
  return block.toString("latin1").replace(/[^\r\n]+/g, (latin1) => {
    const bytes = Buffer.from(latin1, "latin1");
    if (isUtf8(bytes)) return bytes.toString();
    const line = western.decode(bytes);
    onGuess?.(line, bytes);
    return line;
  });
}
