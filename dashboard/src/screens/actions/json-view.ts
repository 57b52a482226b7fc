// Converts between the JSON that a person types and the values in a master's views.

import { parseForView } from "../../../../src/protocol/data/decode.ts";
import { isRounded } from "../../../../src/protocol/data/exact-json.ts";

/**
 * A view has a tag in place of a long integer. A small bigint keeps its tag, because its digits would be a number.
 * The quotes inside a string are escaped, so no string can match.
 */
export function textOfView(value: unknown): string {
  const tags = /\{\s*"\$skein": "BigInt",\s*"of": "(-?\d+)"\s*\}/g;
  const shown = (tag: string, digits: string) => (isRounded(digits) ? digits : tag);
  return JSON.stringify(value, null, 2).replace(tags, shown);
}

/** Whether a master's view shows this JSON. */
export function isViewOf(value: unknown, json: string): boolean {
  return JSON.stringify(value) === JSON.stringify(parseForView(json));
}
