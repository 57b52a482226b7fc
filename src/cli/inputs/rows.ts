// Reads --rows: delimited text, a JSON array, or several JSON values. The format is detected from the content,
// because a .json file may hold lines and a .txt file may hold a table.

import { usageError } from "../text/errors.ts";
import { decoded, type TextSource } from "./decoded.ts";
import { jsonValues, parses, type JsonOptions } from "./json-values.ts";
import { isRow } from "./placeholders.ts";
import type { LayoutOptions } from "./table-layout.ts";

/** How much text is read to detect the format. */
const headChars = 64 * 1_024;

export async function* rowsOf(
  source: TextSource,
  options: Omit<LayoutOptions, "name"> & Pick<JsonOptions, "isCommand">,
): AsyncGenerator<unknown> {
  const { name, say } = source;
  const blocks = decoded(source, "any");
  let head = "";
  while (head.length < headChars) {
    const { done, value } = await blocks.next();
    if (done) break;
    head += value;
  }
  const reading = { name, say, ...options };
  const firstLine = head.trimStart().split(/[\r\n]/, 1)[0] ?? "";
  const isNamedJson = /\.(json|ndjson|jsonl)$/i.test(name);
  // The header of a table may begin with a bracket too: "[id],[name]".
  const isJson = isNamedJson || (options.separator === undefined && beginsLikeJson(firstLine));
  // Most maps have no table, and do not load csv-parse.
  if (!isJson) return yield* (await import("./table-text.ts")).tableRows(head, blocks, reading);
  if (!/^[[{]|^$/.test(firstLine) && !parses(firstLine)) {
    throw usageError(`${name} is not valid JSON: it begins with "${firstLine.slice(0, 40)}".`);
  }
  const values = jsonValues(joined(head, blocks), reading, "Correct the file.");
  const first = await values.next();
  if (first.done) return;
  const isOneLine = () => parses(firstLine);
  const second = /\.(ndjson|jsonl)$/i.test(name) && isOneLine() ? undefined : await values.next();
  if (second?.done) return yield* rowsOfOneValue(first.value, isOneLine, reading);
  yield first.value;
  if (second) yield second.value;
  yield* values;
}

function beginsLikeJson(line: string): boolean {
  return /^[[{]/.test(line) && (!/^\[[\p{L} _]+\]/u.test(line) || parses(line));
}

async function* joined(head: string, rest: AsyncIterable<string>): AsyncGenerator<string> {
  yield head;
  yield* rest;
}

function rowsOfOneValue(
  value: unknown,
  isOneLine: () => boolean,
  { name, say }: JsonOptions,
): readonly unknown[] {
  if (Array.isArray(value)) return value;
  if (!isRow(value)) return [value];
  const fields = Object.entries(value);
  const [list] = fields.find(([, inner]) => Array.isArray(inner) && inner.length > 0) ?? [];
  if (list !== undefined && !isOneLine()) {
    throw usageError(
      `${name} is a single object whose "${list}" field is a list.`,
      `Pass only the list: jq '.${list}' FILE | skein map … --rows -`,
    );
  }
  if (fields.length > 0 && fields.every(([, inner]) => isRow(inner) && "0" in inner)) {
    const hint =
      'If pandas wrote it, use to_json(orient="records"). For one row, put it in a list.';
    throw usageError(`${name} is a single object that seems to hold columns.`, hint);
  }
  if (list !== undefined) {
    say(`${name} is read as one row. For the rows in its list: jq '.${list}' FILE | skein map …`);
  }
  return [value];
}
