import * as fc from "fast-check";
import { expect, test } from "vitest";
import { parseFilter } from "../filter.ts";
import { parseWhen } from "../point-in-time/as-of.ts";
import { exactTime } from "./time.ts";

test("a time is the same in each program's spelling, for the API and for a filter", async () => {
  const offsets = fc.integer({ min: -48, max: 56 }).map((quarters) => quarters * 15);
  const property = fc.property(fc.nat(4e9), offsets, (seconds, minutes) => {
    const date = new Date(seconds * 1_000);
    const local = new Date(date.getTime() + minutes * 60_000).toISOString().slice(0, 19);
    const size = new Date(Math.abs(minutes) * 60_000).toISOString().slice(11, 16);
    const offset = `${minutes < 0 ? "-" : "+"}${size}`;
    const [weekday = "", day, month, year, clock] = date.toUTCString().split(" ");
    const texts = [
      date.toISOString(),
      date.toISOString().replaceAll(/[-:]|\.000/g, ""),
      date.toUTCString(),
      `${local}${offset}`,
      `${local.replace("T", " ")}.000000${offset.replace(":00", "")}`,
      `${local.replace("T", " ")} ${offset.replace(":", "")} ABC`,
      `${weekday.slice(0, 3)} ${date.toISOString().slice(0, 10)} ${clock} UTC`,
      `${weekday.slice(0, 3)} ${month} ${day} ${clock} UTC ${year}`,
      `@${seconds}`,
    ];
    for (const text of texts) {
      expect(parseWhen(text), text).toEqual({ wall: date.getTime() });
      expect(parseFilter("jobs", `created>"${text}"`, 0)).toMatchObject([{ at: date.getTime() }]);
    }
  });
  await fc.assert(property);
});

test.each([
  "2026-11-17 14:03",
  "2026-11-17 14:03 BST",
  "2026-02-30T00:00Z",
  "2026-11-17T24:01Z",
  "2026-11-17T14:60Z",
  "17 Foo 2026 14:03 GMT",
])("%j is no exact time", (text) => {
  expect(exactTime(text)).toBeUndefined();
});
