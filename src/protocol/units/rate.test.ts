import * as fc from "fast-check";
import { expect, it } from "vitest";
import { parseRate, rateText } from "./rate.ts";

it.each([
  ["100/1m", 100, 60_000, "100/1m"],
  ["100/m", 100, 60_000, "100/1m"],
  [" 7/1s ", 7, 1_000, "7/1s"],
  ["1/1m30s", 1, 90_000, "1/90s"],
  ["5/0.5s", 5, 500, "5/500ms"],
  ["100/min", 100, 60_000, "100/1m"],
  ["1000 per hour", 1_000, 3_600_000, "1000/1h"],
  ["10r/s", 10, 1_000, "10/1s"],
  ["1.5/sec", 3, 2_000, "3/2s"],
  ["1000000/24h", 1_000_000, 86_400_000, "1000000/1d"],
])("%j is a rate", (text, count, perMs, written) => {
  expect(parseRate(text)).toEqual({ count, perMs });
  expect(rateText({ count, perMs })).toBe(written);
});

it.each([
  "",
  "100",
  "100/",
  "100/60",
  "100/M",
  "1,5/s",
  "-1/s",
  "0/s",
  "1/0s",
  "1000001/s",
  "1/366d",
])("%j is refused with the name of its field", (text) => {
  expect(() => parseRate(text, "--rate")).toThrow(`--rate: "${text}" is not a valid rate.`);
});

it("a rate is read as it is written, and a fraction keeps its pace", async () => {
  const numbers = [fc.integer({ min: 1, max: 1e5 }), fc.integer({ min: 1, max: 864_000 })] as const;
  const property = fc.property(...numbers, (count, perMs) => {
    expect(parseRate(rateText({ count, perMs }))).toEqual({ count, perMs });
    const rate = parseRate(`${count / 100}/${perMs}ms`);
    expect(rate.count * perMs * 100).toBe(count * rate.perMs);
  });
  await fc.assert(property);
});
