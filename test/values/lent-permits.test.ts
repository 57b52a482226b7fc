// A job that a task awaits runs with that task's permit, whichever connection makes the wait (F15).

import { expect, test } from "vitest";
import { createProducer } from "../../src/producer/producer.ts";
import { defineTask } from "../../src/sdk/index.ts";
import { startHosted } from "./hosted.ts";

const ways = [
  "pass",
  "worker",
  "producer",
  "connection",
  "stream",
  "id",
  "id's end",
  "id's stream",
] as const;
type Way = (typeof ways)[number];

test("chains of waits finish with one permit, and no other chain starts meanwhile", async () => {
  const log: string[] = [];
  const link = defineTask({
    name: "link",
    async run({ way, left }: { way: Way; left: number }, ctx): Promise<void> {
      log.push(way);
      if (left === 0) return;
      const { url, token, worker, skein } = cluster;
      const { id, jobId } = await worker.jobs.enqueue("link", { way, left: left - 1 });
      const waits: Record<Way, () => Promise<unknown>> = {
        pass: () => createProducer({ skein: ctx.skein }).job("link", id).result(),
        worker: () => worker.jobs.job("link", id).result(),
        producer: () => createProducer({ url, token }).job("link", id).result(),
        connection: () => createProducer({ skein }).job("link", id).result(),
        stream: () => worker.jobs.job("link", id).stream().next(),
        id: () => skein.job(jobId).results(),
        "id's end": () => skein.job(jobId).wait(),
        "id's stream": () => skein.job(jobId).stream().next(),
      };
      await (left === 1 ? waits[way]() : ctx.step("wait", async () => void (await waits[way]())));
    },
  });
  await using cluster = await startHosted([link], {}, 1);
  const { worker } = cluster;
  const all = await worker.jobs.enqueueMany(
    ways.map((way) => ({ task: "link", input: { way, left: 2 } })),
  );
  for (const { id } of all) await worker.jobs.job("link", id).result();
  expect(log).toEqual(ways.flatMap((way) => [way, way, way]));
});
