import { expect, test } from "vitest";
import { systemClock as clock } from "../../lib/clock.ts";
import { dialMembers, noLeader } from "./dial.ts";
import { etcdLike, healthy } from "./etcd-like.fixture.ts";
import { statusAnswer } from "./messages.ts";

test("a member that wins the election is chosen while the old leader is still silent", async () => {
  const start = async () => `http://127.0.0.1:${(await etcdLike(() => "silence")).port}`;
  const [silent, electing] = [await start(), await start()];
  const status = statusAnswer(healthy);
  let asked = 0;
  const { connection } = await dialMembers({
    endpoints: [silent, electing],
    tls: undefined,
    clusterId: undefined,
    clock,
    async ask({ endpoint }) {
      if (endpoint === silent) return new Promise(() => {});
      return ++asked < 3 ? { ...status, leader: noLeader } : status;
    },
  });
  connection.destroy(new Error("the test is over"));
  expect(connection.endpoint).toBe(electing);
});
