import { describe, expect, test } from "vitest";
import { GangCluster } from "../../core/gangs/gangs.fixture.ts";
import { decodeState, encodeState } from "../../core/snapshot.ts";
import type { MasterStart, SentMessage } from "../../protocol/messages.ts";
import { endReasons } from "../../protocol/model.ts";
import { startMessages } from "./orders.fixture.ts";
import { reachableHost } from "./rounds.ts";
import { verdictMessages } from "./verdict.ts";

const roundsIn = (messages: readonly (MasterStart | SentMessage)[]) =>
  messages.flatMap((one) => {
    if (one.kind === "run") return one.records.map((record) => record[9]?.round);
    return one.kind === "start" ? one.ranges.map(({ round }) => round) : [];
  });
const ordered = (cluster: GangCluster, token = "token") =>
  roundsIn(startMessages(cluster.state, cluster.seen("start"), { token }));

describe("the start orders of a gang", () => {
  test("carry one round for all members, also from a new leader after a member has ended", () => {
    const cluster = new GangCluster().hosts(2, 1);
    const job = cluster.gang(3);
    const [round, other] = ordered(cluster);
    expect(round).toMatchObject({
      hosts: ["w1", "w1", "w2"],
      secret: expect.stringMatching(/^[\da-f]{64}$/),
    });
    expect(other).toEqual(round);
    cluster.end(job);
    const state = (cluster.state = decodeState(encodeState(cluster.state)));
    expect(roundsIn(verdictMessages(state, cluster.workerOf(2), [], { token: "token" }))).toEqual([
      round,
    ]);
  });

  test("have another secret in another cluster, and another port too in the next round", () => {
    const cluster = new GangCluster().hosts(2);
    const job = cluster.gang(2);
    const [first] = ordered(cluster);
    expect(ordered(cluster, "other")[0]?.secret).not.toBe(first?.secret);
    cluster.endAll(job, endReasons.givenBack.code);
    const [second] = ordered(cluster);
    expect(new Set([first?.secret, second?.secret, first?.port, second?.port]).size).toBe(4);
  });
});

test.each([
  ["10.0.0.5:4000", undefined, "10.0.0.1", "10.0.0.5"],
  ["[fd00::5]:4000", undefined, "10.0.0.1", "fd00::5"],
  ["192.0.2.9:4000", "https://10.0.0.5:7001", "10.0.0.1", "10.0.0.5"],
  ["127.0.0.1:4000", undefined, "[fd00::1]", "fd00::1"],
  ["127.0.0.1:4000", "http://127.0.0.1:7001", undefined, "127.0.0.1"],
])(
  "a worker from %s whose port is at %s, of a master at %s, is at %s",
  (remote, probed, ownHost, host) => {
    expect(reachableHost({ remote, probed, ownHost })).toBe(host);
  },
);
