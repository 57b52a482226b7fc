import { decode, encode } from "@msgpack/msgpack";
import fc from "fast-check";
import { expect, test } from "vitest";
import { ExactDecoder, ExactEncoder, isFragile } from "./msgpack.ts";
import { anyText, oddNumber } from "./odd-values.fixture.ts";

const again = (value: unknown) => new ExactDecoder().decode(new ExactEncoder().encode(value));
const settings = { numRuns: 2_000 };

test("any UTF-16 string comes back unchanged, as a value and as a key", () => {
  const property = fc.property(anyText, anyText, (key, text) => {
    expect(again([text, { [`${key}.`]: text }])).toStrictEqual([text, { [`${key}.`]: text }]);
  });
  fc.assert(property, settings);
});

test("any number comes back unchanged", () => {
  fc.assert(
    fc.property(oddNumber, (value) => Object.is(again(value), value)),
    settings,
  );
});

test("a text is called fragile exactly if the library alone changes it", () => {
  const property = fc.property(anyText, (text) => {
    expect(isFragile(text)).toBe(decode(encode(text)) !== text);
    if (!isFragile(text)) expect(new ExactEncoder().encode(text)).toEqual(encode(text));
  });
  fc.assert(property, settings);
});

test("a key that could not be decoded is not encoded", () => {
  expect(() => again(JSON.parse('[{"__proto__":1}]'))).toThrow("cannot be stored");
});
