// Reads ranges as bash does in braces: 1..9, 9..1, 0..100..5, 008..011 and a..f. Decimals, as in 0.1..0.5..0.1,
// are read as `seq` does.

import { limits } from "../../protocol/limits.ts";
import { usageError } from "../text/errors.ts";

export interface Range {
  /** It can be read more than once. */
  readonly items: Iterable<number | string>;
  readonly size: number;
}

const pattern = /^(?:(-?\d+)\.\.(-?\d+)|([a-z])\.\.([a-z])|([A-Z])\.\.([A-Z]))(?:\.\.-?(\d+))?$/;

/** Returns undefined if the text is no range. With `keepsZeros`, 008..011 yields text instead of numbers. */
export function parseRange(text: string, keepsZeros: boolean, flag = "--input"): Range | undefined {
  const [whole, ...parts] = pattern.exec(text) ?? [];
  if (whole === undefined) return undefined;
  const [from = "", to = "", by = "1"] = parts.filter((part) => part !== undefined);
  const isLetters = /[a-z]/i.test(from);
  const [first = 0, last = 0] = [from, to].map((end) => (isLetters ? end.charCodeAt(0) : +end));
  const step = Number(by);
  if (![first, last, step].every(Number.isSafeInteger) || step < 1) {
    throw usageError(
      `${flag}: "${text}" is not a valid range.`,
      "Use a range such as 1..1000 or 0..100..5.",
    );
  }
  const size = checkSize(Math.floor(Math.abs(last - first) / step) + 1, text, flag);
  const isPadded = keepsZeros && [from, to].some((end) => /^-?0\d/.test(end));
  const width = Math.max(from.length, to.length);
  function* items() {
    for (let i = 0; i < size; i++) {
      const n = last < first ? first - i * step : first + i * step;
      yield isLetters ? String.fromCharCode(n) : isPadded ? padded(n, width) : n;
    }
  }
  return { items: { [Symbol.iterator]: items }, size };
}

const decimals = /^(?=.*\d\.\d)(-?\d+(?:\.\d+)?)\.\.(-?\d+(?:\.\d+)?)(?:\.\.-?(\d+(?:\.\d+)?))?$/;

/** Uses scaled integers to avoid rounding errors. With `asText`, every value is padded to the same decimal places. */
export function parseDecimalRange(text: string, asText: boolean, flag: string): Range | undefined {
  const [, from, to, by = "0"] = decimals.exec(text) ?? [];
  if (from === undefined || to === undefined) return undefined;
  const numbers = [from, to, by].map((one) => one.split("."));
  const scale = Math.max(...numbers.map(([, fraction = ""]) => fraction.length));
  const [first = 0n, last = 0n, step = 0n] = numbers.map(([whole, fraction = ""]) =>
    BigInt(`${whole}${fraction.padEnd(scale, "0")}`),
  );
  if (step === 0n) {
    const hint = "Write FIRST..LAST..STEP, as in 0.1..0.5..0.1.";
    throw usageError(`${flag}: "${text}" needs a step greater than 0.`, hint);
  }
  const stride = last < first ? -step : step;
  const size = checkSize(Number((last - first) / stride) + 1, text, flag);
  function* items() {
    for (let i = 0, n = first; i < size; i++, n += stride) {
      const digits = String(n < 0n ? -n : n).padStart(scale + 1, "0");
      const value = `${n < 0n ? "-" : ""}${digits.slice(0, -scale)}.${digits.slice(-scale)}`;
      yield asText ? value : Number(value);
    }
  }
  return { items: { [Symbol.iterator]: items }, size };
}

function checkSize(size: number, text: string, flag: string): number {
  if (size <= limits.tasksPerJobMax) return size;
  const message = `${flag}: ${text} has more than ${limits.tasksPerJobMax} items.`;
  throw usageError(message, "Use several jobs.");
}

function padded(n: number, width: number): string {
  return n < 0 ? `-${padded(-n, width - 1)}` : String(n).padStart(width, "0");
}
