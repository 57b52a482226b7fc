// When a call to the cluster reads its options, and how it affects the attempt that makes it.

import { Readable } from "node:stream";
import { expect, test } from "vitest";
import { createProducer } from "../../src/producer/producer.ts";
import { defineTask } from "../../src/sdk/index.ts";
import { patient, startHosted } from "./hosted.ts";

const tick = defineTask({ name: "tick", run: (_: null, ctx) => ctx.emit(1) });

test("a loop that a handler leaves running does not keep its job from succeeding", async () => {
  const stop = new AbortController();
  let loop: Promise<void> | undefined;
  const produce = async () => {
    while (!stop.signal.aborted) await cluster.worker.jobs.enqueue("tick", null, { id: "a" });
  };
  const start = defineTask({ name: "start", run: (): void => void (loop = produce()) });
  await using cluster = await startHosted([start, tick]);
  const job = cluster.worker.jobs.job("start", (await cluster.worker.jobs.enqueue("start")).id);
  try {
    await expect.poll(async () => (await job.view()).state).toBe("succeeded");
  } finally {
    stop.abort();
    await loop;
  }
});

test("streams and calls with several requests use their options as they were at the call", async () => {
  await using cluster = await startHosted([tick]);
  const { url, token } = cluster;
  for (const jobs of [cluster.worker.jobs, createProducer({ url, token, ...patient })]) {
    const job = jobs.job("tick", (await jobs.enqueue("tick")).id);
    await job.result();
    const withChangedOptions = <T>(call: (options: { signal?: AbortSignal }) => T): T => {
      const options = {};
      const result = call(options);
      Object.assign(options, { signal: AbortSignal.abort() });
      return result;
    };
    const stream = withChangedOptions((options) => job.stream(options));
    await expect
      .soft(Readable.from(stream).toArray())
      .resolves.toContainEqual(expect.objectContaining({ value: 1 }));
    const deletion = withChangedOptions((options) =>
      jobs.queue("default").delete({ state: "succeeded" }, options),
    );
    await expect.soft(deletion).resolves.toMatchObject({ done: 1 });
  }
});

test("a fallback for an aborted call of a child's handle is not a success", async () => {
  const waiting: string[] = [];
  const parent = defineTask({
    name: "parent",
    async run(call: string, { skein }) {
      const later = { delay: "1h" };
      const child = await (call === "map"
        ? skein.map(tick, [null], later)
        : skein.submit(tick, null, later).then(({ job }) => job));
      waiting.push(call);
      try {
        for (;;) await child.view();
      } catch {
        return "fallback";
      }
    },
  });
  await using cluster = await startHosted([parent, tick]);
  const { jobs } = cluster.worker;
  const ends: string[] = [];
  cluster.worker
    .on("succeeded", () => ends.push("succeeded"))
    .on("log", ({ message }) => ends.push(message));
  for (const call of ["submit", "map"]) {
    const { id } = await jobs.enqueue("parent", call);
    await expect.poll(() => waiting).toContain(call);
    await jobs.job("parent", id).cancel();
  }
  await expect.poll(() => ends).toHaveLength(2);
  expect(ends).toEqual(Array(2).fill(expect.stringContaining("abort")));
});
