// Two types are identified by how their JSON is spelled, and not by a tag (Y9):
//
//     "2027-03-01T09:00:00.000\u005a"   a Date: the text that JSON gives it, with its last character escaped
//     1e017                             a number beyond 2^53, whose digits alone would be a bigint in an input
//
// Every JSON parser reads an ordinary string and number there. So other languages, commands, stored bundles and the
// processes of 0.11.0 get what they always got, and nothing has to convert a stored value for its reader. In return,
// code that passes a value on must keep its text, or read it with `parseSpelled`.

import { isRounded, isWhole, JsonNumber, JsonText } from "../../text/exact-json.ts";
import { parseWith, replaceNumbers, stringifyExact } from "../../text/exact-json.ts";

/** From this feature level on, every master ignores the spelling of a date when it compares inputs. */
export const spellingLevel = 12;

/** A quote inside a string is escaped, and a key is followed by a colon. */
const dates =
  /(?<!\\)"(?:(?:\d{4}|[-+]\d{6})-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}\\u005a|Invalid\sDat\\u0065)"(?!\s*:)/g;

export function dateJson(date: Date): string {
  if (Number.isNaN(Date.prototype.getTime.call(date))) return String.raw`"Invalid Dat\u0065"`;
  return `"${Date.prototype.toISOString.call(date).slice(0, -1)}\\u005a"`;
}

export function hasDates(json: string): boolean {
  return json.includes("\\u00") && json.search(dates) >= 0;
}

/** `replace` gets the text of each date, and returns JSON. */
export function replaceDates(json: string, replace: (text: string) => string): string {
  if (!json.includes("\\u00")) return json;
  const textOf = (date: string) => date.slice(1, -7) + (date[1] === "I" ? "e" : "Z");
  return json.replace(dates, (date) => replace(textOf(date)));
}

/** A value's identity must not change when a newer SDK sends the same date with the new spelling. */
export function withDatesAsText(json: string): string {
  return replaceDates(json, (text) => `"${text}"`);
}

/** Whether JavaScript prints this number as an integer that is not safe. From 1e21 on, it prints an exponent. */
export function isLongNumber(value: number): boolean {
  const size = Math.abs(value);
  return size > Number.MAX_SAFE_INTEGER && size < 1e21;
}

/** No other program pads an unsigned exponent, so `withoutSpellings` leaves their numbers as they are. */
export function numberJson(value: number): string {
  return isLongNumber(value) ? value.toExponential().replace("e+", "e0") : JSON.stringify(value);
}

/** The pattern does not mistake the parts of a UUID for a number. */
const longOrExponent = /(?:^|[:,[])\s*(-?\d(?:[\d.]{15,}(?:e[-+]?\d+)?|[\d.]{0,14}e[-+]?\d+))/gi;

function isSpelledNumber(text: string): boolean {
  return !isWhole(text) && isLongNumber(Number(text));
}

function hasNumber(json: string, matches: (text: string) => boolean): boolean {
  longOrExponent.lastIndex = 0;
  // `matchAll` would compile the pattern again.
  for (let found; (found = longOrExponent.exec(json));) if (matches(found[1] ?? "")) return true;
  return false;
}

export function hasSpellings(json: string): boolean {
  return hasDates(json) || hasNumber(json, isSpelledNumber);
}

/** The JSON with its dates and long numbers as JSON.stringify spells them. */
export function withoutSpellings(json: string): string {
  const text = withDatesAsText(json);
  if (!hasNumber(text, isSpelledNumber)) return text;
  const isOurs = (one: string) => isSpelledNumber(one) && numberJson(Number(one)) === one;
  return replaceNumbers(text, (one) => (isOurs(one) ? String(Number(one)) : undefined));
}

const isKeptNumber = (text: string) => isRounded(text) || isSpelledNumber(text);

/** Whether JSON.parse and JSON.stringify would change a digit or a type. */
export function mustKeepSpelling(json: string): boolean {
  return hasDates(json) || hasNumber(json, isKeptNumber);
}

/** Like JSON.parse, but each such part becomes a `JsonText`, which `stringifyExact` writes back unchanged. */
export function parseSpelled(json: string): unknown {
  return parseWith(
    json,
    (text) => (isKeptNumber(text) ? new JsonNumber(text) : Number(text)),
    (text) => (hasDates(text) ? new JsonText(text) : JSON.parse(text)),
  );
}

/** Parsed JSON, and the function that writes a part of it as it was spelled. */
export interface Respelled {
  readonly value: unknown;
  readonly stringify: (part: unknown) => string;
}

/**
 * Like `parseSpelled` and `stringifyExact`, which are several times slower than JSON's own methods. Many inputs have dates,
 * so those are carried through these methods with a zero character in place of the escape.
 */
export function parseToRespell(json: string): Respelled {
  if (json.includes("\\u0000") || hasNumber(json, isKeptNumber))
    return { value: parseSpelled(json), stringify: stringifyExact };
  const marked = json.replace(dates, (date) => `${date.slice(0, -5)}0000${date.slice(-5)}`);
  return { value: JSON.parse(marked), stringify: stringifyMarked };
}

function stringifyMarked(part: unknown): string {
  return JSON.stringify(part).replace(/(?<!\\)\\u0000/g, "\\u");
}
