import { expect, test } from "vitest";
import { plainSpec } from "../../../core/cluster.fixture.ts";
import { digest, renewDigestMemory } from "../../../core/digest.ts";
import { hasEnded } from "../../../core/schedules/bounds.ts";
import type { State } from "../../../core/state.ts";
import { cron, every, Leader } from "./leader.fixture.ts";

const minute = 60_000;
const at = (time: string) => Date.parse(`2027-06-01T${time}:00Z`);
const none = { startWall: 0, endWall: 0, runsMax: 0 };
const digestOf = (state: State) => digest(state, renewDigestMemory(state));
const times = (leader: Leader) => leader.runs().map((run) => run.slice(6));
const atNoon = () => new Leader("2027-06-01T12:00:00Z");

test.each([every(5 * minute), cron("*/5 * * * *")])(
  "a schedule runs from its start to its end, both included: $kind",
  (timing) => {
    const leader = atNoon();
    leader.set({ timing, bounds: { ...none, startWall: at("12:20"), endWall: at("12:30") } });
    leader.pause("");
    leader.pause(null);
    leader.clock.pass(60 * minute);
    expect(times(leader)).toEqual(["12:20", "12:25", "12:30"]);
    expect(hasEnded(leader.schedule())).toBe(true);
  },
);

test("an outage across the end is made up for by the last time before the end", () => {
  const leader = atNoon();
  leader.set({ bounds: { ...none, endWall: at("12:10") } });
  leader.kill();
  leader.clock.pass(60 * minute);
  leader.elect();
  leader.clock.pass(5 * minute);
  expect(times(leader)).toEqual(["12:10"]);
});

test("the runs are counted through a deploy and a new leader, and a higher number adds only the rest", () => {
  const leader = atNoon();
  const set = (runsMax: number, priority: number) =>
    leader.set({ bounds: { ...none, runsMax }, spec: { ...plainSpec, priority } });
  set(3, 0);
  leader.clock.pass(2 * minute);
  set(3, 1);
  leader.elect();
  leader.clock.pass(8 * minute);
  set(3, 2);
  leader.clock.pass(10 * minute);
  expect(times(leader)).toEqual(["12:01", "12:02", "12:03"]);
  set(4, 2);
  leader.clock.pass(10 * minute);
  expect(times(leader).slice(3)).toEqual(["12:21"]);
  expect(digestOf(leader.replayed())).toBe(digestOf(leader.state));
});

test("other times begin the count anew, and a skipped time is no run", () => {
  const leader = atNoon();
  leader.set({ bounds: { ...none, runsMax: 1 } });
  leader.clock.pass(5 * minute);
  leader.set({ timing: every(2 * minute), overlap: "skip", bounds: { ...none, runsMax: 2 } });
  leader.clock.pass(10 * minute);
  expect(times(leader)).toEqual(["12:01", "12:07"]);
  expect(leader.schedule()).toMatchObject({ runs: 1, skipped: { kind: "overlap" } });
});
