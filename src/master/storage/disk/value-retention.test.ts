import { expect, test } from "vitest";
import { Cluster } from "../../../core/cluster.fixture.ts";
import type { State } from "../../../core/state.ts";
import { cutoffToFree } from "./value-retention.ts";

const dayMs = 86_400_000;
const today = 100;

/** Jobs that ended on these days, each with a value of 10 bytes in the database. */
function setUp(days: readonly number[]) {
  const cluster = new Cluster();
  const byHash = <Value>(value: Value) => new Map(days.map((day) => [`${day}`, value]));
  const values = {
    kept: new Map(days.map((day) => [day, { endedWall: day * dayMs, uses: [[`${day}`, 1]] }])),
    payloads: byHash({ uses: 1 }),
    store: { objects: byHash({ place: "database", size: 10 }) },
  };
  const lastDayToFree = (bytes: number) => {
    // These are all the parts that the cutoff reads.
    const state = { ...values, queues: cluster.state.queues } as unknown as State;
    return Math.floor(cutoffToFree(state, bytes, today * dayMs) / dayMs);
  };
  return { cluster, lastDayToFree };
}

test("only as many values go as are needed, oldest first, and none of the last day", () => {
  const { lastDayToFree } = setUp([80, 90, 98, 99.5]);
  expect([10, 11, 1_000].map(lastDayToFree)).toEqual([80, 90, 98]);
});

test.each([
  [{ keepMs: dayMs / 24 }, 98],
  [{ keepMs: 7 * dayMs }, 90],
  [{ keepMs: dayMs, keepFailedMs: 14 * dayMs }, 80],
  [{ keepMs: 30 * dayMs }, 0],
])("no value goes within the retention %j of a queue", (settings, day) => {
  const { cluster, lastDayToFree } = setUp([80, 90, 98, 99.5]);
  cluster.setQueue(settings, null, "reports");
  expect(lastDayToFree(1_000)).toBe(day);
});
