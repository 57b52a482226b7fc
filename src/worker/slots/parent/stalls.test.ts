import { expect, test } from "vitest";
import { HandClock } from "../../../lib/hand-clock.fixture.ts";
import { silentLog as log } from "../../../lib/log.ts";
import { limits } from "../../../protocol/limits.ts";
import { jobOf } from "../../agent/agent.fixture.ts";
import type { SentAttempt } from "./attempt-queue.ts";
import { SlotStalls } from "./stalls.ts";

const recording = { forMs: 200, isInStep: true };

function slot() {
  const clock = new HandClock();
  const events: string[] = [];
  const stalls = new SlotStalls({ clock, log, onUnstored: () => {} }, (_entry, forMs) =>
    events.push(forMs === undefined ? "resumed" : "stalled"),
  );
  const entry = { job: jobOf(1), given: { task: 0, attempt: 1 } } as SentAttempt;
  stalls.afterRecording(1_000, () => events.push("killed"));
  return { clock, events, stalls, entry };
}

test("a slot that has stored a step's value gets the time to record it", () => {
  const { clock, events, stalls, entry } = slot();
  stalls.note(entry, recording);
  clock.pass(10_000);
  stalls.note(entry, null);
  clock.pass(500);
  stalls.note(entry, recording);
  clock.pass(10_000);
  expect(events).toEqual(["stalled", "resumed", "stalled"]);
  stalls.ended(entry);
  clock.pass(1_000);
  expect(events.at(-1)).toBe("killed");
});

test("a stall outside steps does not delay a kill", () => {
  const { clock, events, stalls, entry } = slot();
  stalls.note(entry, { forMs: 200, isInStep: false });
  clock.pass(1_000);
  expect(events).toEqual(["stalled", "killed"]);
});

test("a blocked process, which cannot repeat its notice, is neither paused nor spared for ever", () => {
  const { clock, events, stalls, entry } = slot();
  stalls.note(entry, recording);
  clock.pass(limits.retireMs + 2_000);
  expect(events).toEqual(["stalled", "resumed", "killed"]);
});
