// Reads JSON inputs: one value per line, or values of several lines each, as jq prints them. A command gets
// each number as it is written. A function gets a number, or a bigint for an integer beyond 2^53.

import { eachToken, isRounded, isWhole, JsonNumber } from "../../text/exact-json.ts";
import { mayRound, parseWith } from "../../text/exact-json.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { limits } from "../../protocol/limits.ts";
import { tooLarge } from "./decoded.ts";

export interface JsonOptions {
  /** The name to use in messages. */
  readonly name: string;
  /** Whether the values are for a command, and not for a function. */
  readonly isCommand: boolean;
  readonly say: (notice: string) => void;
}

/** Yields the values in blocks of whole lines. `hint` says what to do about text that is not JSON. */
export async function* jsonValues(
  blocks: AsyncIterable<string>,
  options: JsonOptions,
  hint: string,
): AsyncGenerator<unknown> {
  const reading = { ...options, say: onlyOnce(options.say) };
  let open: string[] = [];
  let [number, first, depth, size] = [0, 0, 0, 0];
  const where = () => `Line ${first} of ${options.name}`;
  const notJson = (text: string, cause: Error) => {
    const what = open.length > 1 ? `${options.name} is not valid JSON` : where();
    return new SkeinError("bad_line", `${what}: ${jsonProblem(text, first, cause)}`, {
      cause,
      hint,
    });
  };
  for await (const block of blocks) {
    for (const raw of block.replace(/(?:\r\n|\n|\r)$/, "").split(/\r\n|\n|\r/)) {
      // Files that were joined with cat keep their byte order marks.
      const line = raw.startsWith("\ufeff") ? raw.slice(1) : raw;
      number++;
      if (open.length === 0 && line.trim() === "") continue;
      if (open.length === 0) [first, depth, size] = [number, 0, 0];
      open.push(line);
      size += line.length + 1;
      if (size > limits.inputBytesMax + 1) {
        const advice = "Write one input per line, as jq -c '.[]' does.";
        throw tooLarge(`The value that begins on line ${first} of ${options.name}`, advice);
      }
      // Most values have one line, and need no search for their end.
      if (open.length > 1 && (depth += depthOf(line)) > 0) continue;
      const text = open.join("\n");
      let value: unknown;
      try {
        value = readJson(text, where, reading);
      } catch (cause) {
        if (!(cause instanceof SyntaxError)) throw cause;
        if (open.length === 1 && /^\s*[[{]/.test(line) && (depth = depthOf(line)) > 0) continue;
        throw notJson(text, cause);
      }
      open = [];
      yield value;
    }
  }
  if (open.length === 0) return;
  const message = `${where()}: the JSON that begins there is never closed.`;
  throw new SkeinError("bad_line", message, { hint });
}

function onlyOnce(say: JsonOptions["say"]): JsonOptions["say"] {
  let isSaid = false;
  return (notice) => {
    if (!isSaid) say(notice);
    isSaid = true;
  };
}

/** The brackets that a line opens, less those that it closes. */
function depthOf(line: string): number {
  let depth = 0;
  eachToken(line, (token) => {
    if (token === "[" || token === "{") depth++;
    if (token === "]" || token === "}") depth--;
  });
  return depth;
}

/** Matches numbers that JavaScript would format differently, and integer keys, which it would reorder. */
const mayChange = /\d[.eE]|\d{16}|-0|"\d+"\s*:/;

/** @throws SyntaxError, or SkeinError `bad_line` for a number that a function cannot get */
export function readJson(
  text: string,
  where: () => string,
  { isCommand, say }: Omit<JsonOptions, "name">,
): unknown {
  if (!(isCommand ? mayChange.test(text) : mayRound(text))) return JSON.parse(text);
  return parseWith(text, (digits) => {
    const value = Number(digits);
    if (isCommand) return String(value) === digits ? value : new JsonNumber(digits);
    if (isWhole(digits)) return Number.isSafeInteger(value) ? value : BigInt(digits);
    if (!isRounded(digits)) return value;
    const shown = digits.length > 40 ? `${digits.slice(0, 40)}…` : digits;
    const hint = "To preserve its precision, put it in quotes.";
    if (value === 0 || Math.abs(value) >= 1e15) {
      const message = `${where()}: a JavaScript number cannot represent ${shown}.`;
      throw new SkeinError("bad_line", message, { hint });
    }
    say(`${where()}: the number ${shown} is rounded to ${value}, and others may be too. ${hint}`);
    return value;
  });
}

/** Describes a JSON syntax error. It detects a trailing comma, where the parser blames the next token. */
export function jsonProblem(text: string, firstLine: number, cause: Error): string {
  const lineAt = (at: number) =>
    text.includes("\n") ? ` on line ${firstLine + text.slice(0, at).split("\n").length - 1}` : "";
  const comma = /,\s*(?:[\]}]|$)/.exec(text);
  if (comma && parses(text.slice(0, comma.index) + text.slice(comma.index + 1))) {
    const before = text.slice(Math.max(0, comma.index - 20), comma.index);
    return `there is a trailing comma${lineAt(comma.index)}, after ${JSON.stringify(before)}`;
  }
  return cause.message
    .replaceAll(/\s+/g, " ")
    .replace(/ at position (\d+).*/, (said, at: string) => lineAt(Number(at)) || said);
}

/** Whether the text is JSON. */
export function parses(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}
