// The only parser of durations, for programs, the command line, filters and the API. It accepts the formats of Go,
// systemd, Slurm and ISO 8601, and rejects a duration that is ambiguous.

import { SkeinError } from "../errors.ts";

/** Milliseconds, or a string such as "500ms", "10s", "5min", "1h30m", "1.5 hours", "2d", "1w", "01:30:00". */
export type Duration = number | string;

/** The units in which Skein writes durations. */
export const durationUnits = { d: 86_400_000, h: 3_600_000, m: 60_000, s: 1_000, ms: 1 } as const;

const { d, h, m, s } = durationUnits;
const unitNames: readonly (readonly [RegExp, number])[] = [
  [/^(?:w|wks?|weeks?)$/i, 7 * d],
  [/^(?:d|days?)$/i, d],
  [/^(?:h|hrs?|hours?)$/i, h],
  // "M" is a month for systemd.
  [/^m$/, m],
  [/^(?:mins?|minutes?)$/i, m],
  [/^(?:s|secs?|seconds?)$/i, s],
  [/^(?:ms|msecs?|millis|milliseconds?)$/i, 1],
  [/^(?:[uµμ]s|usec|microseconds?)$/i, 1e-3],
  [/^(?:ns|nsec|nanoseconds?)$/i, 1e-6],
];

/**
 * Parses a duration into an integer number of milliseconds.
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
  const ms = text === "0" ? 0 : (msOfWords(text) ?? msOfClock(text));
  if (ms === undefined) throw notA(what, "duration", value, adviceFor(text));
  // The value would be rounded to 0, which can mean "no limit".
  if (ms > 0 && ms < 0.5 && /[uµμn]s/.test(text))
    throw notA(what, "duration", value, "of 1ms or more");
  return checkMs(ms, value, what);
}

/** Parses the time until something is due. `due - Date.now()` is negative once that has passed, which means now. */
export function parseDelay(value: Duration, what: string): number {
  const ago = typeof value === "string" ? /^\s*-(.+)/.exec(value)?.[1] : undefined;
  const isPast =
    ago === undefined
      ? Number.isFinite(value) && Number(value) < 0
      : (msOfWords(ago) ?? msOfClock(ago)) !== undefined;
  return isPast ? 0 : parseDuration(value, what);
}

/** Reads numbers with units, such as "1h 30min" or "PT1H30M". The result is neither rounded nor bounded. */
export function msOfWords(given: string): number | undefined {
  const isIso = /^P(?:[\d.]+[WD])*(?:T(?:[\d.]+[HMS])+)?$/i.test(given);
  const text = isIso ? given.toLowerCase().replace(/[pt]/g, "") : given;
  const pieces = /(\d+(?:\.\d+)?|\.\d+) *([a-zµμ]+)(?:,? +(?:and +)?(?=\d))?/iy;
  let sum = 0;
  do {
    const [, number, name = ""] = pieces.exec(text) ?? [];
    const [, unit] = unitNames.find(([names]) => names.test(name)) ?? [];
    if (unit === undefined) return undefined;
    sum += Number(number) * unit;
  } while (pieces.lastIndex < text.length);
  return sum;
}

/** Slurm's H:MM:SS, D-H, D-H:MM and D-H:MM:SS, and PostgreSQL's "D days HH:MM:SS". */
function msOfClock(text: string): number | undefined {
  const [whole, days, hours = 0, minutes = 0, seconds] =
    /^(?:(\d+)(?:-| days? (?=.+:.+:)))?(\d+)(?::([0-5]?\d)(?::([0-5]?\d(?:\.\d+)?))?)?$/.exec(
      text,
    ) ?? [];
  if (!whole || (days === undefined ? seconds === undefined : +hours > 23)) return undefined;
  return Number(days ?? 0) * d + +hours * h + +minutes * m + Number(seconds ?? 0) * s;
}

function adviceFor(text: string): string {
  if (/^\d+(?:\.\d+)?$/.test(text)) return `with a unit: ${text}s, ${text}m or ${text}ms`;
  const [, first, second] = (/^(\d+):(\d\d)$/.exec(text) ?? []).map(Number);
  if (second !== undefined) return `with units: ${first}h${second}m or ${first}m${second}s`;
  const [, number] = /^(\d+) *M$/.exec(text) ?? [];
  if (number !== undefined)
    return `as ${number}m if you meant minutes, or as ${+number * 30}d if you meant months`;
  if (/\d *(?:mo|months?|y|yrs?|years?)\b|^P\d+[YM]/i.test(text)) {
    return "in days, such as 30d or 365d, because months and years differ in length";
  }
  return 'such as "10s", "1h30m", "500ms" or "01:30:00"';
}

function checkMs(ms: number, value: Duration, what: string): number {
  if (Number.isFinite(ms) && ms >= 0 && ms <= 1e12) return Math.round(ms);
  throw notA(what, "duration", value, "from 0 to about 31 years");
}

export function notA(what: string, kind: string, value: unknown, hint: string): SkeinError {
  const plain = typeof value === "string" ? JSON.stringify(value) : String(value);
  const shown = plain === "[object Object]" ? "an object" : plain;
  return new SkeinError("invalid", `${what}: ${shown} is not a valid ${kind}.`, {
    hint: `Specify a ${kind} ${hint}.`,
  });
}
