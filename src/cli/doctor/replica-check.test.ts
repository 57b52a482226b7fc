import { expect, test } from "vitest";
import { web } from "../golden/services.fixture.ts";
import { fakeStatus } from "./cluster.fixture.ts";
import { examineReplicas } from "./replica-check.ts";

const { signal } = new AbortController();
const status = fakeStatus({ services: { ready: 1 } });
const listing = (...addresses: string[]) => ({
  services: async () => ({
    items: [{ ...web, exposed: addresses.map((address) => ({ worker: "w1", address })) }],
  }),
});

test("a replica that listens beyond loopback is a warning that names its address", async () => {
  expect(await examineReplicas(listing(), status, signal)).toMatchObject([{ level: "ok" }]);
  expect(await examineReplicas(listing("10.0.0.5:9090", "[::]:1"), status, signal)).toMatchObject([
    { level: "warn", what: "web listens on a network address of w1 (10.0.0.5:9090, and 1 more)." },
  ]);
});

test("without a leader, nobody knows where replicas listen", async () => {
  const found = await examineReplicas(listing(), { ...status, leader: null }, signal);
  expect(found).toMatchObject([{ level: "unknown" }]);
});
