import { Cron } from "croner";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { calendar, checkCron, warningOf } from "./calendar.ts";
import { readCronExpression, spelledOut } from "./cron-expression.ts";
import { cron } from "./leader.fixture.ts";

const now = Date.UTC(2027, 0);

function read(line: string, zone?: string) {
  const timing = readCronExpression(line, zone);
  if (timing.kind === "cron") checkCron(timing, now);
  return timing;
}

test.each([
  ["5/15 0/6 1/1 * *", "5-59/15 0-23/6 1-31/1 * *"],
  ["0 22-2 * November-Feb FRI-MON", "0 22,23,0,1,2 * NOV,DEC,JAN,FEB FRI,SAT,SUN,MON"],
  ["0 9 * April Monday-friday", "0 9 * APR MON-FRI"],
  ["0 0 1-7 * +*/7", "0 0 1-7 * +*/7"],
  ["0 0 9 * * 2", "0 0 9 * * 2"],
  ["0 15 10 ? * FRI#3", "0 15 10 ? * FRI#3"],
  ["0 0 9 ? * MON/2", "0 0 9 ? * MON-SAT/2"],
  ["0 0 9 ? * FRI-MON", "0 0 9 ? * FRI,SAT,SUN,MON"],
  ["0 0 1 * MON", "0 0 1 * MON"],
  ["0 0/5 14 ? * FRIL *", "0 0-59/5 14 ? * FRIL"],
  ["Mon..Fri *-*-* 09:30:00", "30 9 * * MON-FRI"],
  ["Sat *-*-01..07 18:00", "0 18 1-7 * +SAT"],
  ["*:0/15", "0-59/15 * * * *"],
  ["weekly", "0 0 * * MON"],
])("%j is stored as %j", (line, stored) => {
  expect(read(line)).toEqual(cron(stored, "UTC"));
});

test("a line may name its zone, or an interval", () => {
  for (const line of ["CRON_TZ=Asia/Tokyo 0 9 * * *", "09:00 Asia/Tokyo"]) {
    expect(read(line)).toEqual(cron("0 9 * * *", "Asia/Tokyo"));
  }
  expect(read("@every 1h30m")).toEqual({ kind: "every", everyMs: 5_400_000 });
});

test.each([
  ["H/15 H(2-4) * * *", "UTC", '"*/15 2 * * *"'],
  ["0 0 9 ? * 2 *", "UTC", "MON-FRI"],
  ["0 15 10 ? * 6#3", "UTC", '"0 15 10 ? * FRI#3"'],
  ["0 15 10 ? * 6L", "UTC", '"0 15 10 ? * FRIL"'],
  ["0 0 9 ? * 6-2", "UTC", '"0 0 9 ? * FRI-MON"'],
  ["0 0 9 ? * 7-1", "UTC", '"0 0 9 ? * SAT-SUN"'],
  ["0 0 9 ? * 1/2", "UTC", '"0 0 9 ? * SUN/2"'],
  ["0 9 ? * 6-2 *", "UTC", '"0 9 ? * FRI-MON"'],
  ["0 9 ? * 2-6 *", "UTC", '"0 9 ? * MON-FRI"'],
  ["0 9 ? * 2-6", "UTC", '"0 9 ? * MON-FRI"'],
  ["0 0 */2 * MON", "UTC", '"0 0 */2 * +MON"'],
  ["0 12 * * ? *", "UTC", '"0 12 * * ?"'],
  ["*/90 * * * *", "UTC", "--every"],
  ["TZ=Asia/Tokyo 0 9 * * *", "UTC", "Specify only one"],
  ["0 9 * * *", "BST", "Europe/London"],
  ["0 9 * * *", "est", "America/New_York"],
  ["0 9 * * *", "CEST", "Europe/Berlin"],
])("%j in %s is refused with %j", (line, zone, form) => {
  const hint: unknown = expect.stringContaining(form);
  expect(() => read(line, zone)).toThrow(expect.objectContaining({ code: "invalid", hint }));
});

test("a stored line that Quartz would read differently has a warning", () => {
  expect(warningOf(cron("0 0 9 ? * 2", "UTC"))).toContain("In Quartz");
});

/** A field with the values that it stands for. A range may wrap around, and a step may have only a start. */
function field(min: number, max: number) {
  const value = fc.integer({ min, max });
  const kinds = fc.constantFrom("*", "*/s", "a", "a/s", "a-b", "a-b/s");
  return fc.tuple(kinds, value, value, fc.integer({ min: 1, max: 5 })).map(([kind, a, b, s]) => {
    const first = kind.includes("a") ? a : min;
    const last = kind.includes("b") ? b : kind === "a" ? a : max;
    const all = [first];
    for (let n = first; n !== last;) all.push((n = n === max ? min : n + 1));
    const text = kind.replace("a", `${a}`).replace("b", `${b}`).replace("s", `${s}`);
    return { text, values: all.filter((_, i) => !kind.includes("s") || i % s === 0) };
  });
}

test("a line runs when cron would run it, and what Croner reads already is left alone", async () => {
  const property = fc.property(field(0, 23), field(1, 31), field(0, 6), (hour, day, weekday) => {
    const line = `0 ${hour.text} ${day.text} * ${weekday.text}`;
    if (Cron.validate(line).valid) expect(spelledOut(line)).toBe(line);
    const needsBoth = day.text.startsWith("*") || weekday.text.startsWith("*");
    const isAmbiguous = needsBoth && day.text !== "*" && weekday.text !== "*";
    if (isAmbiguous) expect(() => read(line)).toThrow("either day field");
    const timing = read(isAmbiguous ? `0 ${hour.text} ${day.text} * +${weekday.text}` : line);
    const isDue = (date: Date) => {
      const days = [
        day.values.includes(date.getUTCDate()),
        weekday.values.includes(date.getUTCDay()),
      ];
      return (
        hour.values.includes(date.getUTCHours()) &&
        (needsBoth ? days.every(Boolean) : days.some(Boolean))
      );
    };
    for (let run = 0, wall = now; run < 30 && timing.kind === "cron"; run++) {
      const planned = calendar.after(timing, wall);
      do wall += 3_600_000;
      while (!isDue(new Date(wall)));
      expect(planned, line).toBe(wall);
    }
    expect(timing.kind === "cron" && Cron.validate(timing.cron).valid).toBe(true);
  });
  await fc.assert(property, { numRuns: 150 });
});
