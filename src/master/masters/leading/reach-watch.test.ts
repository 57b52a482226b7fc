import { expect, test } from "vitest";
import { HandClock } from "../../../lib/hand-clock.fixture.ts";
import { limits } from "../../../protocol/limits.ts";
import type { WorkerReach } from "../../../protocol/peer-messages.ts";
import type { Standby } from "../peers/peer-ports.ts";
import { ReachWatch } from "./reach-watch.ts";

const reach = (workers: number, unserved = 0): WorkerReach => ({ workers, unserved });

function leader() {
  const clock = new HandClock();
  const watch = new ReachWatch(clock);
  /** Returns the time after which the leader yields to a standby that keeps reporting this. */
  const yieldsAfter = (
    standby: Partial<Standby>,
    { own = reach(0), term = 1, forMs = 600_000 } = {},
  ) => {
    const report = { id: "b", doubts: 0, ...standby } as Standby; // only what the watch reads
    for (let ms = 0; ms <= forMs; ms += limits.peerBeatMs, clock.pass(limits.peerBeatMs))
      if (watch.judge(term, report, () => own)) {
        watch.yielded();
        return ms;
      }
    return undefined;
  };
  return { clock, yieldsAfter };
}

test.each([
  ["its only worker reaches only the standby", reach(0), reach(1, 1)],
  ["it keeps the worker on its own host, and three reach only the standby", reach(1), reach(3, 3)],
  ["six of ten workers reach it, and all reach the standby", reach(6), reach(10, 4)],
])("a leader yields if %s", (_, own, theirs) => {
  expect(leader().yieldsAfter({ reach: theirs }, { own })).toBe(limits.cutOffMs);
});

test.each([
  ["the workers have stopped, or reach neither master", reach(0), { reach: reach(0) }],
  ["each master reaches half of the workers", reach(2), { reach: reach(2, 2) }],
  ["it reaches one worker, and the standby two others", reach(1), { reach: reach(2, 2) }],
  ["one worker in ten reaches only the standby", reach(9), { reach: reach(10, 1) }],
  ["it has rejected the worker itself", reach(1, 1), { reach: reach(1, 1) }],
  ["the standby is too old to report", reach(0), {}],
  ["the standby cannot take over", reach(0), { reach: reach(3, 3), doubts: 7 }],
])("a leader stays if %s", (_, own, standby) => {
  expect(leader().yieldsAfter(standby, { own })).toBeUndefined();
});

test("short partitions do not add up, and neither do reports with a pause or an election between them", () => {
  const { clock, yieldsAfter } = leader();
  const cutOff = (term: number) => yieldsAfter({ reach: reach(1, 1) }, { term, forMs: 3_000 });
  expect(cutOff(1)).toBeUndefined();
  yieldsAfter({ reach: reach(1) }, { forMs: 0 });
  expect(cutOff(1)).toBeUndefined();
  clock.pass(10_000);
  expect(cutOff(1)).toBeUndefined();
  expect(cutOff(3)).toBeUndefined();
});

test("a fault that follows the lead moves it ever more rarely, until a term has been calm", () => {
  const { yieldsAfter } = leader();
  const cutOff = (term: number) => yieldsAfter({ reach: reach(1, 1) }, { term, forMs: 7_200_000 });
  expect([1, 3, 5, 7].map(cutOff)).toEqual([5_000, 20_000, 80_000, 320_000]);
  expect([9, 11, 13].map(cutOff)).toEqual([1_280_000, 3_600_000, 3_600_000]);
  yieldsAfter({ reach: reach(1) }, { term: 15, forMs: 61_000 });
  expect(cutOff(15)).toBe(5_000);
});
