// The formats that only the dashboard has; the others are in src/text/format.ts.
// Components put the exact value in a tooltip.

import { withLocalTimes } from "../../../src/text/local-times.ts";
import { count } from "../../../src/text/format.ts";

/** It is made on first use, because loading the locale's data would delay the page's start. */
let short: Intl.NumberFormat | undefined;

function compact(n: number): string {
  if (n < 10_000) return count(n);
  short ??= new Intl.NumberFormat("en-US", { notation: "compact", maximumFractionDigits: 1 });
  return short.format(n);
}

export function rate(perSecond: number): string {
  if (perSecond === 0) return "0/s";
  return `${perSecond < 10 ? perSecond.toFixed(1) : compact(Math.round(perSecond))}/s`;
}

export const percent = (share: number): string =>
  `${share > 0 && share < 0.01 ? "<1" : Math.round(share * 100)} %`;

/** Rounds shares to whole percentages that add up to 100. If all parts are 0, so are the results. */
export function wholePercents(parts: readonly number[]): number[] {
  const sum = parts.reduce((a, b) => a + b, 0);
  if (sum === 0) return parts.map(() => 0);
  const exact = parts.map((part) => (part / sum) * 100);
  const whole = exact.map(Math.floor);
  let left = 100 - whole.reduce((a, b) => a + b, 0);
  const byRest = exact
    .map((share, at) => ({ at, rest: share - Math.floor(share) }))
    .toSorted((a, b) => b.rest - a.rest);
  for (const { at } of byRest) {
    if (left-- <= 0) break;
    whole[at] = (whole[at] ?? 0) + 1;
  }
  return whole;
}

/** Avoids `toLocaleTimeString`, which is too slow for a page of charts. */
export function clockTime(iso: string | number): string {
  const time = new Date(iso);
  const parts = [time.getHours(), time.getMinutes(), time.getSeconds()];
  return parts.map((part) => String(part).padStart(2, "0")).join(":");
}

/** Formats a time in the browser's zone, such as "17 Nov, 14:03:00". Only another year is named. */
export function dayAndTime(iso: string | number, { zone = false } = {}): string {
  const time = new Date(iso);
  const year = time.getFullYear() === new Date().getFullYear() ? undefined : "numeric";
  const day = time.toLocaleDateString("en-GB", { day: "numeric", month: "short", year });
  const clock = time.toLocaleTimeString("en-GB", { timeStyle: zone ? "long" : "medium" });
  return `${day}, ${clock}`;
}

/** Shows the times in a master's sentence in the browser's zone. */
export const localTimes = (text: string): string => withLocalTimes(text, Date.now());

export const exactTime = (iso: string | number): string =>
  new Date(iso).toISOString().replace("T", " ").replace("Z", " UTC");

/** The two ends of a span, or its one moment if they would read the same. */
export function spanText(since: string, until: string): string {
  const end = dayAndTime(until, { zone: true });
  return dayAndTime(since) === dayAndTime(until) ? end : `${dayAndTime(since)} to ${end}`;
}

/** A browser saves no folders, so they become part of the name. Files of different folders may have the same one. */
export const downloadName = (path: string): string => path.split("/").filter(Boolean).join("_");
