import * as fc from "fast-check";
import { expect, test } from "vitest";
import { jsonBytes } from "./json-bytes.ts";

const read = (value: unknown): unknown => JSON.parse(Buffer.from(jsonBytes(value)).toString());

test("columns become arrays of numbers, and the rest is what JSON.stringify says", () => {
  const plain = { name: 'a "wörker" 🦢', none: null, list: [{ slot: 1 }], empty: {} };
  const value = { ...plain, bars: { lane: Uint32Array.of(0, 9, 10, 4_294_967_295) } };
  expect(read(value)).toEqual({ ...plain, bars: { lane: [0, 9, 10, 4_294_967_295] } });
  expect(read({ states: new Uint8Array(0) })).toEqual({ states: [] });
});

test("numbers are given to a hundredth, whatever their size and sign", async () => {
  const column = Float64Array.of(0.1, -0.1, 12.34, 99.999, -0.001, 1e15 + 0.5, -2_147_483_648.25);
  expect(read(column)).toEqual([0.1, -0.1, 12.34, 100, 0, 1e15 + 0.5, -2_147_483_648.25]);
  await fc.assert(
    fc.property(fc.array(fc.integer({ min: -(2 ** 40), max: 2 ** 40 })), (hundredths) => {
      const column = Float64Array.from(hundredths, (one) => one / 100);
      expect(read(column)).toEqual(Array.from(column, (one) => one + 0));
    }),
  );
});
