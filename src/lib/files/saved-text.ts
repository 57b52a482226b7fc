// Decodes a text file. It is UTF-8, unless a byte order mark declares UTF-16. Nothing is guessed, because garbled text is
// worse than an error.

import { readFileSync } from "node:fs";
import { TextDecoder } from "node:util";

/** It has the fields of a `SkeinError`, which this layer may not import. */
export class BadText extends Error {
  override readonly name = "BadText";
  readonly code = "usage";
  readonly hint = "Save it as UTF-8. PowerShell's >> appends UTF-16.";

  constructor(name: string) {
    super(`${name} is not UTF-8 text, or mixes encodings.`);
  }
}

/** @throws BadText */
export function readSavedText(path: string): string {
  return decodeSaved(readFileSync(path), path);
}

/** Decodes an entire file, and drops its byte order mark. @throws BadText */
export function decodeSaved(bytes: Uint8Array, name: string): string {
  let text: string;
  try {
    text = new TextDecoder(declaredEncoding(bytes), { fatal: true }).decode(bytes);
  } catch {
    throw new BadText(name);
  }
  // ASCII in UTF-16 is valid UTF-8, with a NUL beside each character.
  if (text.includes("\0")) throw new BadText(name);
  return text;
}

/** The encoding that a byte order mark declares. */
export function declaredEncoding([a, b, c]: Uint8Array): string | undefined {
  if (a === 0xff && b === 0xfe) return "utf-16le";
  if (a === 0xfe && b === 0xff) return "utf-16be";
  return a === 0xef && b === 0xbb && c === 0xbf ? "utf-8" : undefined;
}
