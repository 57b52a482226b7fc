// The only parser of sizes, and of amounts such as cores. Ambiguous input is rejected rather than guessed.

import { notA } from "./duration.ts";

export { parseDuration, type Duration } from "./duration.ts";

/** A string such as "512MiB", "512Mi", "8G", "1.5GiB", "200MB", "4096B". */
export type Size = string;

/** A number of cores, or millicores as in Kubernetes: "500m". */
export type Cores = number | `${number}m` | `${number}`;

/**
 * Parses a size into an integer number of bytes. KB, MB, GB and TB are powers of 1000. KiB, Ki and a bare K are
 * powers of 1024, as in Docker, Slurm and systemd. Units are case-insensitive.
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
      isBare ? `with a unit: ${text}MiB, ${text}GiB or ${text}B` : forms,
    );
  }
  const power = prefix === "" ? 0 : "kmgtp".indexOf(prefix.toLowerCase()) + 1;
  const bytes = Math.round(Number(number) * (/^b$/i.test(end) ? 1_000 : 1_024) ** power);
  if (Number.isSafeInteger(bytes)) return bytes;
  throw notA(what, "size", value, "below 8 PiB");
}

/** Reads the text of an amount. Only `cpu` may be in thousandths. Returns undefined if it is not an amount. */
export function amountOf(name: string, text: string): number | undefined {
  const isMilli = name === "cpu" && /\dm$/.test(text);
  const value = isMilli ? Number(text.slice(0, -1)) / 1_000 : Number(text);
  return text.trim() !== "" && Number.isFinite(value) && value >= 0 ? value : undefined;
}

/** @throws SkeinError `invalid` for text that is not a number of cores */
export function parseCores(value: Cores): number {
  const cores = typeof value === "string" ? amountOf("cpu", value) : value;
  if (cores !== undefined) return cores;
  throw notA("needs.cpu", "number of cores", value, 'such as 2, 0.5 or "500m"');
}

/** Converts text with a unit, or a number of MiB, to MiB. */
export function parseMemoryMiB(value: Size | number, what = "memory"): number {
  if (typeof value === "string") return parseSize(value, what) / 2 ** 20;
  if (Number.isFinite(value) && value >= 0) return value;
  throw notA(what, "size", value, 'such as "512MiB", or a number of MiB');
}
