import { expect, test } from "vitest";
import { Cluster } from "../../../core/cluster.fixture.ts";
import { limits } from "../../../protocol/limits.ts";
import { checkRetention } from "./check-retention.ts";

const hour = 3_600_000;
const now = 1_700_000_000_000;

test("a full archive is an alert only for the queues that it keeps for less than a day and less than they ask", () => {
  const cluster = new Cluster();
  const found = (hours: number, bytes = 1_000) =>
    checkRetention(cluster.state, {
      extent: { bytes, prunedUntil: now - hours * hour },
      limit: { bytes: 1_000, by: "archive", endedBefore: 0 },
      bytesMax: 1_000,
      wall: now,
    });
  cluster.setQueue({ keepMs: hour }, null, "pings");
  expect(found(3)).toEqual([]);
  cluster.setQueue({ keepMs: hour, keepFailedMs: 48 * hour }, null, "mail");
  expect(found(3)).toMatchObject([
    {
      text: expect.stringContaining("queue mail are retained for only 3h"),
      name: "RetentionCut",
    },
  ]);
  expect([found(25), found(3, 500)]).toEqual([[], []]);
});

test("a chosen size that does not fit is a warning, and the default size is not", () => {
  const found = (bytesMax: number) =>
    checkRetention(new Cluster().state, {
      extent: { bytes: 1_000, prunedUntil: now - 48 * hour },
      limit: { bytes: 1_000, by: "disk", endedBefore: 0 },
      bytesMax,
      wall: now,
    });
  expect(found(2 ** 30)[0]?.text).toMatch(/is 1.0 GiB, but only 1000 B fit on .* a larger disk/);
  expect(found(limits.archiveBytesMax)).toEqual([]);
});

test("a chosen retention for which the database has no space is an alert, and the default one is not", () => {
  const cluster = new Cluster();
  const found = () =>
    checkRetention(cluster.state, {
      extent: { bytes: 1_000, prunedUntil: now - 72 * hour },
      limit: { bytes: 1_000, by: "database", endedBefore: 0 },
      bytesMax: limits.archiveBytesMax,
      wall: now,
    });
  cluster.setQueue({ weight: 2 }, null, "pings");
  cluster.setQueue({ keepMs: 48 * hour }, null, "mail");
  expect(found()).toEqual([]);
  cluster.setQueue({ keepMs: 96 * hour }, null, "reports");
  expect(found()[0]?.text).toMatch(/into the database, so jobs in queue reports are retained for/);
});
