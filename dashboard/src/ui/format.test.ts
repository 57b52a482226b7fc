import { expect, test } from "vitest";
import { wholePercents } from "./format.ts";

test("shares of one whole add up to 100 when they are rounded", () => {
  expect(wholePercents([1, 1, 1])).toEqual([34, 33, 33]);
  expect(wholePercents([5, 5, 90])).toEqual([5, 5, 90]);
  expect(wholePercents([3, 3, 2]).reduce((a, b) => a + b)).toBe(100);
  expect(wholePercents([0, 7])).toEqual([0, 100]);
});

test("nothing has no shares", () => {
  expect(wholePercents([0, 0])).toEqual([0, 0]);
});
