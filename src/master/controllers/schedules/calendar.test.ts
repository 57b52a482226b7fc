import { expect, test } from "vitest";
import { calendar, checkCron } from "./calendar.ts";
import { cron } from "./leader.fixture.ts";

const berlin = "Europe/Berlin";
const newYork = "America/New_York";
/** Its clocks change by half an hour. */
const lordHowe = "Australia/Lord_Howe";

// Each row has a cron expression, its zone, a moment before the clocks change, and the runs that follow, in UTC.
test.each([
  // A time that does not exist runs when the gap ends.
  ["30 2 * * *", berlin, "2027-03-27T12:00", "28T01:00 29T00:30"],
  ["30 2 * * *", newYork, "2027-03-13T12:00", "14T07:00 15T06:30"],
  ["15 2 * * *", lordHowe, "2027-10-02T12:00", "02T15:30 03T15:15"],
  ["30 2,14 * * *", berlin, "2027-03-27T23:00", "28T01:00 28T12:30 29T00:30"],
  ["30 23 * * *", "America/Nuuk", "2027-03-27T12:00", "28T01:00 29T00:30"],
  ["0,30 23 * * SAT", "America/Nuuk", "2027-03-27T12:00", "28T01:00 04T00:00"],
  ["0 0,23 * * *", "America/Nuuk", "2027-03-27T12:00", "28T01:00 29T00:00"],
  // A time that exists twice runs the first time.
  ["30 2 * * *", berlin, "2027-10-30T12:00", "31T00:30 01T01:30"],
  ["30 1 * * *", newYork, "2027-11-06T12:00", "07T05:30 08T06:30"],
  ["45 1 * * *", lordHowe, "2027-04-03T12:00", "03T14:45 04T15:15"],
  ["30 2,14 * * *", berlin, "2027-10-30T23:00", "31T00:30 31T13:30 01T01:30"],
  // Steps keep their pace.
  ["*/30 * * * *", berlin, "2027-03-28T00:00", "28T00:30 28T01:00 28T01:30"],
  ["*/30 * * * *", berlin, "2027-10-31T00:00", "31T00:30 31T01:00 31T01:30 31T02:00"],
  ["*/30 * * * *", newYork, "2027-03-14T06:00", "14T06:30 14T07:00 14T07:30"],
  ["*/30 * * * *", newYork, "2027-11-07T05:00", "07T05:30 07T06:00 07T06:30 07T07:00"],
  ["*/30 * * * *", lordHowe, "2027-10-02T14:30", "02T15:00 02T15:30 02T16:00"],
  ["*/30 * * * *", lordHowe, "2027-04-03T14:00", "03T14:30 03T15:00 03T15:30"],
  ["30 2 * * *", "UTC", "2027-03-27T12:00", "28T02:30 29T02:30"],
])("%s in %s runs after %s at %s", (text, zone, from, expected) => {
  const timing = cron(text, zone);
  let wall = Date.parse(`${from}Z`);
  for (const [i, time] of expected.split(" ").entries()) {
    const next = calendar.after(timing, wall);
    expect(calendar.text(next).slice(8, 16)).toBe(time);
    // A leader that is elected between two runs, even in the repeated hour, must agree about both.
    const between = i === 0 ? [] : [wall, wall + 1, wall + 1_799_000, wall + 3_599_000, next - 1];
    for (const at of between.filter((one) => one < next)) {
      expect([calendar.latest(timing, at), calendar.after(timing, at)]).toEqual([wall, next]);
    }
    wall = next;
  }
});

test("in every zone, a fixed time runs when Intl's clock first reaches it", () => {
  const [quarterMs, weekMs] = [900_000, 7 * 86_400_000];
  let changes = 0;
  for (const timeZone of Intl.supportedValuesOf("timeZone")) {
    const format = new Intl.DateTimeFormat("sv", {
      timeZone,
      dateStyle: "short",
      timeStyle: "short",
    });
    const clock = (wall: number) => Date.parse(`${format.format(wall)}Z`);
    const isSteady = (wall: number, ms: number) => clock(wall + ms) - clock(wall) === ms;
    const check = (local: number, from: number) => {
      const date = new Date(local);
      const timing = cron(`${date.getUTCMinutes()} ${date.getUTCHours()} * * *`, timeZone);
      let due = from;
      while (clock(due) < local) due += quarterMs;
      const found = [calendar.after(timing, from), calendar.latest(timing, due + 4 * quarterMs)];
      expect(found, `${timing.cron} in ${timeZone}`).toEqual([due, due]);
    };
    const start = Date.UTC(2027, 0);
    check(clock(start), start - quarterMs);
    for (let week = start; week < Date.UTC(2028, 0); week += weekMs) {
      if (isSteady(week, weekMs)) continue;
      changes++;
      let last = week;
      for (const ms of [24 * quarterMs, quarterMs]) while (isSteady(last, ms)) last += ms;
      for (const n of [0, 1, 2, 5]) check(clock(last) + n * quarterMs, last - quarterMs);
    }
  }
  expect(changes).toBeGreaterThan(100);
});

test.each([
  ["61 * * * *", "UTC", '"61 * * * *" is not a valid cron expression: 61 is not a minute.'],
  ["0 0 * * FOO", "UTC", "FOO is not a day of the week."],
  ["*/0 * * * *", "UTC", "*/0 is not a valid list, range or step for a minute."],
  ["* * *", "UTC", "it needs 5 fields, or 6 with seconds first, but has 3."],
  ["0 0 0 1 1 * 2030", "UTC", "but has 7."],
  ["@reboot", "UTC", "the valid names are @hourly, @daily"],
  ["2030-01-01T00:00:00", "UTC", "it contains a colon."],
  ["\u001b[2J * * * *", "UTC", "not printable ASCII."],
  ["0 0 31 2 *", berlin, '"0 0 31 2 *" never matches any date.'],
  ["* * * * *", "Mars/X", 'Unknown time zone "Mars/X".'],
  ["* * * * *", "+02:00", 'Unknown time zone "+02:00".'],
  ["* * * * *", "", 'Unknown time zone "".'],
])("%j in %j is refused", (text, zone, message) => {
  expect(() => checkCron(cron(text, zone), Date.UTC(2027, 0))).toThrow(message);
});

test.each(["@daily", "*/10 * * * * *", "0 0 L * *", "0 0 29 2 *", "0 9 * * mon-fri"])(
  "%s is accepted",
  (text) => expect(() => checkCron(cron(text, berlin), Date.UTC(2027, 0))).not.toThrow(),
);
