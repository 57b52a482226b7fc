// Each line is one value: JSON, or the line itself as a text. Empty lines are left out.

import { SkeinError } from "../protocol/errors.ts";

export interface LineOptions {
  /** Lines are texts, not JSON. */
  readonly text?: boolean;
  /** What ends a text: a line end, or with -0 a zero byte, as `find -print0` writes it. */
  readonly end?: "\n" | "\0";
}

export async function* jsonLines(
  source: string | AsyncIterable<string>,
  name: string,
  { text = false, end = "\n" }: LineOptions = {},
): AsyncGenerator<unknown> {
  // JSON has no line end within a value. One that may be half of a pair waits for the other.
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
    // A file's name may hold anything but a zero byte.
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
      hint: "Write one JSON value a line, or add --text to take each line as a text.",
    });
  }
}

/** What is wrong, in words that name a comma too many: the parser only tells what it met behind it. */
export function jsonProblem(text: string, cause: unknown): string {
  const said = (cause instanceof Error ? cause.message : String(cause)).replaceAll(/\s+/g, " ");
  const comma = /,\s*(?:[\]}]|$)/.exec(text);
  if (!comma || !parses(text.slice(0, comma.index) + text.slice(comma.index + 1))) return said;
  const line = text.slice(0, comma.index).split("\n").length;
  const where = text.trim().includes("\n") ? ` in line ${line}` : "";
  return `there is a comma too many${where}, after ${JSON.stringify(text.slice(Math.max(0, comma.index - 20), comma.index))}`;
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
