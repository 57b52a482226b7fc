import { expect, test } from "vitest";
import { checkSchedules } from "./schedule-checks.ts";

const now = Date.UTC(2026, 11, 26);

test.each([
  [["2026c", "2026c"], "America/Vancouver", "ok tzdata 2026c"],
  [["2025c"], "America/Vancouver", "warn tzdata 2025c is old"],
  [["2025c"], "UTC", "ok tzdata 2025c is old, but no schedule has a time zone"],
  [
    ["2026c", "2026a"],
    "Asia/Tokyo",
    "warn the masters' tzdata differs: m1 has 2026c, m2 has 2026a",
  ],
  [[undefined], "Asia/Tokyo", ""],
])(
  "masters with the time zone data %j and a schedule in %s give %j",
  (releases, timezone, said) => {
    const masters = releases.map((tzdata, i) => ({ id: `m${i + 1}`, tzdata }));
    const results = checkSchedules(masters, [{ name: "s", timezone }], now);
    expect(results.map(({ level, what }) => `${level} ${what}`).join()).toBe(said);
  },
);

test("a schedule with a warning is named", () => {
  const results = checkSchedules([], [{ name: "s", timezone: "BST", warning: "It is odd." }], now);
  expect(results).toMatchObject([{ check: "schedules", level: "warn", why: "s: It is odd." }]);
});
