// Formats numbers, times and sizes. Components put the exact value in a tooltip.

import { withLocalTimes } from "../../../src/protocol/past/local-times.ts";

const grouped = new Intl.NumberFormat("en-US");
const short = new Intl.NumberFormat("en-US", { notation: "compact", maximumFractionDigits: 1 });

export const count = (n: number): string => grouped.format(n);
const compact = (n: number): string => (n < 10_000 ? grouped.format(n) : short.format(n));

export const plural = (n: number, word: string, many = `${word}s`): string =>
  `${count(n)} ${n === 1 ? word : many}`;

export function rate(perSecond: number): string {
  if (perSecond === 0) return "0/s";
  return `${perSecond < 10 ? perSecond.toFixed(1) : compact(Math.round(perSecond))}/s`;
}

export function duration(ms: number): string {
  if (ms < 1_000) return `${Math.round(ms)} ms`;
  const s = ms / 1_000;
  if (s < 10) return `${s.toFixed(1)} s`;
  if (s < 90) return `${Math.round(s)} s`;
  const m = s / 60;
  if (m < 60) return two(Math.floor(m), "m", Math.floor(s % 60), "s");
  const h = m / 60;
  if (h < 48) return two(Math.floor(h), "h", Math.floor(m % 60), "m");
  return two(Math.floor(h / 24), "d", Math.floor(h % 24), "h");
}

/** Calls are often faster than the millisecond to which `duration` rounds. */
export const latency = (ms: number): string => (ms < 9.95 ? `${ms.toFixed(1)} ms` : duration(ms));

/** Formats an age in a single unit. */
export function roughly(ms: number): string {
  const s = Math.floor(ms / 1_000);
  if (s < 90) return `${s} s`;
  if (s < 5_400) return `${Math.floor(s / 60)} min`;
  return s < 172_800 ? `${Math.floor(s / 3_600)} h` : `${Math.floor(s / 86_400)} d`;
}

const two = (big: number, bigUnit: string, small: number, smallUnit: string): string =>
  small === 0 ? `${big} ${bigUnit}` : `${big} ${bigUnit} ${small} ${smallUnit}`;

export function bytes(n: number): string {
  const units = ["B", "KiB", "MiB", "GiB", "TiB"];
  let at = 0;
  let value = n;
  for (; value >= 1_024 && at < units.length - 1; at++) value /= 1_024;
  return `${value >= 100 || at === 0 ? Math.round(value) : value.toFixed(1)} ${units[at]}`;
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

/** Formats an amount given in thousandths: cpu 1500 is 1.5. The unit of memory is MiB. */
export function amount(name: string, thousandths: number): string {
  if (name === "memory") return bytes((thousandths / 1_000) * 2 ** 20);
  const value = thousandths / 1_000;
  return Number.isInteger(value) ? count(value) : value.toFixed(2);
}

export const clockTime = (iso: string | number): string =>
  new Date(iso).toLocaleTimeString("en-GB", { hour12: false });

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

export const shortId = (id: string): string => id.slice(0, 8);
