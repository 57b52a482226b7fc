// Strings and numbers that codecs tend to change.

import * as fc from "fast-check";

/** Halves of surrogate pairs, a whole one, the marks of decoders, and the edges of each length in UTF-8. */
export const oddPieces = [
  ..."\ud83c \udf89 \udbff \udc00 🎉 \ufeff \ufffd \uffff \ud7ff \ue000 \u202e".split(" "),
  ..."\0\n\u007f\u0080\u07ff\u0800\"\\'%é€".split(""),
];

const piece = fc.oneof(
  fc.constantFrom(...oddPieces),
  fc.integer({ min: 0, max: 0xffff }).map((unit) => String.fromCharCode(unit)),
  fc.constantFrom("a", "some plain words "),
);

/** Up to 300 arbitrary code units, often after a byte order mark. */
export const anyText: fc.Arbitrary<string> = fc
  .tuple(fc.constantFrom("", "", "\ufeff"), fc.array(piece, { maxLength: 120, size: "max" }))
  .map(([start, pieces]) => (start + pieces.join("")).slice(0, 300));

export const oddNumbers = [
  ...[0, -0, 1, -1, 0.1, 1e21, 5e-324, Number.MAX_VALUE],
  ...[7, 8, 16, 31, 32, 53, 63, 64].flatMap((bits) => [2 ** bits - 1, 2 ** bits, -(2 ** bits) - 1]),
];

export const oddNumber: fc.Arbitrary<number> = fc.oneof(
  fc.constantFrom(...oddNumbers, NaN, Infinity, -Infinity),
  fc.double(),
  fc.maxSafeInteger(),
);
