// Estimates the heap that JSON will take once it is parsed, without parsing it. The length alone says little: a string
// takes about as much as its text, but `{},` takes 64 bytes. The figures are upper bounds for V8 on 64 bits.

import { stringEnd } from "../../../text/exact-json.ts";

/** Each character is stored in the source text, in a parsed string, and often again when the value is serialized. */
const charBytes = 3;
const itemBytes = 16;
const stringBytes = 16;
const containerBytes = 56;
/** Objects with the same keys in the same order share hidden classes. Each other key adds one. */
const classBytes = 128;
/** V8 stops sharing hidden classes once one of them has transitions for about 1,500 different keys. */
const sharedClassesMax = 1_000;
/** A key such as "34" gives its object an array of that length. */
const indexBytes = 256;

/** The cost per character of the worst text that a parser would keep reading, which repeats `{"1":`. */
export const parseCostPerCharMax =
  (containerBytes + stringBytes + indexBytes + classBytes) / '{"1":'.length + charBytes;

/** The hash of the keys so far, for each open object. Deeper levels wrap around, which only raises the estimate. */
const shapes = new Int32Array(256);

export function parseCost(json: string): number {
  const known = new Set<number>();
  let cost = charBytes * json.length;
  let depth = 0;
  let keyAt = 0;
  let hasIndex = false;
  for (let at = 0; at < json.length; at++) {
    const char = json[at];
    if (char === '"') {
      cost += stringBytes;
      keyAt = at + 1;
      at = stringEnd(json, at) - 1;
    } else if (char === ",") cost += itemBytes;
    else if (char === "[" || char === "{") {
      cost += containerBytes;
      shapes[++depth & 255] = 0;
      hasIndex = false;
    } else if (char === "]" || char === "}") {
      depth--;
      hasIndex = false;
    } else if (char === ":") {
      if (!hasIndex && mayBeIndex(json[keyAt] ?? "")) {
        cost += indexBytes;
        hasIndex = true;
      }
      const shape = hashOn(shapes[depth & 255] ?? 0, json, keyAt, at);
      shapes[depth & 255] = shape;
      keyAt = at;
      if (known.has(shape)) continue;
      cost += classBytes;
      if (known.size < sharedClassesMax) known.add(shape);
    }
  }
  return cost;
}

/** A backslash may begin an escaped digit. */
function mayBeIndex(first: string): boolean {
  return (first >= "0" && first <= "9") || first === "\\";
}

/** FNV-1a. */
function hashOn(hash: number, text: string, from: number, to: number): number {
  for (let at = from; at < to; at++) hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193);
  return hash;
}
