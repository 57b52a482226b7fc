import { expect, test } from "vitest";
import { HandClock } from "../../lib/hand-clock.fixture.ts";
import { Conditions } from "./conditions.ts";
import { wordMs } from "./loads.ts";

const load = { slots: 0, slotsBusy: 0, spoolBytes: 0, memoryFreeMiB: 1, diskFreeBytes: 1 };

test("a worker whose app has stopped wakes the leader only when that is news", () => {
  const clock = new HandClock(0);
  const conditions = new Conditions(clock);
  const wakes = (runsApp: boolean, incarnation = "a") =>
    conditions.take(1, incarnation, { ...load, runsApp });
  expect([wakes(true), wakes(false), wakes(false)]).toEqual([false, true, false]);
  expect([wakes(true), wakes(false), wakes(false, "b")]).toEqual([false, true, true]);
  // Once a report has expired, the leader assumes that the app runs.
  clock.pass(wordMs + 1);
  expect([wakes(false, "b"), wakes(false, "b")]).toEqual([true, false]);
});
