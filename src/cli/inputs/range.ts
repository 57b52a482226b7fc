// Reads ranges as bash does in braces: 1..9, 9..1, 0..100..5, 008..011 and a..f.

import { limits } from "../../protocol/limits.ts";
import { usageError } from "../text/errors.ts";

export interface Range {
  readonly items: Iterable<number | string>;
  readonly size: number;
}

const pattern = /^(?:(-?\d+)\.\.(-?\d+)|([a-z])\.\.([a-z])|([A-Z])\.\.([A-Z]))(?:\.\.-?(\d+))?$/;

/** Returns undefined if the text is no range. With `keepsZeros`, 008..011 yields text instead of numbers. */
export function parseRange(text: string, keepsZeros: boolean): Range | undefined {
  const [whole, ...parts] = pattern.exec(text) ?? [];
  if (whole === undefined) return undefined;
  const [from = "", to = "", by = "1"] = parts.filter((part) => part !== undefined);
  const isLetters = /[a-z]/i.test(from);
  const [first = 0, last = 0] = [from, to].map((end) => (isLetters ? end.charCodeAt(0) : +end));
  const step = Number(by);
  if (![first, last, step].every(Number.isSafeInteger) || step < 1) {
    throw usageError(
      `--input: "${text}" is not a valid range.`,
      "Use a range such as 1..1000 or 0..100..5.",
    );
  }
  const size = Math.floor(Math.abs(last - first) / step) + 1;
  if (size > limits.tasksPerJobMax) {
    const message = `--input: ${text} has more than ${limits.tasksPerJobMax} items.`;
    throw usageError(message, "Use several jobs.");
  }
  const isPadded = keepsZeros && [from, to].some((end) => /^-?0\d/.test(end));
  const width = Math.max(from.length, to.length);
  function* items() {
    for (let i = 0; i < size; i++) {
      const n = last < first ? first - i * step : first + i * step;
      yield isLetters ? String.fromCharCode(n) : isPadded ? padded(n, width) : n;
    }
  }
  return { items: items(), size };
}

function padded(n: number, width: number): string {
  return n < 0 ? `-${padded(-n, width - 1)}` : String(n).padStart(width, "0");
}
