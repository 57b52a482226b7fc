import { expect, test } from "vitest";
import { appWorker, manifestOf } from "../../../core/apps/apps.fixture.ts";
import { Cluster } from "../../../core/cluster.fixture.ts";
import { checkGaps, checkIds } from "./check-gaps.ts";

test("a leader whose archive has a gap says for an hour that ids may be accepted again", () => {
  const cluster = new Cluster();
  const { state } = cluster;
  const times = { term: 1, electedAt: 1_000, electedWall: 0 };
  state.leader = { id: "m1", incarnation: "1", addresses: [], process: null, ...times };
  const gap = [{ first: 5, last: 9 }];
  expect(checkIds(state, gap, 2_000)).toEqual([]);
  appWorker(cluster, "w1", manifestOf(["order"]));
  expect(checkIds(state, [], 2_000)).toEqual([]);
  expect(checkIds(state, gap, 2_000)).toMatchObject([{ name: "IdsForgotten", about: "m1" }]);
  expect(checkIds(state, gap, 2 * 3_600_000)).toEqual([]);
});

test("a repair of a standby is a warning, and every other gap is bad", () => {
  const missing = [{ first: 5, last: 9 }];
  const masters = [
    { id: "m1", gaps: { missing, repair: "pending" } },
    { id: "m2", gaps: { missing, repair: "running" } },
    { id: "m3", gaps: { missing, repair: "pending", error: "The disk is full." } },
    { id: "m4", gaps: { missing, repair: "impossible" } },
    { id: "m5" },
  ] as const;
  expect(checkGaps(masters, "m1").map(({ level, text }) => `${level}: ${text}`)).toEqual([
    expect.stringMatching(/^bad: Master m1's archive is missing batches 5 to 9. Ids, steps/),
    expect.stringMatching(/^warn: Master m2.*not a spare.*in progress/),
    expect.stringMatching(/^bad: Master m3.*failed: The disk is full\.$/),
    expect.stringMatching(/^bad: Master m4.*no master can supply them/),
  ]);
  expect(checkGaps([masters[2]], "m3")[0]?.text).toMatch(/The disk is full\. .* restart it\.$/);
});
