import { expect, test } from "vitest";
import { isRetryAfter, RetryAfter, type RetryTime } from "./retry-after.ts";

const now = Date.UTC(2026, 10, 6, 8, 49, 7);

test.each<[RetryTime, number | undefined]>([
  [1_500, 1_500],
  ["120", 120_000],
  [" 0.5 ", 500],
  ["1h30m", 5_400_000],
  ["Fri, 06 Nov 2026 08:49:37 GMT", 30_000],
  ["Friday, 06-Nov-26 08:49:37 GMT", 30_000],
  ["Fri Nov  6 08:49:37 2026", 30_000],
  ["2026-11-06T09:49:37+01:00", 30_000],
  [new Date(now + 30_000), 30_000],
  [new Date(0), 0],
  ["31536000", 86_400_000],
  [Infinity, 86_400_000],
  [null, undefined],
  ["", undefined],
  ["soon 1", undefined],
  ["-5", undefined],
  [NaN, undefined],
  [new Date(NaN), undefined],
])("a retry after %j waits %j ms", (when, afterMs) => {
  expect(new RetryAfter(when, undefined, now).afterMs).toBe(afterMs);
});

test("another library's error of the same name asks for nothing", () => {
  expect(isRetryAfter(new RetryAfter("1s", { pauseKey: true }, now))).toBe(true);
  expect(isRetryAfter(Object.assign(new Error("busy"), { name: "RetryAfter" }))).toBe(false);
});
