import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { sentenceTime, withLocalTimes } from "./local-times.ts";

const noon = Date.parse("2026-11-17T12:00:00.750Z");

beforeEach(() => void vi.stubEnv("TZ", "Asia/Tokyo"));
afterEach(() => void vi.unstubAllEnvs());

test("times in a sentence follow the reader's clock, and get a date on another of the reader's days", () => {
  const sentence = `From ${sentenceTime(noon)} to ${sentenceTime(noon + 4 * 3_600_000)}.`;
  expect(sentence).toBe("From 2026-11-17T12:00:00Z to 2026-11-17T16:00:00Z.");
  expect(withLocalTimes(sentence, noon)).toBe("From 21:00:00 to 18 Nov 01:00:00.");
  expect(withLocalTimes("ana paused it at 10:40:00 UTC.", noon)).toBe("ana paused it at 19:40:00.");
});

test.each(["2026-19-45T12:00:00Z", "77:00:00 UTC", "2026-11-17 10:40:00 UTC"])(
  "%s stays as it is",
  (text) => {
    expect(withLocalTimes(text, noon)).toBe(text);
  },
);
