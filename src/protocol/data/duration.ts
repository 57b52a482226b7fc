// Parses durations such as "90d", for programs, the command line and the API's `?for=`.

import { SkeinError } from "../errors.ts";

/** Milliseconds, or text: "500ms", "10s", "1h30m", "1.5h", "2d". */
export type Duration = number | string;

export const durationUnits = { d: 86_400_000, h: 3_600_000, m: 60_000, s: 1_000, ms: 1 } as const;

/**
 * Milliseconds of a duration, as a whole number.
 *
 * @example
 * parseDuration("1h30m"); // 5400000
 * parseDuration(250); // 250
 * @throws SkeinError `invalid` when it is not a duration; `what` names the field in the message.
 */
export function parseDuration(value: Duration, what = "duration"): number {
  if (typeof value === "number") return checkMs(value, value, what);
  // A program without types may pass anything.
  const text = typeof value === "string" ? value.trim() : "";
  const pieces = [...text.matchAll(/(\d+(?:\.\d+)?)(ms|[dhms])/g)];
  const units = pieces.map((piece) => piece[2] as keyof typeof durationUnits);
  const order = Object.keys(durationUnits);
  const falling = units.every((unit, i) => {
    const before = units[i - 1];
    return before === undefined || order.indexOf(before) < order.indexOf(unit);
  });
  if (pieces.length === 0 || !falling || pieces.map((piece) => piece[0]).join("") !== text) {
    throw notA(what, "duration", value, 'such as "10s", "1h30m" or "500ms", or milliseconds');
  }
  const ms = pieces.reduce((sum, piece, i) => {
    const unit = units[i];
    return sum + Number(piece[1]) * (unit === undefined ? 0 : durationUnits[unit]);
  }, 0);
  return checkMs(ms, value, what);
}

function checkMs(ms: number, value: Duration, what: string): number {
  if (Number.isFinite(ms) && ms >= 0 && ms <= 1e12) return Math.round(ms);
  throw notA(what, "duration", value, "from 0 to about 31 years");
}

export function notA(what: string, kind: string, value: unknown, hint: string): SkeinError {
  const plain = typeof value === "string" ? JSON.stringify(value) : String(value);
  const shown = plain === "[object Object]" ? "an object" : plain;
  return new SkeinError("invalid", `${what}: ${shown} is not a ${kind}.`, {
    hint: `Write a ${kind} ${hint}.`,
  });
}
