import { expect, test } from "vitest";
import { Deadline, IdleBackoff, IdleTimer, onEveryTick } from "./deadline.ts";
import { HandClock } from "./hand-clock.fixture.ts";

test("periodic checks share their wake-ups, whenever they began", () => {
  const clock = new HandClock();
  let calls = 0;
  for (const periodMs of [1_000, 1_000, 5_000]) {
    clock.pass(130);
    onEveryTick(clock, periodMs, () => calls++);
  }
  clock.pass(10_000);
  expect([calls, clock.wakeUps]).toEqual([22, 10]);
});

test("a deadline fires once, at the earliest time that was asked for", () => {
  const clock = new HandClock();
  const fired: number[] = [];
  const deadline = new Deadline(clock, () => fired.push(clock.now()));
  for (const ms of [500, 200, 900]) deadline.within(ms);
  clock.pass(1_000);
  deadline.stop();
  deadline.within(1);
  clock.pass(1_000);
  expect(fired).toEqual([200]);
});

test("an event that is handled between a stall and the timer does not hide the stall", () => {
  const clock = new HandClock();
  const lateness: number[] = [];
  const deadline = new Deadline(clock, (lateMs) => lateness.push(lateMs));
  deadline.within(1_000);
  clock.stall(9_000);
  deadline.byTick(250);
  clock.pass(1_000);
  expect(lateness).toEqual([8_000]);
});

test("a poll backs off while nothing happens, and is due as soon as something does", () => {
  const clock = new HandClock();
  const backoff = new IdleBackoff(clock, 10_000);
  const polls: number[] = [];
  onEveryTick(clock, 1_000, () => {
    if (!backoff.isDue) return;
    polls.push(clock.now() / 1_000);
    backoff.polled();
  });
  clock.pass(40_000);
  backoff.reset();
  clock.pass(2_000);
  expect(polls).toEqual([1, 2, 4, 8, 16, 26, 36, 41, 42]);
});

test("an idle timer counts from its last refresh, and fires once", () => {
  const clock = new HandClock();
  const firedAt: number[] = [];
  const timer = new IdleTimer(clock, 100, () => firedAt.push(clock.now()));
  clock.pass(60);
  timer.refresh();
  clock.pass(1_000);
  expect(firedAt).toEqual([160]);
});
