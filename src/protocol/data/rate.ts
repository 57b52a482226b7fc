// Reads and writes rates such as "100/1m", for programs, the command line and the dashboard.

import { limits } from "../limits.ts";
import type { Rate } from "../model.ts";
import { durationUnits, notA, parseDuration } from "./duration.ts";

/**
 * Parses a number of starts and a period. A period of 1 may be left out: "100/m" is "100/1m".
 *
 * @throws SkeinError `invalid` when it is not a rate; `what` names the field in the message.
 */
export function parseRate(text: string, what = "rate"): Rate {
  const pattern = /^(\d+)\/((?:\d+(?:\.\d+)?(?:ms|[dhms]))+|ms|[dhms])$/;
  // A program without types may pass anything.
  const [, starts, period] = (typeof text === "string" && pattern.exec(text.trim())) || [];
  if (period === undefined) throw notA(what, "rate", text, 'such as "100/1m", "7/1s" or "1/90s"');
  const count = Number(starts);
  const perMs = parseDuration(/^\d/.test(period) ? period : `1${period}`, what);
  const { rateCountMax, ratePeriodMaxMs } = limits;
  if (count >= 1 && count <= rateCountMax && perMs >= 1 && perMs <= ratePeriodMaxMs) {
    return { count, perMs };
  }
  const most = periodText(ratePeriodMaxMs);
  throw notA(what, "rate", text, `of 1 to ${rateCountMax} starts in 1ms to ${most}`);
}

/** The inverse of `parseRate`. */
export function rateText({ count, perMs }: Rate): string {
  return `${count}/${periodText(perMs)}`;
}

function periodText(ms: number): string {
  const [unit, length] = Object.entries(durationUnits).find(([, one]) => ms % one === 0) ?? [];
  return `${ms / (length ?? 1)}${unit ?? "ms"}`;
}
