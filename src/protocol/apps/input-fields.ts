// Finds top-level fields in the JSON of an input without parsing the rest. A stored input may be far too large to
// parse, and parsing would round long integers.

import { stringEnd } from "../../text/exact-json.ts";
import { limits } from "../limits.ts";

const [quote, backslash, comma] = [34, 92, 44];
const [openBracket, closeBracket, openBrace, closeBrace] = [91, 93, 123, 125];

/** Returns the JSON of each of these fields that the input has. */
export function fieldsIn(json: string, names: readonly string[]): ReadonlyMap<string, string> {
  const scanner = new FieldScanner(names);
  scanner.add(json);
  return scanner.found;
}

/** Takes the JSON in pieces. As in `JSON.parse`, the last of several fields with one name counts. */
export class FieldScanner {
  /** The JSON of each field. It is truncated if the field could not be part of an inline input. */
  readonly found = new Map<string, string>();
  readonly #names: readonly string[];
  #depth = 0;
  #isInString = false;
  #isEscaped = false;
  /** The start of the current top-level member, from earlier pieces. */
  #member = "";

  constructor(names: readonly string[]) {
    this.#names = names;
  }

  add(piece: string): void {
    let start = 0;
    for (let at = 0; at < piece.length; at++) {
      const char = piece.charCodeAt(at);
      if (this.#isEscaped) this.#isEscaped = false;
      else if (char === quote) this.#isInString = !this.#isInString;
      else if (this.#isInString) this.#isEscaped = char === backslash;
      else if (char === openBrace || char === openBracket) {
        if (++this.#depth === 1) [this.#member, start] = ["", at + 1];
      } else if (char === comma || char === closeBrace || char === closeBracket) {
        if (this.#depth === 1) {
          this.#endMember(this.#memberWith(piece.slice(start, at)));
          [this.#member, start] = ["", at + 1];
        }
        if (char !== comma) this.#depth--;
      }
    }
    this.#member = this.#memberWith(piece.slice(start));
  }

  #memberWith(more: string): string {
    const start = this.#member === "" ? more.trimStart() : more;
    return this.#member + start.slice(0, limits.inlineBytesMax - this.#member.length);
  }

  #endMember(member: string): void {
    const end = member.startsWith('"') ? stringEnd(member, 0) : 0;
    const name = stringOf(member.slice(0, end));
    if (name === undefined || !this.#names.includes(name)) return;
    const rest = member.slice(end).trim();
    // The items of an array have no colon.
    if (rest.startsWith(":")) this.found.set(name, rest.slice(1).trimStart());
  }
}

/** Returns undefined unless the JSON is a complete string. */
export function stringOf(json: string): string | undefined {
  if (!json.startsWith('"')) return undefined;
  try {
    return String(JSON.parse(json));
  } catch {
    // It was truncated, or the input is not valid JSON. Masters do not validate the lines of a submit.
    return undefined;
  }
}
