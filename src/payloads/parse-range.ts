// The `Range` header, as masters and workers read it.

import type { PayloadRange } from "./payload-store.ts";

/** Parses a single byte range. Anything else is ignored, as RFC 9110 specifies. */
export function parseRange(
  header: string | undefined,
  size: number,
): PayloadRange | "outside" | undefined {
  const match = /^bytes=(\d*)-(\d*)$/i.exec(header ?? "");
  if (!match || (match[1] === "" && match[2] === "")) return undefined;
  if (match[1] === "") {
    const last = Number(match[2]);
    return last === 0 || size === 0 ? "outside" : { start: Math.max(0, size - last), end: size };
  }
  const start = Number(match[1]);
  const last = match[2] === "" ? size - 1 : Number(match[2]);
  if (last < start && match[2] !== "") return undefined;
  return start >= size ? "outside" : { start, end: Math.min(last + 1, size) };
}
