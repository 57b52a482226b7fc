import { expect, test } from "vitest";
import { MemoryStore } from "../../../journal/memory.ts";
import { ApiWorld } from "../api-world.fixture.ts";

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
