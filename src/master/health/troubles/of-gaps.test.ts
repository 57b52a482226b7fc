import { expect, test } from "vitest";
import { appWorker, manifestOf } from "../../../core/apps/apps.fixture.ts";
import { Cluster } from "../../../core/cluster.fixture.ts";
import { ofIds } from "./of-ids.ts";

test("a leader whose archive has a gap says for an hour that ids may be accepted again", () => {
  const cluster = new Cluster();
  const { state } = cluster;
  const times = { term: 1, electedAt: 1_000, electedWall: 0 };
  state.leader = { id: "m1", incarnation: "1", addresses: [], process: null, ...times };
  const gap = [{ first: 5, last: 9 }];
  expect(ofIds(state, gap, 2_000)).toEqual([]);
  appWorker(cluster, "w1", manifestOf(["order"]));
  expect(ofIds(state, [], 2_000)).toEqual([]);
  expect(ofIds(state, gap, 2_000)).toMatchObject([
    { troubles: [{ name: "IdsForgotten", about: "m1" }] },
  ]);
  expect(ofIds(state, gap, 2 * 3_600_000)).toEqual([]);
});
