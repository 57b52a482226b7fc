import { expect, test } from "vitest";
import { clockTime, downloadName, spanText, wholePercents } from "./format.ts";

test("shares of one whole add up to 100 when they are rounded", () => {
  expect(wholePercents([1, 1, 1])).toEqual([34, 33, 33]);
  expect(wholePercents([5, 5, 90])).toEqual([5, 5, 90]);
  expect(wholePercents([3, 3, 2]).reduce((a, b) => a + b)).toBe(100);
  expect(wholePercents([0, 7])).toEqual([0, 100]);
});

test("a time of day has 24 hours and two digits in each part", () => {
  expect(clockTime(new Date(2026, 0, 2, 0, 4, 5).getTime())).toBe("00:04:05");
  expect(clockTime(new Date(2026, 0, 2, 23, 59, 0).toISOString())).toBe("23:59:00");
});

test("nothing has no shares", () => {
  expect(wholePercents([0, 0])).toEqual([0, 0]);
});

test("a span within one second is shown as one moment", () => {
  const since = "2026-01-02T06:11:19.100Z";
  expect(spanText(since, "2026-01-02T06:11:19.900Z")).not.toContain(" to ");
  expect(spanText(since, "2026-01-02T06:11:20.000Z")).toContain(" to ");
});

test("files of the same name in two folders are saved under two names", () => {
  const names = ["left/img1.png", "right/img1.png", "img1.png"].map(downloadName);
  expect(names).toEqual(["left_img1.png", "right_img1.png", "img1.png"]);
});
