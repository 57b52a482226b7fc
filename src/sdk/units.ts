// The one reader of sizes, and that of amounts such as cpus. Anything unclear is rejected rather than guessed.

import { notA } from "../protocol/data/duration.ts";

export { parseDuration, type Duration } from "../protocol/data/duration.ts";

/** Text such as "512MiB", "512Mi", "8G", "1.5GiB", "200MB", "4096B". */
export type Size = string;

/**
 * Bytes of a size, as a whole number. KB, MB, GB, TB count in 1000. KiB and Ki count in 1024, and so does a
 * bare K, as for Docker, Slurm and systemd. Upper and lower case mean the same.
 *
 * @example
 * parseSize("1.5GiB"); // 1610612736
 * @throws SkeinError `invalid` when it is not a size.
 */
export function parseSize(value: Size, what = "size"): number {
  // A program without types may pass anything.
  const text = typeof value === "string" ? value.trim() : "";
  const [whole, number, prefix = "", end = ""] =
    /^(\d+(?:\.\d+)?|\.\d+) ?(?:([kmgtp])(i?b?)|b|bytes?)$/i.exec(text === "0" ? "0B" : text) ?? [];
  if (!whole) {
    const isBare = /^\d+(?:\.\d+)?$/.test(text);
    const forms = 'such as "512MiB", "1.5GiB" or "200MB"';
    throw notA(
      what,
      "size",
      value,
      isBare ? `with its unit: ${text}MiB, ${text}GiB or ${text}B` : forms,
    );
  }
  const power = prefix === "" ? 0 : "kmgtp".indexOf(prefix.toLowerCase()) + 1;
  const bytes = Math.round(Number(number) * (/^b$/i.test(end) ? 1_000 : 1_024) ** power);
  if (Number.isSafeInteger(bytes)) return bytes;
  throw notA(what, "size", value, "below 8 PiB");
}

/** Converts text with a unit, or a number of MiB, to MiB. */
export function parseMemoryMiB(value: Size | number, what = "memory"): number {
  if (typeof value === "string") return parseSize(value, what) / 2 ** 20;
  if (Number.isFinite(value) && value >= 0) return value;
  throw notA(what, "size", value, 'such as "512MiB", or a number of MiB');
}
