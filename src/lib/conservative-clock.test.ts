import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { ConservativeClock, openConservativeClock } from "./conservative-clock.ts";
import { HandClock } from "./hand-clock.fixture.ts";

const hour = 3_600_000;
const day = 24 * hour;
const today = 1_700_000_000_000;

/** A clock that was right at its start, and a function that lets time pass with a given error. */
function running() {
  const system = new HandClock(today);
  let errorMs = 0;
  const clock = new ConservativeClock({
    now: () => system.now(),
    wall: () => system.wall() + errorMs,
  });
  clock.beginAt(today);
  return (hours: number, aheadMs: number) => {
    errorMs = aheadMs;
    for (let n = 0; n < hours; n++) {
      clock.wall();
      system.pass(hour);
    }
    return clock.wall() - system.wall();
  };
}

function newFile(): string {
  const folder = mkdtempSync(join(tmpdir(), "skein-clock-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  return join(folder, "clock");
}

/** Runs a process that boots at `wall`, and returns the time that it believes at its end. */
async function boot(file: string, wall: number, runMs: number): Promise<number> {
  const system = new HandClock(wall);
  await using clock = await openConservativeClock(file, system);
  clock.beginAt(wall);
  for (let ms = 0; ms < runMs; ms += hour) {
    clock.wall();
    system.pass(hour);
  }
  return clock.wall();
}

test("a jump ahead counts only when it has lasted for a day", () => {
  const errorAfter = running();
  expect(errorAfter(50, 0)).toBe(0);
  expect(errorAfter(23, 365 * day)).toBe(0);
  expect(errorAfter(1, 0)).toBe(0);
  expect(errorAfter(23, 365 * day)).toBe(0);
  expect(errorAfter(3, 365 * day)).toBe(365 * day);
});

test("a jump back counts at once, and holds deletions up for a day at most", () => {
  const errorAfter = running();
  expect(errorAfter(1, -365 * day)).toBe(-365 * day);
  expect(errorAfter(26, 0)).toBe(0);
});

test("an end date counts from before a jump back, until that jump has lasted for a day", () => {
  const system = new HandClock(today);
  let errorMs = 0;
  const wrong = { now: () => system.now(), wall: () => system.wall() + errorMs };
  const clock = new ConservativeClock(wrong);
  clock.beginAt(today);
  const errorAfter = (hours: number, aheadMs: number) => {
    errorMs = aheadMs;
    for (let n = 0; n < hours; n++) {
      clock.wall();
      system.pass(hour);
    }
    return clock.latest() - system.wall();
  };
  expect([errorAfter(2, day), errorAfter(1, 0)]).toEqual([day, 0]);
  expect([errorAfter(23, -day), errorAfter(2, 0), errorAfter(23, -day)]).toEqual([0, 0, 0]);
  expect(errorAfter(2, -day)).toBe(-day);
});

test("a boot with a wrong clock is a jump, however often the process restarts", async () => {
  const file = newFile();
  expect(await boot(file, today, hour)).toBe(today + hour);
  for (const hours of [2, 3, 4]) {
    expect(await boot(file, today + 365 * day + hours * hour, hour)).toBe(today + hours * hour);
  }
});

test("a machine that runs for eight hours a day stays a few days behind", async () => {
  const file = newFile();
  let believed = 0;
  for (let n = 0; n <= 10; n++) believed = await boot(file, today + n * day, 8 * hour);
  expect(believed).toBeGreaterThan(today + 7 * day);
});

test.each(["", "null", '{"ranMs":1,"readings":[]}', '{"ranMs":1,"readings":[[1]]}'])(
  "after the damaged file %j, nothing expires for a day",
  async (text) => {
    const file = newFile();
    writeFileSync(file, text);
    expect(await boot(file, today, hour)).toBe(hour);
    expect(await boot(file, today, 26 * hour)).toBe(today + 26 * hour);
  },
);
