// Reads the points in time that people type, such as "14:03" or "2h", by the clock and the zone of their machine (X8).

import { exactTime, midnightOf, timeAgo, withIsoDay } from "../../protocol/units/time.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { parseWhen } from "../../protocol/point-in-time/as-of.ts";

const minuteMs = 60_000;
const dayMs = 86_400_000;
const clockPattern =
  /^(?:(\d{4}-\d\d-\d\d|yesterday|today)(?: at |[ t])?)?(?:(\d\d?)(?::(\d\d)(?::(\d\d(?:\.\d+)?))?)? ?([ap]m)?)?$/;
const forms = `14:03, 2h (ago), "yesterday 14:03", "2026-11-17 14:03"`;

/** Returns what the API takes: a time in ISO 8601, or an event's id. `flag` names the option in errors. */
export function parsePointInTime(typed: string, flag: string, now = Date.now()): string {
  const text = typed.trim();
  const when = parseWhen(text);
  if (when && "index" in when) return text;
  const wall = when?.wall ?? parseTime(typed, flag, now, `Use ${forms}, or an event id.`);
  if (wall <= now) return new Date(wall).toISOString();
  throw refusing(typed, flag)("is in the future", "Specify an earlier time.");
}

/** Like `parsePointInTime` for `skein logs`, where a number is Unix time, as for `docker logs`. */
export function parseSince(typed: string, now: number): number {
  // For compatibility, this option reads a bare date or month as UTC, and accepts US time zone abbreviations.
  const isOlder = /^\d{4}-\d\d(?:-\d\d)?$|^\d{4}-.* [ECMP][SD]T$/i.test(typed);
  const wall = isOlder ? Date.parse(typed) : NaN;
  if (!Number.isNaN(wall)) return wall;
  return parseTime(typed.replace(/^(?=\d{10}(?:\.\d+)?$)/, "@"), "--since", now, `Use ${forms}.`);
}

/** Parses a time that may be in the future. It must include a date, because "09:00" or "2h" could be past or future. */
export function parseDatedTime(typed: string, flag: string, now: number): Date {
  const hint = 'Specify a date and time, such as "2027-03-01 09:00".';
  if (/^\d{4}-|^@/.test(withIsoDay(typed))) return new Date(parseTime(typed, flag, now, hint));
  throw refusing(typed, flag)("has no date", hint);
}

function parseTime(typed: string, flag: string, now: number, hint: string): number {
  const text = withIsoDay(typed);
  const refuse = refusing(typed, flag);
  const wall = exactTime(text) ?? timeAgo(text, now) ?? localOf(text.toLowerCase(), now, refuse);
  if (wall !== undefined) return wall;
  const zone = `Omit the zone for local time, or specify a date and an offset: "2026-11-17 14:03 +01:00".`;
  throw refuse("is not a valid time", /:\d\d ?[A-Z]{3,4}$/.test(text) ? zone : hint);
}

function refusing(typed: string, flag: string): Refuse {
  return (why, hint) =>
    new SkeinError("usage", `${flag}: ${JSON.stringify(typed)} ${why}.`, { hint });
}

type Refuse = (why: string, hint: string) => SkeinError;

/** A "reading" is a local wall-clock time, encoded as if it were UTC. */
function localOf(text: string, now: number, refuse: Refuse): number | undefined {
  const [whole, day, hour, minutes, seconds = "0", half] = clockPattern.exec(text) ?? [];
  if (!whole || (hour !== undefined && (minutes ?? half) === undefined)) return undefined;
  if (Number(hour) > (half ? 12 : 23) || Number(minutes) > 59 || Number(seconds) >= 60)
    return undefined;
  const hours = half ? (Number(hour) % 12) + (half === "pm" ? 12 : 0) : Number(hour ?? 0);
  const today = Math.floor(readingOf(now) / dayMs) * dayMs;
  const midnight = { today, yesterday: today - dayMs }[day ?? "today"] ?? midnightOf(day ?? "");
  if (midnight === undefined) return undefined;
  const reading =
    midnight + Math.round(((hours * 60 + Number(minutes ?? 0)) * 60 + Number(seconds)) * 1_000);
  if (day !== undefined) return onlyTimeOf(reading, refuse);
  const passed = timesOf(reading).findLast((wall) => wall <= now);
  if (passed !== undefined) return passed;
  // A time that the clocks skipped today must not silently mean yesterday's.
  const last = reading <= readingOf(now) ? reading : reading - dayMs;
  return timesOf(last).at(-1) ?? onlyTimeOf(last, refuse);
}

function onlyTimeOf(reading: number, refuse: Refuse): number {
  const [first, second] = timesOf(reading);
  if (first === undefined) {
    const hint = "Specify a time before or after that change.";
    throw refuse("does not exist, because the clocks moved forward", hint);
  }
  if (second === undefined) return first;
  const hint = `Use ${withOffset(first)} for the first occurrence, or ${withOffset(second)} for the second.`;
  throw refuse("is ambiguous, because the clocks moved back", hint);
}

/** The times at which the local clock showed this reading, earliest first: none, one or two. */
function timesOf(reading: number): number[] {
  const offsets = new Set([offsetAt(reading - dayMs), offsetAt(reading + dayMs)]);
  const times = [...offsets].map((offset) => reading - offset);
  return times.filter((wall) => readingOf(wall) === reading).toSorted((a, b) => a - b);
}

function readingOf(wall: number): number {
  return wall + offsetAt(wall);
}

function offsetAt(wall: number): number {
  return -new Date(wall).getTimezoneOffset() * minuteMs;
}

function withOffset(wall: number): string {
  const offset = offsetAt(wall);
  const size = new Date(Math.abs(offset)).toISOString().slice(11, 16);
  return `${new Date(readingOf(wall)).toISOString().slice(0, 19)}${offset < 0 ? "-" : "+"}${size}`;
}
