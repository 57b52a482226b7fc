import { expect, test } from "vitest";
import { allocate, bytesOf, copyAs } from "./arrays.ts";

test("only a large array gets memory that goes back to the system", () => {
  expect(allocate(Float64Array, 100).buffer).toHaveProperty("resizable", false);
  const large = allocate(Float64Array, 100_000);
  expect(large.buffer).toHaveProperty("resizable", true);
  expect(large).toHaveLength(100_000);
  expect(large.every((value) => value === 0)).toBe(true);
});

test.each([0, 3, 100_000])("%i numbers are copied from bytes that are not aligned", (length) => {
  const numbers = Float64Array.from({ length }, (_, i) => i + 0.5);
  const bytes = new Uint8Array(1 + numbers.byteLength).subarray(1);
  bytes.set(bytesOf(numbers));
  const copy = copyAs(Float64Array, bytes);
  bytes.fill(0);
  expect(copy.join()).toBe(numbers.join());
});
