// Checks the JSON that a person has typed or pasted. The errors of JSON.parse differ between browsers, and many
// name no position. It would also round numbers and drop repeated keys in silence.

import { isRounded, isWhole } from "../../../../src/text/exact-json.ts";
import { stringifyExact } from "../../../../src/text/exact-json.ts";
import { parseSpelled } from "../../../../src/protocol/data/spellings.ts";
import { clientLimits } from "../../../../src/protocol/limits/clients.ts";
import { count, sizeText } from "../../../../src/text/format.ts";

export type CheckedJson =
  /** `json` is compact, and has all digits of its numbers. It is undefined for an empty field. */
  | { readonly kind: "valid"; readonly json: string | undefined; readonly notice?: string }
  /** `at` is an offset into the text. */
  | { readonly kind: "invalid"; readonly problem: string; readonly at?: number };

export function checkJson(typed: string, bytesMax: number): CheckedJson {
  // A byte order mark comes with a file's content. A space in its place keeps the offsets.
  const text = typed.replace(/^\ufeff/, " ");
  if (text.trim() === "") return { kind: "valid", json: undefined };
  const scan: Scan = { text, at: 0, bigInteger: undefined };
  try {
    scanValue(scan, 1);
    if (peek(scan) !== "") throw unexpected(scan, "the end of the text");
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    return { kind: "invalid", problem: `${positionOf(scan)}: ${error.message}`, at: scan.at };
  }
  const json = stringifyExact(parseSpelled(text));
  const bytes = new TextEncoder().encode(json).length;
  if (bytes > bytesMax) {
    const problem = `The value has ${count(bytes)} bytes, which exceeds the limit of ${sizeText(bytesMax)}. Send an id instead, and load the data in the task.`;
    return { kind: "invalid", problem };
  }
  if (scan.bigInteger === undefined) return { kind: "valid", json };
  const notice = `${cut(scan.bigInteger)} is too large for a JavaScript number. It keeps all its digits, and the task gets a bigint.`;
  return { kind: "valid", json, notice };
}

/** After a SyntaxError, `at` is the position of the fault. */
interface Scan {
  readonly text: string;
  at: number;
  bigInteger: string | undefined;
}

const numberPattern = /^-?(?:0|[1-9]\d*)(?:\.\d+)?(?:e[-+]?\d+)?$/i;

function scanValue(scan: Scan, depth: number): void {
  const first = peek(scan);
  if (first === '"') return void scanString(scan);
  if (first === "[" || first === "{") return scanMembers(scan, depth);
  const word = matchAt(scan, /[-+.\w]*/y);
  if (numberPattern.test(word)) checkNumber(scan, word);
  else if (/^[-+.\d]/.test(word)) throw new SyntaxError(`${cut(word)} is not a valid number.`);
  else if (word === "") throw unexpected(scan, "a value");
  else if (!["true", "false", "null"].includes(word)) {
    throw new SyntaxError(`${cut(word)} is not a JSON value. Put a string in double quotes.`);
  }
  scan.at += word.length;
}

function checkNumber(scan: Scan, digits: string): void {
  if (isWhole(digits))
    scan.bigInteger ??= Number.isSafeInteger(Number(digits)) ? undefined : digits;
  else if (isRounded(digits))
    throw new SyntaxError(`${cut(digits)} would be rounded. Put it in double quotes.`);
}

function scanMembers(scan: Scan, depth: number): void {
  if (depth > clientLimits.nestingMax) {
    throw new SyntaxError(`The value is nested deeper than ${clientLimits.nestingMax} levels.`);
  }
  const close = scan.text[scan.at++] === "{" ? "}" : "]";
  const keys = new Set<string>();
  while (peek(scan) !== close) {
    if (close === "}") scanKey(scan, keys);
    scanValue(scan, depth + 1);
    if (peek(scan) === close) break;
    if (peek(scan) !== ",") throw unexpected(scan, `a comma or ${close}`);
    const comma = scan.at++;
    if (peek(scan) !== close) continue;
    scan.at = comma;
    throw new SyntaxError("JSON does not allow a trailing comma. Remove it.");
  }
  scan.at++;
}

function scanKey(scan: Scan, keys: Set<string>): void {
  if (peek(scan) !== '"') throw unexpected(scan, "a key in double quotes");
  const start = scan.at;
  const key = String(JSON.parse(scanString(scan)));
  if (keys.has(key) || key === "$skein") {
    scan.at = start;
    const why = keys.has(key) ? "occurs twice, so one value would be lost" : "is reserved";
    throw new SyntaxError(`The key ${cut(JSON.stringify(key))} ${why}.`);
  }
  keys.add(key);
  if (peek(scan) !== ":") throw unexpected(scan, "a colon");
  scan.at++;
}

/** Returns the string with its quotes. */
function scanString(scan: Scan): string {
  const { text } = scan;
  const start = scan.at++;
  while (text[scan.at] !== '"') {
    const char = text[scan.at];
    if (char === undefined || char === "\n") {
      scan.at = start;
      throw new SyntaxError('This string has no closing " on its line.');
    }
    if (char < " ") throw new SyntaxError("A tab or control character must be escaped, as in \\t.");
    const part = char === "\\" ? matchAt(scan, /\\(?:["\\/bfnrt]|u[\da-fA-F]{4})/y) : char;
    if (part === "") throw new SyntaxError("This escape is not valid. Write a backslash as \\\\.");
    scan.at += part.length;
  }
  return text.slice(start, ++scan.at);
}

/** Skips white space. It returns the next character, or "" at the end. */
function peek(scan: Scan): string {
  scan.at += matchAt(scan, /[ \t\r\n]*/y).length;
  return matchAt(scan, /./suy);
}

function matchAt({ text, at }: Scan, sticky: RegExp): string {
  sticky.lastIndex = at;
  return sticky.exec(text)?.[0] ?? "";
}

function unexpected(scan: Scan, wanted: string): SyntaxError {
  const char = peek(scan);
  if (char === "") return new SyntaxError(`Expected ${wanted}, but the text ends.`);
  if (/['`‘’‚“”„«»]/.test(char)) {
    return new SyntaxError(`JSON needs straight double quotes. Replace ${char} with ".`);
  }
  if (char === "/" || char === "#") return new SyntaxError("JSON does not allow comments.");
  const code = (char.codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, "0");
  const found = /[\p{C}\p{Z}]/u.test(char) ? `the invisible character U+${code}` : `“${char}”`;
  return new SyntaxError(`Expected ${wanted}, but found ${found}.`);
}

function positionOf({ text, at }: Scan): string {
  const lines = text.slice(0, at).split("\n");
  return `Line ${lines.length}, column ${Array.from(lines.at(-1) ?? "").length + 1}`;
}

const cut = (word: string): string => (word.length > 40 ? `${word.slice(0, 40)}…` : word);
