import { expect, test } from "vitest";
import { limits } from "../../protocol/limits.ts";
import { pastLimits } from "../../protocol/limits/past.ts";
import { MemberTracker, type MemberSnapshot } from "./until-whole.ts";

type Master = MemberSnapshot["masters"]["items"][number];
type Worker = MemberSnapshot["workers"][number];

const m1: Master = { id: "m1", incarnation: "a", state: "leading", applied: 10 };
const m2: Master = { ...m1, id: "m2", state: "standing by" };
const w1: Worker = { id: "w1", incarnation: "a", state: "active", connected: true };
const snapshot = (items = [m1, m2], workers = [w1], term = 1): MemberSnapshot => ({
  masters: { term, items },
  workers,
});

/** Looks once a second for a minute. Returns the second at which the cluster is whole, or what is missing. */
function watch(snapshotAt: (second: number) => MemberSnapshot | undefined): number | string {
  const roll = new MemberTracker(1);
  for (let second = 0; second < 60; second++) {
    const seen = snapshotAt(second);
    if (seen) roll.saw(seen, second * 1_000);
    else roll.sawNoLeader("Nobody answers.");
    if (roll.isWhole) return second;
  }
  return roll.missing.join(" ");
}

test("a cluster is whole only after the leader has had time to notice a loss", () => {
  expect(pastLimits.statusSteadyMs).toBeGreaterThan(limits.suspectAfterMs);
  expect(watch(() => snapshot())).toBe(4);
});

test.each<[string, MemberSnapshot | undefined, MemberSnapshot]>([
  [
    "a master restarts",
    snapshot([m1, { ...m2, incarnation: "b" }]),
    snapshot([m1, { ...m2, incarnation: "b" }]),
  ],
  [
    "a worker restarts",
    snapshot(undefined, [{ ...w1, incarnation: "b" }]),
    snapshot(undefined, [{ ...w1, incarnation: "b" }]),
  ],
  ["another term begins", snapshot(undefined, undefined, 2), snapshot(undefined, undefined, 2)],
])("the timer restarts when %s", (_, then, later) => {
  expect(watch((second) => (second < 3 ? snapshot() : second === 3 ? then : later))).toBe(7);
});

test("the timer restarts after no leader has answered", () => {
  expect(watch((second) => (second === 3 ? undefined : snapshot()))).toBe(8);
});

test("a master that the leader has forgotten meanwhile is still missing", () => {
  const away = snapshot([m1, { ...m2, state: "away" }]);
  expect(watch((second) => (second < 10 ? away : snapshot([m1])))).toBe(
    "Master m2 is unreachable.",
  );
});

test("a standby under load may lack the newest batches, but not older ones", () => {
  const lagging = (lag: number) => (second: number) =>
    snapshot([
      { ...m1, applied: 1_000 + 100 * second },
      { ...m2, applied: 1_000 + 100 * second - lag },
    ]);
  expect([watch(lagging(50)), watch(lagging(500))]).toEqual([4, "Master m2 is behind."]);
});

test("workers without a session, draining ones, and those of drills do not count", () => {
  const workers: Worker[] = [
    { ...w1, connected: false },
    { ...w1, id: "w2", state: "draining" },
    { ...w1, id: ":drill-a-1" },
  ];
  expect(watch(() => snapshot(undefined, workers))).toBe(
    "Active workers: 0 of 1 (w1 is not connected, w2 is draining).",
  );
});

test("a master is awaited until its archive is repaired, unless that is impossible", () => {
  const missing = [{ first: 5, last: 9 }];
  const withRepair = (repair: "running" | "impossible") => () =>
    snapshot([m1, { ...m2, gaps: { missing, repair } }]);
  expect(watch(withRepair("running"))).toBe("Master m2 has not repaired its archive yet.");
  expect(watch(withRepair("impossible"))).toBe(4);
});
