import { expect, test } from "vitest";
import { aheadAfter } from "./clock.ts";

const second = Date.parse("Thu, 17 Dec 2026 09:00:00 GMT");

test("a clock that may be right is taken for right", () => {
  expect(aheadAfter(0, second, second + 200, second + 900)).toBe(0);
  expect(aheadAfter(0, Number.NaN, 1, 2)).toBe(0);
});

test("a clock that is behind or ahead is known to within the answer's second", () => {
  const behind = aheadAfter(0, second, second - 180_000, second - 179_950);
  expect(behind).toBeGreaterThanOrEqual(179_950);
  expect(behind).toBeLessThanOrEqual(181_000);
  const ahead = aheadAfter(0, second, second + 60_000, second + 60_050);
  expect(ahead).toBeGreaterThanOrEqual(-60_050);
  expect(ahead).toBeLessThanOrEqual(-59_000);
  // The offset shrinks again once the local clock is corrected.
  expect(aheadAfter(behind, second, second + 300, second + 350)).toBe(700);
});
