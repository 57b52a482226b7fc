// A task's wait for a job that the task itself blocks is refused, whichever connection makes it (F14).

import { expect, test } from "vitest";
import { createProducer } from "../../src/producer/producer.ts";
import { defineTask, type Skein, type SkeinError } from "../../src/sdk/index.ts";
import { startHosted } from "./hosted.ts";

const ways = ["pass", "worker", "producer"] as const;
type Way = (typeof ways)[number];

test("neither the holder of a key nor an undo can wait for a job behind it", async () => {
  const ends: Record<string, unknown> = {};
  const awaitNew = async (way: Way, skein: Skein, id: string, options: object): Promise<void> => {
    const { url, token, worker } = cluster;
    const producer = createProducer({ url, token });
    const jobs = { pass: createProducer({ skein }), worker: worker.jobs, producer }[way];
    await jobs.enqueue("trip", null, { id, ...options });
    const result = jobs.job("trip", id).result();
    ends[id] = await result.catch(({ code }: SkeinError) => code);
  };
  const ordered = (key: string) => ({ concurrency: { key, hold: true } });
  const hold = defineTask({
    name: "hold",
    run: (way: Way, { skein }) => awaitNew(way, skein, `key-${way}`, ordered(way)),
  });
  const trip = defineTask({
    name: "trip",
    retry: { attempts: 1 },
    run(way: Way | null) {
      if (way) throw new Error("No rooms.");
      return "booked";
    },
    undo: (way, { skein }) => way && awaitNew(way, skein, `undo-${way}`, { reuseId: true }),
  });
  await using cluster = await startHosted([hold, trip]);
  for (const way of ways) {
    await cluster.worker.jobs.enqueue("hold", way, ordered(way));
    await cluster.worker.jobs.enqueue("trip", way, { id: `undo-${way}` });
  }
  const ids = ways.flatMap((way) => [`key-${way}`, `undo-${way}`]);
  await expect.poll(() => Object.keys(ends), { timeout: 120_000 }).toHaveLength(ids.length);
  expect(ends).toEqual(Object.fromEntries(ids.map((id) => [id, "cannot_wait"])));
  for (const id of ids) expect(await cluster.worker.jobs.job("trip", id).result()).toBe("booked");
});

test("of two holders that wait behind each other's key, one is refused and the other finishes", async () => {
  const ordered = (key: string) => ({ concurrency: { key, hold: true } });
  const credit = defineTask({ name: "credit", run: () => "credited" });
  const transfer = defineTask({
    name: "transfer",
    async run({ way, to }: { way: string; to: string }, { skein }): Promise<unknown> {
      const own = cluster.worker.jobs;
      const jobs = way === "pass" ? createProducer({ skein }) : own;
      await jobs.enqueue("credit", null, { id: to, ...ordered(to) });
      const job = jobs.job("credit", to);
      const waiting =
        way === "stream"
          ? job
              .stream()
              .next()
              .then(() => "credited")
          : job.result();
      return waiting.catch(({ code }: SkeinError) => code);
    },
  });
  await using cluster = await startHosted([transfer, credit]);
  const { jobs } = cluster.worker;
  const pairs = ["pass", "worker", "stream"].map(async (way) => {
    const ids = [`${way}-a`, `${way}-b`];
    await jobs.enqueueMany(
      ids.map((id, i) => ({
        task: "transfer",
        input: { way, to: ids[1 - i] },
        id,
        ...ordered(id),
      })),
    );
    return new Set(await Promise.all(ids.map((id) => jobs.job("transfer", id).result())));
  });
  expect(await Promise.all(pairs)).toEqual(Array(3).fill(new Set(["cannot_wait", "credited"])));
});
