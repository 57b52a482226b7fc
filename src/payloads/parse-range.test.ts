import * as fc from "fast-check";
import { expect, test } from "vitest";
import { parseRange } from "./parse-range.ts";

const place = fc.oneof(fc.nat(12).map(BigInt), fc.constant(2n ** 63n - 1n));
const unit = fc.constantFrom("bytes", "Bytes");

test("a range selects the bytes that RFC 9110 says", async () => {
  const ends = fc.tuple(fc.option(place), fc.option(place));
  const property = fc.property(unit, ends, fc.nat(10), (bytes, [first, last], size) => {
    const range = parseRange(`${bytes}=${first ?? ""}-${last ?? ""}`, size);
    if (first === null ? last === null : last !== null && last < first) return range === undefined;
    const wanted = Array.from({ length: size }, (_, at) => at).filter((at) =>
      first === null ? size - at <= (last ?? 0n) : at >= first && at <= (last ?? at),
    );
    const [start] = wanted;
    expect(range).toEqual(start === undefined ? "outside" : { start, end: start + wanted.length });
    return true;
  });
  await fc.assert(property, { numRuns: 1_000 });
});

test("no header selects bytes outside the file", async () => {
  const header = fc.stringMatching(/^bytes=[-0-9, .e+x]{0,8}$/);
  const property = fc.property(header, fc.nat(100), (text, size) => {
    const range = parseRange(text, size);
    if (typeof range !== "object") return true;
    const { start, end } = range;
    return [start, end].every(Number.isInteger) && start >= 0 && start < end && end <= size;
  });
  await fc.assert(property, { numRuns: 1_000 });
});
