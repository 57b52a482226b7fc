import { expect, test } from "vitest";
import { graceMsAmong, graceMsOf } from "./grace-flag.ts";

test("the grace is ten seconds unless it is given, and 0 does not mean for ever", () => {
  expect([undefined, "5m", "0"].map((grace) => graceMsOf({ grace }))).toEqual([10_000, 300_000, 1]);
  expect(graceMsAmong(["--cpus", "2", "--grace", "1m"])).toBe(60_000);
});

test.each(["30", "soon", "2d"])("a grace of %s is refused", (grace) => {
  expect(() => graceMsOf({ grace })).toThrow("--grace");
});
