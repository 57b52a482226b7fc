// Reads the moments that people type, such as "14:03" or "2h", by the clock and the zone of their machine (X8).

import { parseDuration } from "../../protocol/data/duration.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { parseWhen } from "../../protocol/past/as-of.ts";

const minuteMs = 60_000;
const dayMs = 86_400_000;
const clockPattern = /^(?:(\d{4}-\d\d-\d\d|yesterday|today)[ T]?)?(?:(\d\d?):(\d\d)(?::(\d\d))?)?$/;

/** Returns what the API takes: a time in ISO 8601, or an event's id. `flag` names the option in errors. */
export function parseMoment(typed: string, flag: string, now = Date.now()): string {
  const text = typed.trim().replaceAll(/\s+/g, " ");
  const exact = parseWhen(text.replace(/^(\d{4}-\d\d-\d\d) /, "$1T"));
  if (exact && "index" in exact) return text;
  const refuse = (why: string, hint: string) =>
    new SkeinError("usage", `${flag}: ${JSON.stringify(typed)} ${why}.`, { hint });
  const wall = exact?.wall ?? agoOf(text, now) ?? localOf(text, now, refuse);
  if (wall === undefined) {
    const forms = `14:03, 2h (ago), "yesterday 14:03", "2026-11-17 14:03"`;
    throw refuse("is not a moment", `Write ${forms}, or the id of an event.`);
  }
  if (wall > now) throw refuse("is in the future", "Give an earlier moment.");
  return new Date(wall).toISOString();
}

function agoOf(text: string, now: number): number | undefined {
  if (text === "now") return now;
  try {
    return now - parseDuration(text.replace(/^-| ago$/g, ""));
  } catch {
    return undefined;
  }
}

type Refuse = (why: string, hint: string) => SkeinError;

/** A "reading" is what a local clock shows, counted like a time in UTC. */
function localOf(text: string, now: number, refuse: Refuse): number | undefined {
  const [whole, day, hours = "0", minutes = "0", seconds = "0"] = clockPattern.exec(text) ?? [];
  if (!whole || Number(hours) > 23 || Number(minutes) > 59 || Number(seconds) > 59)
    return undefined;
  const today = Math.floor(readingOf(now) / dayMs) * dayMs;
  const midnight = midnightOf(day ?? "today", today);
  if (midnight === undefined) return undefined;
  const reading =
    midnight + ((Number(hours) * 60 + Number(minutes)) * 60 + Number(seconds)) * 1_000;
  if (day !== undefined) return onlyTimeOf(reading, refuse);
  const passed = timesOf(reading).findLast((wall) => wall <= now);
  if (passed !== undefined) return passed;
  // A time that the clocks skipped today must not silently mean yesterday's.
  const last = reading <= readingOf(now) ? reading : reading - dayMs;
  return timesOf(last).at(-1) ?? onlyTimeOf(last, refuse);
}

function midnightOf(day: string, today: number): number | undefined {
  if (day === "today") return today;
  if (day === "yesterday") return today - dayMs;
  const when = parseWhen(`${day}T00:00Z`);
  return when && "wall" in when ? when.wall : undefined;
}

function onlyTimeOf(reading: number, refuse: Refuse): number {
  const [first, second] = timesOf(reading);
  if (first === undefined) {
    const hint = "Give a time before or after that change.";
    throw refuse("did not happen, because the clocks were put forward", hint);
  }
  if (second === undefined) return first;
  const hint = `Write ${withOffset(first)} for the first, or ${withOffset(second)} for the second.`;
  throw refuse("happened twice, because the clocks were put back", hint);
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
