// The limit on the searches that wait for the archive.

import { expect, test, vi } from "vitest";
import { limits } from "../../../protocol/limits.ts";
import { ApiWorld, settled } from "../api-world.fixture.ts";

const paths = [
  "/v1/jobs",
  "/v1/jobs:counts",
  "/v1/jobs:errors",
  "/v1/jobs/JOB/attempts",
  "/v1/jobs/JOB/errors",
  "/v1/jobs/JOB/grid",
  "/v1/jobs/JOB/stream",
  "/v1/jobs/JOB/tasks",
  "/v1/jobs/JOB/tasks?filter=worker:a",
  "/v1/apps:activity",
  "/v1/queues:activity",
  "/v1/events",
];

/** Fills the limit with lists whose clients have given up. Returns a function that lets the archive run them. */
async function abandonLists(world: ApiWorld): Promise<(error?: Error) => void> {
  const held: ((error?: Error) => void)[] = [];
  using jobs = vi.spyOn(world.archive, "jobs");
  for (let n = 0; n < limits.searchesMax; n++) {
    const client = new AbortController();
    jobs.mockImplementationOnce(() => {
      client.abort();
      return new Promise((resolve, reject) => {
        held.push((error) => (error ? reject(error) : resolve({ items: [], total: 0 })));
      });
    });
    await expect(world.get("/v1/jobs", { signal: client.signal })).rejects.toThrow("aborted");
  }
  return (error) => held.forEach((finish) => finish(error));
}

test("every search is refused until the archive has run the abandoned lists", async () => {
  await using world = await ApiWorld.open();
  const worker = await world.register();
  const job = await world.submit([1]);
  await settled();
  await world.work(worker, job);
  world.retire(job);
  const search = (path: string) => world.get(path.replace("JOB", job));

  const finish = await abandonLists(world);
  for (const path of paths) {
    const { status, json, headers } = await search(path);
    expect([status, json["code"], headers["retry-after"]], path).toEqual([429, "overloaded", "1"]);
  }
  finish();
  for (const path of paths) expect((await search(path)).status, path).toBe(200);
});

test("a search that fails no longer counts", async () => {
  await using world = await ApiWorld.open();
  const finish = await abandonLists(world);
  finish(new Error("unreadable"));
  expect((await world.get("/v1/jobs")).status).toBe(200);
});

test("submits, results and bulk changes are served at the limit", async () => {
  await using world = await ApiWorld.open();
  const worker = await world.register();
  await abandonLists(world);
  const job = await world.submit([1]);
  await settled();
  await world.work(worker, job);
  expect((await world.get(`/v1/jobs/${job}/results`)).status).toBe(200);
  await world.submit([2]);
  const { status, text } = await world.post("/v1/jobs:cancel", { filter: "task:echo" });
  expect(status, text).toBe(200);
});
