import { expect, test } from "vitest";
import { SnapshotPace } from "./snapshot-pace.ts";

const [mib, gib] = [2 ** 20, 2 ** 30];
const backlogOf = (bytes: number) => ({ bytes, packed: Math.floor(bytes / 4_096) });

/** Appends batches of 1 MiB that each change the backlog by `growth`, and returns the size of each snapshot. */
function snapshotsOf(engine: string, fromBytes: number, batches: number, growth: number): number[] {
  const pace = new SnapshotPace({}, engine);
  pace.loaded(backlogOf(fromBytes), fromBytes, fromBytes);
  const sizes: number[] = [];
  for (let n = 1; n <= batches; n++) {
    const backlog = backlogOf(Math.max(0, fromBytes + n * growth));
    if (!pace.appended(growth < 0 ? 1_000 : mib, backlog)) continue;
    pace.begun(backlog);
    pace.written(backlog.bytes, 0, 0);
    sizes.push(backlog.bytes);
  }
  return sizes;
}

test.each([1, 4, 40])(
  "the snapshots of a backlog that grows to %d GiB write at most three times that",
  (size) => {
    const sizes = snapshotsOf("sqlite", 0, size * 1_024, mib);
    expect(sizes.reduce((sum, bytes) => sum + bytes)).toBeLessThanOrEqual(3 * size * gib);
    expect(sizes.at(-1)).toBeGreaterThan(0.6 * size * gib);
  },
);

test("a restart replays turnover of at most an eighth of a large snapshot, and 64 MiB after a small one", () => {
  expect(snapshotsOf("postgres", 4 * gib, 2_048, 0)).toHaveLength(4);
  expect(snapshotsOf("postgres", mib, 2_048, 0)).toHaveLength(32);
});

test("on etcd, a span never exceeds 256 MiB", () => {
  expect(snapshotsOf("etcd", 4 * gib, 2_048, mib)).toHaveLength(8);
});

test("once a backlog has drained, both large snapshots are replaced, and then no more", () => {
  expect(snapshotsOf("sqlite", 4 * gib, 100, -4 * gib)).toEqual([0, 0]);
});

test("a snapshot that fails is not repeated for every batch", () => {
  const pace = new SnapshotPace({}, "sqlite");
  pace.loaded(backlogOf(gib), gib, gib);
  expect(pace.appended(1, backlogOf(0))).toBe(true);
  pace.begun(backlogOf(0));
  expect(pace.appended(1, backlogOf(0))).toBe(false);
});

test("the history's requests wait only after a large snapshot", () => {
  const pace = new SnapshotPace({}, "sqlite");
  pace.written(gib, 0, 10_000);
  expect([pace.isResting(100_000), pace.isResting(110_000)]).toEqual([true, false]);
  pace.written(mib, 0, 10_000);
  expect(pace.isResting(10_000)).toBe(false);
});
