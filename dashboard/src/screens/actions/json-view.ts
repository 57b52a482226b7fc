// Converts between the JSON that a person types and the values in a master's views.

import { parseForView } from "../../../../src/values/decode.ts";
import { isRounded } from "../../../../src/text/exact-json.ts";
import { isSameJson } from "../../../../src/values/same-value.ts";

/**
 * A view has a tag in place of a long integer. A small bigint keeps its tag, because its digits would be a number.
 * The quotes inside a string are escaped, so no string can match.
 */
export function textOfView(value: unknown): string {
  const tags = /\{\s*"\$skein": "BigInt",\s*"of": "(-?\d+)"\s*\}/g;
  const shown = (tag: string, digits: string) => (isRounded(digits) ? digits : tag);
  return JSON.stringify(value, null, 2).replace(tags, shown);
}

/** A view has only a reference in place of a large value. */
export const isStoredApart = (value: unknown): boolean =>
  JSON.stringify(value).startsWith('{"stored":{');

/** Compares what was sent with a view of what the job has kept, which is undefined if it could not be read. */
export function compareKept(kept: unknown, json: string): "same" | "other" | "unknown" {
  if (kept === undefined || isStoredApart(kept)) return "unknown";
  return isSameJson(JSON.stringify(kept), JSON.stringify(parseForView(json))) ? "same" : "other";
}
