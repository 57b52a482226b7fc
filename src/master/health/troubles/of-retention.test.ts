import { expect, test } from "vitest";
import { Cluster } from "../../../core/cluster.fixture.ts";
import { appsLevel } from "../../../core/masters/feature-level.ts";
import { ofRetention } from "./of-retention.ts";

const hour = 3_600_000;
const now = 1_700_000_000_000;

test("a full archive is a trouble only for the queues that it keeps for less than a day and less than they ask", () => {
  const cluster = new Cluster();
  cluster.state.featureLevel = appsLevel;
  const found = (hours: number, bytes = 1_000) =>
    ofRetention(cluster.state, { bytes, prunedUntil: now - hours * hour }, 1_000, now);
  cluster.setQueue({ keepMs: hour }, null, "pings");
  expect(found(3)).toEqual([]);
  cluster.setQueue({ keepMs: hour, keepFailedMs: 48 * hour }, null, "mail");
  expect(found(3)).toMatchObject([
    {
      text: expect.stringContaining("queue mail are retained for only 3h"),
      troubles: [{ name: "RetentionCut" }],
    },
  ]);
  expect([found(25), found(3, 500)]).toEqual([[], []]);
});
