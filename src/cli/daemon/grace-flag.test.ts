import { expect, test } from "vitest";
import { graceMsAmong, graceMsOf, withGrace } from "./grace-flag.ts";

test("the grace is ten seconds unless it is given, and 0 does not mean for ever", () => {
  expect([undefined, "5m", "0"].map((grace) => graceMsOf({ grace }))).toEqual([10_000, 300_000, 1]);
  expect(graceMsAmong(["--cpus", "2", "--grace", "1m"])).toBe(60_000);
});

test.each(["30", "soon", "2d"])("a grace of %s is refused", (grace) => {
  expect(() => graceMsOf({ grace })).toThrow("--grace");
});

test("SKEIN_GRACE stands in for --grace, and an error names it", () => {
  expect(graceMsAmong([], { SKEIN_GRACE: "2m" })).toBe(120_000);
  expect(graceMsOf(withGrace({ grace: "1s" }, { SKEIN_GRACE: "soon" }))).toBe(1_000);
  expect(() => withGrace({}, { SKEIN_GRACE: "soon" })).toThrow("SKEIN_GRACE");
});
