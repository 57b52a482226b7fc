// Reads and writes rates such as "100/1m", for programs, the command line and the dashboard.

import { limits } from "../limits.ts";
import type { Rate } from "../model.ts";
import { durationUnits, msOfWords, notA } from "./duration.ts";

/**
 * Parses a number of starts and a period. A period of 1 may be left out: "100/min" is "100/1m". Celery's
 * "0.5/s", nginx's "10r/s" and "100 per hour" are rates too.
 *
 * @throws SkeinError `invalid` when it is not a rate; `what` names the field in the message.
 */
export function parseRate(
  text: string,
  what = "rate",
  countMax: number = limits.rateCountMax,
): Rate {
  const pattern = /^(\d+)(?:\.(\d{1,3}))?(?:r\/| ?\/ ?| per )(.+)$/i;
  // A program without types may pass anything.
  const [, whole, fraction = "", period = ""] =
    (typeof text === "string" && pattern.exec(text.trim())) || [];
  const periodMs = msOfWords(/^[a-z]+$/i.test(period) ? `1${period}` : period);
  if (periodMs === undefined) throw notA(what, "rate", text, 'such as "100/1m", "7/1s" or "1/90s"');
  // The count must be an integer, so 1.5 per second becomes 3 per two seconds.
  const [starts, scale] = [Number(`${whole}${fraction}`), 10 ** fraction.length];
  let periods = 1;
  while (periods < scale && (starts * periods) % scale !== 0) periods++;
  const [count, perMs] = [(starts * periods) / scale, Math.round(periodMs * periods)];
  const { ratePeriodMaxMs } = limits;
  if (count >= 1 && count <= countMax && perMs >= 1 && perMs <= ratePeriodMaxMs) {
    return { count, perMs };
  }
  const most = periodText(ratePeriodMaxMs);
  throw notA(what, "rate", text, `of 1 to ${countMax} starts per 1ms to ${most}`);
}

/** The inverse of `parseRate`. */
export function rateText({ count, perMs }: Rate): string {
  return `${count}/${periodText(perMs)}`;
}

function periodText(ms: number): string {
  const [unit, length] = Object.entries(durationUnits).find(([, one]) => ms % one === 0) ?? [];
  return `${ms / (length ?? 1)}${unit ?? "ms"}`;
}
