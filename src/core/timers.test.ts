import { describe, expect, it } from "vitest";
import { dropStaleTimers } from "./arm-timers.ts";
import { Cluster } from "./cluster.fixture.ts";
import { addTimer, createTimers, nextTimerAt, takeTimer } from "./timers.ts";

describe("timers", () => {
  it("come in the order of their time, whatever the order they were added in", () => {
    const timers = createTimers();
    const times = Array.from({ length: 500 }, (_, i) => (i * 7_919) % 503);
    for (const at of times) addTimer(timers, { at, kind: "wake", job: at });
    const taken: number[] = [];
    for (let next = takeTimer(timers, 1_000); next; next = takeTimer(timers, 1_000)) {
      taken.push(next.at);
    }
    expect(taken).toEqual(times.toSorted((a, b) => a - b));
  });

  it("that only stale ones pile up among are made anew from the state, on who decides nothing", () => {
    const cluster = new Cluster();
    const job = cluster.submit({ spec: { delayMs: 5_000 } });
    const { timers } = cluster.state;
    let kept = 0;
    for (let at = 0; at < 40_000; at++) {
      addTimer(timers, { at, kind: "backoff", job: job.number, task: 0 });
      kept = dropStaleTimers(cluster.state, kept);
    }
    expect(timers.heap.length).toBeLessThan(15_000);
    // The timer fell due in the meantime, and the next leader finds it.
    cluster.wait(5_000);
    expect(cluster.letters(job)).toBe("r");
  });

  it("are not taken before they are due", () => {
    const timers = createTimers();
    expect(nextTimerAt(timers)).toBe(Number.MAX_SAFE_INTEGER);
    addTimer(timers, { at: 10, kind: "wake", job: 1 });
    expect([nextTimerAt(timers), takeTimer(timers, 9)]).toEqual([10, undefined]);
    expect(takeTimer(timers, 10)?.at).toBe(10);
    expect(takeTimer(timers, 10)).toBeUndefined();
  });
});
