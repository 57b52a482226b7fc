import { decode, encode } from "@msgpack/msgpack";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { BoundedDecoder, ExactDecoder, ExactEncoder, isFragile } from "./msgpack.ts";
import { anyText, oddNumber } from "./odd-values.fixture.ts";

const again = (value: unknown) => new ExactDecoder().decode(new ExactEncoder().encode(value));
const settings = { numRuns: 2_000 };

test("any UTF-16 string comes back unchanged, as a value and as a key", async () => {
  const property = fc.property(anyText, anyText, (key, text) => {
    expect(again([text, { [`${key}.`]: text }])).toStrictEqual([text, { [`${key}.`]: text }]);
  });
  await fc.assert(property, settings);
});

test("a bounded decoder has its entire budget for each message, and rejects trailing bytes", () => {
  const decoder = new BoundedDecoder(1_000, () => expect.unreachable("too large"));
  const message = [1, 2, "x".repeat(9_000)];
  for (let n = 0; n < 9; n++) expect(decoder.decode(encode(message))).toEqual(message);
  expect(() => decoder.decode(encode(Array(9).fill(0)))).toThrow("too large");
  expect(() => decoder.decode(Buffer.concat([encode(message), encode(1)]))).toThrow("Extra");
});

test("any number comes back unchanged", async () => {
  await fc.assert(
    fc.property(oddNumber, (value) => Object.is(again(value), value)),
    settings,
  );
});

test("a text is called fragile exactly if the library alone changes it", async () => {
  const property = fc.property(anyText, (text) => {
    expect(isFragile(text)).toBe(decode(encode(text)) !== text);
    if (!isFragile(text)) expect(new ExactEncoder().encode(text)).toEqual(encode(text));
  });
  await fc.assert(property, settings);
});

test("a key that could not be decoded is not encoded", () => {
  expect(() => again(JSON.parse('[{"__proto__":1}]'))).toThrow("cannot be stored");
});
