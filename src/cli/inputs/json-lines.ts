// Reads one value per line, as JSON or plain text. Blank lines are skipped.

import { SkeinError } from "../../protocol/errors.ts";

export interface LineOptions {
  /** Read lines as plain text instead of JSON. */
  readonly text?: boolean;
  /** The item terminator: a newline, or NUL with -0. */
  readonly end?: "\n" | "\0";
}

export async function* jsonLines(
  source: string | AsyncIterable<string>,
  name: string,
  { text = false, end = "\n" }: LineOptions = {},
): AsyncGenerator<unknown> {
  // A lone CR also ends a JSON line. A CR at the end of a chunk may be half of a CRLF, so it waits.
  const parting = text || end === "\0" ? end : /\r\n|\n|\r(?!$)/;
  let rest = "";
  let number = 0;
  for await (const chunk of typeof source === "string" ? [source] : source) {
    const pieces = (rest + chunk).split(parting);
    rest = pieces.pop() ?? "";
    for (const piece of pieces) {
      number++;
      const value = valueOf(piece);
      if (value !== undefined) yield value;
    }
  }
  number++;
  const value = valueOf(rest);
  if (value !== undefined) yield value;

  function valueOf(raw: string): unknown {
    // A file name can contain anything except NUL, so nothing is trimmed.
    if (end === "\0") return raw === "" ? undefined : raw;
    const line = raw.endsWith("\r") ? raw.slice(0, -1) : raw;
    if (line.trim() === "") return undefined;
    return text ? line : parsedLine(line, `Line ${number} of ${name}`);
  }
}

function parsedLine(line: string, where: string): unknown {
  try {
    return JSON.parse(line);
  } catch (cause) {
    throw new SkeinError("bad_line", `${where}: ${jsonProblem(line, cause)}`, {
      cause,
      hint: "Write one JSON value per line, or add --text to read lines as plain text.",
    });
  }
}

/** Describes a JSON syntax error. It detects a trailing comma, where the parser blames the next token. */
export function jsonProblem(text: string, cause: unknown): string {
  const said = (cause instanceof Error ? cause.message : String(cause)).replaceAll(/\s+/g, " ");
  const comma = /,\s*(?:[\]}]|$)/.exec(text);
  if (!comma || !parses(text.slice(0, comma.index) + text.slice(comma.index + 1))) return said;
  const line = text.slice(0, comma.index).split("\n").length;
  const where = text.trim().includes("\n") ? ` in line ${line}` : "";
  return `there is a trailing comma${where}, after ${JSON.stringify(text.slice(Math.max(0, comma.index - 20), comma.index))}`;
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
