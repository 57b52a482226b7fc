import { expect, test } from "vitest";
import { HandClock } from "../../../lib/hand-clock.fixture.ts";
import type { JobDescriptor } from "../../../protocol/messages.ts";
import { endReason } from "../../../protocol/model.ts";
import { jobOf } from "../../agent/agent.fixture.ts";
import { stallNoticeMs } from "../common/file-questions.ts";
import { phase } from "../common/rows.ts";
import type { SentAttempt } from "./attempt-queue.ts";
import { AttemptTimers } from "./attempt-timers.ts";

function running(runMs: number, silenceMs: number) {
  const clock = new HandClock(0);
  const expired: string[] = [];
  const timers = new AttemptTimers({
    clock,
    send: () => expired.push("notice"),
    onExpired: (_entry, { code }) => expired.push(endReason(code).name),
  });
  const entry: SentAttempt = {
    seq: 1,
    given: { job: {} as JobDescriptor, task: 0, attempt: 1, fence: 1, input: new Uint8Array() },
    job: { ...jobOf(1), timeouts: { queuedMs: 0, runMs, silenceMs } },
    done: false,
    logBytes: 0,
    verdict: undefined,
    interrupted: false,
  };
  timers.running(entry, phase.run, 0);
  return { clock, expired, timers, entry };
}

test("the silence timeout stands still until an attempt waits for neither a child nor data", () => {
  const { clock, expired, timers, entry } = running(0, 1_000);
  clock.pass(600);
  timers.waiting(entry, "child", true);
  clock.pass(5_000);
  timers.waiting(entry, "data", true);
  timers.waiting(entry, "data", false);
  clock.pass(5_000);
  timers.waiting(entry, "child", false);
  clock.pass(399);
  expect(expired).toEqual([]);
  clock.pass(2);
  expect(expired).toEqual(["silence_timeout"]);
});

test("an attempt that has lingered through a sleep gets its entire run timeout again", () => {
  const { clock, expired, timers, entry } = running(3_000, 0);
  clock.pass(2_999);
  timers.restart(entry);
  clock.pass(2_999);
  expect(expired).toEqual([]);
  clock.pass(2);
  expect(expired).toEqual(["run_timeout"]);
});

test("the run timeout goes on while an attempt sleeps", () => {
  const { clock, expired, timers, entry } = running(3_000, 1_000);
  timers.waiting(entry, "child", true);
  clock.pass(2_999);
  expect(expired).toEqual([]);
  clock.pass(2);
  expect(expired).toEqual(["run_timeout"]);
});

test.each([
  ["run_timeout", 1_000, 0],
  ["silence_timeout", 0, 1_000],
])("a stall does not count toward the %s, from its very start", (name, runMs, silenceMs) => {
  const { clock, expired, timers, entry } = running(runMs, silenceMs);
  clock.pass(900);
  timers.stalled(entry, 200);
  clock.pass(60_000);
  timers.stalled(entry, undefined);
  // A wait that overlaps the last one is not credited twice.
  clock.pass(100);
  timers.stalled(entry, 200);
  timers.stalled(entry, undefined);
  clock.pass(299);
  expect(expired).toEqual([]);
  clock.pass(2);
  expect(expired).toEqual([name]);
});

test("a stall that begins just before the timeout is still credited", () => {
  const { clock, expired, timers, entry } = running(1_000, 0);
  entry.hasTaskToken = true;
  clock.pass(990 + stallNoticeMs);
  timers.stalled(entry, stallNoticeMs);
  clock.pass(60_000);
  expect(expired).toEqual([]);
});

function inOvertime() {
  const world = running(1_000, 0);
  const extend = (step: string, timeoutMs: number | null) =>
    world.timers.extend(world.entry, { step, timeoutMs });
  extend("short", 5_000);
  extend("long", 60_000);
  world.clock.pass(1_001);
  expect(world.expired.splice(0)).toEqual(["notice"]);
  return { ...world, extend };
}

test("an attempt past its deadline is aborted when its last extension is released", () => {
  const { clock, expired, extend } = inOvertime();
  extend("short", null);
  clock.pass(50_000);
  expect(expired).toEqual([]);
  extend("long", null);
  clock.pass(1);
  expect(expired).toEqual(["run_timeout"]);
});

test("an extension expires with its own step's timeout, excluding stalls, and cannot be renewed", () => {
  const { clock, expired, extend, timers, entry } = inOvertime();
  extend("long", null);
  extend("nested", 60_000);
  timers.stalled(entry, 0);
  clock.pass(20_000);
  timers.stalled(entry, undefined);
  clock.pass(4_998);
  expect(expired).toEqual([]);
  clock.pass(2);
  expect(expired).toEqual(["run_timeout"]);
});

test("an attempt that returns during its extension has still timed out", () => {
  const { timers, entry } = inOvertime();
  timers.ended(entry);
  expect(entry.verdict).toMatchObject({
    reason: expect.stringContaining("run timeout"),
    overSuccess: false,
  });
});
