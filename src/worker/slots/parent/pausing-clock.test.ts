import { expect, test } from "vitest";
import { HandClock } from "../../../lib/hand-clock.fixture.ts";
import { inspectorHeartbeatMs } from "../common/wire.ts";
import { PausingClock } from "./pausing-clock.ts";

function world() {
  const real = new HandClock();
  const clock = new PausingClock(real);
  const timer = { hasFired: false };
  clock.after(10_000, () => (timer.hasFired = true));
  const respondFor = (ms: number) => {
    for (let passed = 0; passed < ms; passed += inspectorHeartbeatMs) {
      clock.heard(true);
      real.pass(inspectorHeartbeatMs);
    }
  };
  return { real, clock, timer, respondFor };
}

test("an open inspector delays no timer while the process responds", () => {
  const { timer, respondFor } = world();
  respondFor(10_000);
  expect(timer.hasFired).toBe(true);
});

test("a timer waits out a breakpoint, and then runs for the rest of its time", () => {
  const { real, timer, respondFor } = world();
  respondFor(4_000);
  real.pass(600_000);
  respondFor(5_000);
  expect(timer.hasFired).toBe(false);
  respondFor(1_000);
  expect(timer.hasFired).toBe(true);
});

test("silence counts again once the inspector is closed", () => {
  const { real, clock, timer } = world();
  clock.heard(true);
  clock.heard(false);
  real.pass(10_000);
  expect(timer.hasFired).toBe(true);
});
