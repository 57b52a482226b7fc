import { setImmediate as settled } from "node:timers/promises";
import { expect, test } from "vitest";
import { HandClock } from "../../../lib/hand-clock.fixture.ts";
import { UseWatch } from "./use-watch.ts";

test.skipIf(process.platform !== "linux")(
  "idle slots are measured rarely, and every two seconds once there are attempts (needs Linux)",
  async () => {
    const clock = new HandClock();
    const watch = new UseWatch(clock);
    let [attempts, polls] = [0, 0];
    watch.add(process.pid, "app", () => {
      polls++;
      return attempts;
    });
    watch.start({ ownsProcess: false, hasAttempts: () => attempts > 0, onSamples() {} });
    const looksIn = async (seconds: number) => {
      polls = 0;
      for (let second = 0; second < seconds; second++) {
        clock.pass(1_000);
        for (let turns = 0; turns < 3; turns++) await settled();
      }
      return polls;
    };
    await looksIn(60);
    expect(await looksIn(60)).toBe(3);
    attempts = 1;
    expect(await looksIn(2)).toBe(1);
    expect(await looksIn(12)).toBeGreaterThanOrEqual(4);
    watch.stop();
  },
);
