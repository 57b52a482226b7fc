import { expect, test } from "vitest";
import {
  age,
  count,
  duration,
  lasting,
  listed,
  plural,
  shortId,
  sizeText,
  took,
} from "./format.ts";

test("times, sizes and counts read as people write them", () => {
  const times = [0, 4.4, 400, 9_940, 12_000, 59_600, 130_000, 11_100_000, 187_200_000];
  expect(times.map(duration)).toEqual([
    "0 ms",
    "4 ms",
    "0.4 s",
    "9.9 s",
    "12 s",
    "1m",
    "2m 10s",
    "3h 5m",
    "2d 4h",
  ]);
  expect([0, 1_000, 1_536, 12 * 2 ** 30].map(sizeText)).toEqual([
    "0 B",
    "1000 B",
    "1.5 KiB",
    "12 GiB",
  ]);
  expect([0, 999, 1_000, 1_234_567].map(count)).toEqual(["0", "999", "1,000", "1,234,567"]);
  expect(shortId("4f2a91c0d1e2f3a4")).toBe("4f2a91c0");
});

test("an age is rounded down, an estimate up, and an outage keeps its tenths", () => {
  expect([3_900, 119_000, 7_199_000, 172_800_000].map(age)).toEqual(["3 s", "1m", "1h", "2d"]);
  expect([999, 3_100, 121_000].map(lasting)).toEqual(["less than a second", "4 s", "3 min"]);
  expect([40, 9_960, 41_300, 75_000].map(took)).toEqual(["0.1 s", "10 s", "41 s", "1m 15s"]);
});

test("only the whole part of a number is grouped", () => {
  expect([-1_234, 1_234.5678].map(count)).toEqual(["-1,234", "1,234.568"]);
  expect([plural(1, "task"), plural(1_000, "task")]).toEqual(["1 task", "1,000 tasks"]);
});

test("a long list names its first members and counts the rest", () => {
  expect(listed(["a", "b"], 2)).toBe("a, b");
  expect(listed(["a", "b", "c"], 2)).toBe("a, b and 1 more");
});
