// Reads --rows: delimited text, a JSON array, or JSON lines. The format is detected from the content, because
// a .json file may hold lines and a .txt file may hold a table.

import { SkeinError } from "../../protocol/errors.ts";
import { decoded, type TextSource } from "./decoded.ts";
import { usageError } from "../text/errors.ts";
import { jsonLines, jsonProblem, parses } from "./json-lines.ts";
import { joined, tableRows, type TableOptions } from "./table-text.ts";

/** How much text is read to detect the format. */
const headChars = 64 * 1_024;
/** The signatures of .xlsx and .xls files. */
const workbooks = ["PK\u0003\u0004", "\u00d0\u00cf\u0011"];

export async function* rowsOf(
  source: TextSource,
  options: Omit<TableOptions, "name">,
): AsyncGenerator<unknown> {
  const { name } = source;
  const chunks = decoded(source);
  let head = "";
  while (head.length < headChars) {
    const { done, value } = await chunks.next();
    if (done) break;
    head += value;
  }
  if (workbooks.some((mark) => head.startsWith(mark))) {
    throw usageError(`${name} is a workbook, not a text file.`, "Save the sheet as CSV.");
  }
  const zero = head.indexOf("\0");
  if (zero >= 0) {
    const line = head.slice(0, zero).split("\n").length;
    throw usageError(`${name} is not a text file: there is a zero byte in line ${line}.`);
  }
  const first = head.trimStart()[0];
  const isJson = /\.(json|ndjson|jsonl)$/i.test(name);
  if (isJson && head !== "" && first !== "[" && first !== "{" && !parses(firstLine(head))) {
    throw usageError(
      `${name} is not valid JSON: it begins with "${firstLine(head).slice(0, 40)}".`,
    );
  }
  if (/\.(ndjson|jsonl)$/i.test(name) && parses(firstLine(head)))
    return yield* jsonLines(joined(head, chunks), name);
  if (first === "[") return yield* jsonArrays(await whole(head, chunks), name);
  if (first === "{") return yield* jsonObjects(head, chunks, name);
  yield* tableRows(head, chunks, { name, ...options });
}

/** Reads either one array of rows, or one array per line. */
function jsonArrays(text: string, name: string): Iterable<unknown> | AsyncIterable<unknown> {
  if (!parses(text) && parses(firstLine(text))) return jsonLines(text, name);
  return parsed(text, name) as unknown[];
}

async function* jsonObjects(
  head: string,
  rest: AsyncIterable<string>,
  name: string,
): AsyncGenerator<unknown> {
  if (parses(firstLine(head))) return yield* jsonLines(joined(head, rest), name);
  const value = parsed(await whole(head, rest), name) as Readonly<Record<string, unknown>>;
  const list = Object.entries(value).find(([, inner]) => Array.isArray(inner) && inner.length > 0);
  if (!list) return yield value;
  throw usageError(
    `${name} is one object, and its "${list[0]}" is a list.`,
    `Pass only the list: jq '.${list[0]}' FILE | skein map … --rows -`,
  );
}

function firstLine(text: string): string {
  return text.trimStart().split(/[\r\n]/, 1)[0] ?? "";
}

async function whole(head: string, rest: AsyncIterable<string>): Promise<string> {
  const pieces = [head];
  for await (const piece of rest) pieces.push(piece);
  return pieces.join("");
}

function parsed(text: string, name: string): unknown {
  try {
    return JSON.parse(text);
  } catch (cause) {
    throw new SkeinError("bad_line", `${name} is not valid JSON: ${jsonProblem(text, cause)}`, {
      cause,
      hint: "Correct the file.",
    });
  }
}
