// An id means "once" on real processes: for jobs that have retired, and when the leader is killed during an enqueue.

import { expect, test } from "vitest";
import { limits } from "../../src/protocol/limits.ts";
import { startEchoApp } from "./echo-app.ts";
import { ProcessCluster } from "./process-cluster.ts";

test("each id has one job, before and after a failover, and large values arrive whole", async () => {
  await using cluster = await ProcessCluster.start({ masters: 2, workers: 0 });
  await startEchoApp(cluster, "w1", ["echo"]);
  await using skein = await cluster.connect();
  const { client } = skein;
  const enqueue = async (from: number) => {
    const jobs = Array.from({ length: 600 }, (_, i) => ({ task: "echo", id: from + i, input: i }));
    const { items } = await client.enqueue({ jobs });
    return items.map((item) => ("jobId" in item ? item.jobId : item));
  };
  const succeeded = async () => (await client.jobs({ filter: "state:succeeded", limit: 1 })).total;

  const large = "x".repeat(limits.enqueueInputBytesMax - 2);
  await client.enqueue({ jobs: [{ task: "echo", id: "a/b 🎉", input: large }] });
  const { result } = await client.namedResult("echo", "a/b 🎉", { waitMs: 30_000 });
  expect(result === large).toBe(true);

  const first = await Promise.all([enqueue(0), enqueue(600)]);
  await expect.poll(succeeded).toBe(1_201);
  await expect.poll(async () => (await client.namedJob("echo", "0")).retired).toBe(true);

  const leader = await cluster.leader();
  const racing = Promise.all([enqueue(1_200), enqueue(1_200)]);
  await leader.kill();
  const [one, other] = await racing;
  expect(one).toEqual(other);
  expect(await Promise.all([enqueue(0), enqueue(600)])).toEqual(first);
  await expect.poll(succeeded).toBe(1_801);
  expect((await client.jobs({ limit: 1 })).total).toBe(1_801);

  const again = await client.retryNamedJob("echo", "5", { again: true });
  expect(await client.namedResult("echo", "5", { waitMs: 30_000 })).toEqual({
    jobId: again.id,
    state: "succeeded",
    result: 5,
  });
  expect(await client.job(again.retryOf ?? "")).toMatchObject({ retriedBy: again.id });
});
