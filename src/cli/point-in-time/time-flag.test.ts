import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { parsePointInTime, parseSince } from "./time-flag.ts";

beforeEach(() => void vi.stubEnv("TZ", "Europe/Berlin"));
afterEach(() => void vi.unstubAllEnvs());

const read = (text: string, now = "2026-11-17T15:00:00+01:00") =>
  parsePointInTime(text, "--at", Date.parse(now));
const iso = (text: string) => new Date(text).toISOString();

test.each([
  ["14:03", "2026-11-17T14:03+01:00"],
  ["9:05:30", "2026-11-17T09:05:30+01:00"],
  ["15:00", "2026-11-17T15:00+01:00"],
  ["23:30", "2026-11-16T23:30+01:00"],
  ["2h", "2026-11-17T13:00+01:00"],
  ["1h30m ago", "2026-11-17T13:30+01:00"],
  ["5 minutes ago", "2026-11-17T14:55+01:00"],
  ["now-1hour", "2026-11-17T14:00+01:00"],
  ["2pm", "2026-11-17T14:00+01:00"],
  ["Yesterday 12:30 AM", "2026-11-16T00:30+01:00"],
  ["2026-11-17 05:40:00 UTC", "2026-11-17T05:40Z"],
  ["now", "2026-11-17T15:00+01:00"],
  ["yesterday 14:03", "2026-11-16T14:03+01:00"],
  [" 2026-07-01  14:03 ", "2026-07-01T14:03+02:00"],
  ["2026-11-15", "2026-11-15T00:00+01:00"],
  ["2026-11-17 08:03-05:00", "2026-11-17T13:03Z"],
  ["2026-11-17T13:03:00.250Z", "2026-11-17T13:03:00.250Z"],
])("%j means %s", (text, time) => {
  expect(read(text)).toBe(iso(time));
});

test("the id of an event or an incident is passed on", () => {
  expect([read("4711.2"), read("4711")]).toEqual(["4711.2", "4711"]);
});

test.each([
  "",
  "0",
  "noon",
  "25:00",
  "14:60",
  "2026-02-30 10:00",
  "13pm",
  "today 14",
  "17.11.2026",
])("%j is refused, with the forms that work", (text) => {
  expect(() => read(text)).toThrow(
    expect.objectContaining({ code: "usage", hint: expect.stringContaining("14:03, 2h") }),
  );
});

test("the abbreviation of a zone is refused, with the form that works", () => {
  const hint: unknown = expect.stringContaining("+01:00");
  expect(() => read("2026-11-17 14:03 IST")).toThrow(expect.objectContaining({ hint }));
});

test("logs take the same times, and a day alone is one in UTC", () => {
  const since = (text: string) =>
    new Date(parseSince(text, Date.UTC(2026, 10, 17, 14))).toISOString();
  expect(["1h30m", "2pm", "2026-11-15", "1794920400"].map(since)).toEqual(
    ["2026-11-17T12:30Z", "2026-11-17T13:00Z", "2026-11-15T00:00Z", "2026-11-17T13:00Z"].map(iso),
  );
});

test("the future is refused", () => {
  expect(() => read("2026-11-17 15:01")).toThrow('--at: "2026-11-17 15:01" is in the future.');
});

test("a time that the clocks skipped is refused, and does not mean the day before", () => {
  for (const text of ["02:30", "2026-03-29 02:30"]) {
    expect(() => read(text, "2026-03-29T09:00+02:00")).toThrow("the clocks moved forward");
  }
  expect(read("02:30", "2026-03-29T01:00+01:00")).toBe(iso("2026-03-28T02:30+01:00"));
});

test("a bare time that happened twice means the more recent one", () => {
  expect(read("02:30", "2026-10-25T09:00+01:00")).toBe(iso("2026-10-25T02:30+01:00"));
  expect(read("02:30", "2026-10-25T02:10+01:00")).toBe(iso("2026-10-25T02:30+02:00"));
});

test("a time with a date that happened twice is refused, with both ways to write it", () => {
  const hint =
    "Use 2026-10-25T02:30:00+02:00 for the first occurrence, or 2026-10-25T02:30:00+01:00 for the second.";
  expect(() => read("2026-10-25 02:30")).toThrow(expect.objectContaining({ hint }));
});
