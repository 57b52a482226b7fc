import { expect, test } from "vitest";
import { limits } from "../../protocol/limits.ts";
import { Cluster } from "../cluster.fixture.ts";

test.each([
  ["for an hour", 0, ["pinned/call", "keyed/mine"]],
  ["for five minutes if keys are crowded, unlike a user's", 2 ** 30, ["keyed/mine"]],
])("the key of a client's call is kept %s", (_, otherBytes, left) => {
  const cluster = new Cluster();
  const { clients, footprint } = cluster.state;
  for (const client of ["pinned/call", "keyed/mine"])
    cluster.ask({ kind: "pinKey", key: { kind: "client", client, n: 1, fingerprint: "" }, job: 1 });
  const waitCrowded = (ms: number) => {
    footprint.clients += otherBytes;
    cluster.wait(ms);
    footprint.clients -= otherBytes;
  };
  waitCrowded(limits.receiptMs - 1_000);
  expect(clients.size).toBe(2);
  waitCrowded(2_000);
  expect([...clients.keys()]).toEqual(left);
  cluster.wait(limits.clientForgottenMs);
  expect(clients.size).toBe(0);
});
