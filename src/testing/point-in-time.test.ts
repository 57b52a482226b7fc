import { expect, test } from "vitest";
import { defineCommand } from "../sdk/index.ts";
import { startTestCluster } from "./cluster.ts";

test("a handle shows its job as it was, and says what a task waited for", async () => {
  await using cluster = await startTestCluster();
  const { client } = cluster.skein;
  await client.setQueue("night", { paused: true });
  const command = defineCommand({ name: "nothing", argv: ["true"] });
  const task = await cluster.skein.submit(command, null, { queue: "night" });
  const at = new Date();
  const waitedMs = async () => (await task.why({ waited: true })).waited?.ms;
  await expect.poll(waitedMs).toBeGreaterThan(100);
  await client.setQueue("night", { paused: false });
  await task.result();

  const asOf = { time: at.toISOString() };
  expect(await task.job.view({ at })).toMatchObject({ state: "waiting", ended: null, asOf });
  expect(await task.why({ at })).toMatchObject({ verdict: 'Queue "night" is paused.', asOf });
  const { state, waited } = await task.why({ waited: true });
  expect([state, waited?.reasons[0]?.rule]).toEqual(["succeeded", "paused"]);
});
