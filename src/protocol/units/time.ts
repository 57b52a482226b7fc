// Parses the times that do not depend on the local time zone, for the command line, filters and the API: times with a
// zone, and durations before now. Only the command line knows its user's zone, so it parses all other times
// (time-flag.ts).

import { msOfWords } from "./duration.ts";

const months = "jan feb mar apr may jun jul aug sep oct nov dec".split(" ");
const isoTime =
  /^(\d{4}-\d\d-\d\d)[T ](\d\d?):(\d\d)(?::(\d\d)(?:[.,](\d{1,9}))?)? ?(?:Z|UTC|GMT|(?:UTC|GMT)?([+-])(\d\d?)(?::?([0-5]\d))?(?: [a-z]{3,5})?)$/i;

/** Reads a time with a zone, as ISO 8601, systemd, Go, PostgreSQL, HTTP or `date` write it, or @SECONDS. */
export function exactTime(typed: string): number | undefined {
  const [, unix] = /^@(\d{1,11}(?:\.\d{1,9})?)$/.exec(typed) ?? [];
  if (unix !== undefined) return Math.floor(Number(unix) * 1_000);
  const [, day = "", hours, minutes, seconds = 0, fraction = "", sign, ...offset] =
    isoTime.exec(withIsoDay(typed)) ?? [];
  const [offsetHours = 0, offsetMinutes = 0] = offset;
  const midnight = midnightOf(day);
  const ms = ((Number(hours) * 60 + Number(minutes)) * 60 + +seconds) * 1_000;
  const isOnClock = ms <= 86_400_000 && Number(minutes) < 60 && +seconds < 60 && +offsetHours < 24;
  if (midnight === undefined || !isOnClock) return undefined;
  const offsetMs = (sign === "-" ? -60_000 : 60_000) * (+offsetHours * 60 + +offsetMinutes);
  return midnight + ms + Number(fraction.padEnd(3, "0").slice(0, 3)) - offsetMs;
}

/** Rewrites the date at the start of a time as YYYY-MM-DD, and drops the day of the week. */
export function withIsoDay(typed: string): string {
  const day = (year: string, month: string, date: string) =>
    `${year}-${String(months.indexOf(month.toLowerCase()) + 1).padStart(2, "0")}-${date.padStart(2, "0")}`;
  return typed
    .trim()
    .replaceAll(/\s+/g, " ")
    .replace(/^(?:mon|tue|wed|thu|fri|sat|sun),? (?=.*\d{4})/i, "")
    .replace(/^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)/, "$1-$2-$3T$4:$5:$6")
    .replace(/^(\d{4})\/(\d\d)\/(\d\d)/, "$1-$2-$3")
    .replace(/^([a-z]{3}) (\d\d?) ([\d:]+(?: \S+)?) (\d{4})$/i, "$2 $1 $4 $3")
    .replace(/^(\d\d?) ([a-z]{3}) (\d{4})/i, (_, date, month, year) => day(year, month, date));
}

/** The start of a day such as "2026-11-17" in UTC. */
export function midnightOf(day: string): number | undefined {
  const wall = /^\d{4}-\d\d-\d\d$/.test(day) ? Date.parse(day) : NaN;
  // `Date.parse` would accept 30 February as 2 March.
  return !Number.isNaN(wall) && new Date(wall).toISOString().startsWith(day) ? wall : undefined;
}

/** Reads "now", or a duration before now: "2h", "5 minutes ago", "-2h", "now-2h". It is never before 1970. */
export function timeAgo(typed: string, now: number): number | undefined {
  if (/^now$/i.test(typed)) return now;
  const ms = msOfWords(typed.replace(/^(?:now ?)?- ?| ago$/gi, "").replace(/^an? /i, "1 "));
  return ms === undefined ? undefined : Math.max(0, now - Math.round(ms));
}
