import { expect, test } from "vitest";
import { MemoryStore } from "../../../journal/memory.ts";
import { ApiWorld, commandSpec } from "../api-world.fixture.ts";

test("a standby whose archive awaits a repair serves no jobs and is not ready, but a leader is", async () => {
  const store = new MemoryStore();
  await using leader = await ApiWorld.open({}, "m1", store);
  await using standby = await ApiWorld.open({}, "m2", store);
  const served = async (world: ApiWorld) => {
    const paths = ["/v1/jobs", "/v1/queues:activity", "/readyz", "/v1/status"];
    const responses = await Promise.all(paths.map((path) => world.call("GET", path)));
    return responses.map(({ status }) => status === 200);
  };
  await expect.poll(() => served(standby)).toEqual([true, true, true, true]);
  for (const { archive } of [leader, standby]) archive.skipTo(archive.added + 10);
  expect(await served(standby)).toEqual([false, false, false, true]);
  expect(await served(leader)).toEqual([true, true, true, true]);
});

test("a submit waits for the election at a standby that lacks a batch which its client has seen", async () => {
  const store = new MemoryStore();
  await using leader = await ApiWorld.open({}, "m1", store);
  await new Promise((resolve) => leader.master.loop.resign(null, resolve));
  await using standby = await ApiWorld.open({}, "m2", store);
  const { loop, tail } = standby.master;
  tail.stop();
  leader.master.loop.campaign();
  const body = { spec: commandSpec, inputs: [1] };
  const last = await leader.post("/v1/jobs", body);
  const headers = { "skein-seen": String(last.headers["skein-position"]) };
  const refusal = { code: "not_leading" };

  Object.assign(standby.others, { isLeaderGone: true, newsAgeMs: Infinity });
  expect((await standby.post("/v1/jobs", body, { headers })).json).toMatchObject(refusal);
  standby.others.newsAgeMs = 0;
  expect((await standby.get("/v1/status", { headers })).json).toMatchObject(refusal);

  const held = standby.post("/v1/jobs", body, { headers });
  await expect
    .poll(() => loop.inboxBytes)
    .toBeGreaterThan(256 + JSON.stringify(commandSpec).length);
  for (const batch of await standby.journal.readAfter(loop.appliedIndex, 1e6)) loop.follow(batch);
  expect((await held).json).toMatchObject({
    ...refusal,
    leader: `http://127.0.0.1:${leader.port}`,
  });
});
