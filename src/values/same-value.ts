// Decides whether a repeated call has the same input or event value as the first (I26).

import { JsonNumber, parseExact } from "../text/exact-json.ts";

/** Compares two JSON texts. The order of keys, white space and escapes do not matter, and every digit does. */
export function isSameJson(first: string, second: string): boolean {
  return first === second || canonicalText(parseExact(first)) === canonicalText(parseExact(second));
}

/**
 * Returns the same text for all equivalent forms of a parsed value. A date is treated as its string, which is how 0.11.0
 * stored it. The recorded keys of calls are derived from this text, so it must not change.
 */
export function canonicalText(value: unknown): string {
  if (typeof value !== "object" || value === null) return JSON.stringify(value);
  if (value instanceof JsonNumber) return value.text;
  if (Array.isArray(value)) return `[${value.map(canonicalText).join()}]`;
  const fields: Record<string, unknown> = Object(value);
  const names = Object.keys(fields);
  const tagged = names.length === 2 ? tagText(fields) : undefined;
  if (tagged !== undefined) return tagged;
  let text = "{";
  for (const name of names.toSorted())
    text += `${JSON.stringify(name)}:${canonicalText(fields[name])},`;
  return `${text}}`;
}

function tagText({ $skein: type, of: parts }: Record<string, unknown>): string | undefined {
  if ((type === "Map" || type === "Set" || type === "Object") && Array.isArray(parts))
    return `${type}[${parts.map(canonicalText).toSorted().join()}]`;
  // The stack is ignored, because it only shows where the caller created the error.
  if (type === "Error") return type + canonicalText({ ...Object(parts), stack: null });
  // Plain JSON gives such a bigint as its digits.
  const isLong = type === "BigInt" && typeof parts === "string" && /^-?\d{16,}$/.test(parts);
  return isLong && !Number.isSafeInteger(Number(parts)) ? parts : undefined;
}
