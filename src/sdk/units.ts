// Parses human-readable durations and sizes. Anything unclear is rejected rather than guessed.

import { notA } from "../protocol/data/duration.ts";

export { parseDuration, type Duration } from "../protocol/data/duration.ts";

/** Text such as "512MiB", "1.5GiB", "200MB", "4096B". */
export type Size = string;

const sizeUnits = {
  B: 1,
  KB: 1e3,
  MB: 1e6,
  GB: 1e9,
  TB: 1e12,
  KiB: 2 ** 10,
  MiB: 2 ** 20,
  GiB: 2 ** 30,
  TiB: 2 ** 40,
} as const;

/**
 * Bytes of a size, as a whole number. KiB, MiB, GiB, TiB count in 1024; KB, MB, GB, TB in 1000.
 *
 * @example
 * parseSize("1.5GiB"); // 1610612736
 * @throws SkeinError `invalid` when it is not a size.
 */
export function parseSize(value: Size, what = "size"): number {
  const match = /^(\d+(?:\.\d+)?) ?([KMGT]i?B|B)$/.exec(value.trim());
  const unit = match?.[2];
  if (unit === undefined || !(unit in sizeUnits)) {
    throw notA(what, "size", value, 'such as "512MiB", "1.5GiB" or "200MB"');
  }
  const bytes = Math.round(Number(match?.[1]) * sizeUnits[unit as keyof typeof sizeUnits]);
  if (Number.isSafeInteger(bytes)) return bytes;
  throw notA(what, "size", value, "below 8 PiB");
}

/** Converts text with a unit, or a number of MiB, to MiB. */
export function parseMemoryMiB(value: Size | number, what = "memory"): number {
  if (typeof value === "string") return parseSize(value, what) / 2 ** 20;
  if (Number.isFinite(value) && value >= 0) return value;
  throw notA(what, "size", value, 'such as "512MiB", or a number of MiB');
}
