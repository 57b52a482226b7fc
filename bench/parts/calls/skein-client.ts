/** Skein's side of client.ts, through `skein/producer`. */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import type { Producer } from "skein/producer";
import { delayMs, inputOf, keyOf } from "../../lib/application.ts";
import { numbersTo, type Client } from "./client.ts";

export function skeinClient(jobs: Producer): Client {
  const [queue, later] = [jobs.queue("default"), jobs.queue("later")];
  // A deleted job's id is not reused, so that no round depends on how long that is remembered.
  let prefix = randomUUID().slice(0, 4);
  const idOf = (n: number) => `${prefix}-${keyOf(n)}`;
  const jobsOf = (task: string, count: number, more = {}) =>
    numbersTo(count).map((n) => ({ task, input: inputOf(n), id: idOf(n), ...more }));
  const ended = async () => {
    const { succeeded, failed } = await queue.counts();
    return succeeded + failed;
  };
  return {
    ...singleJobs(jobs),
    async enqueueAndRun(count) {
      await jobs.enqueueMany(jobsOf("now", count));
      while ((await ended()) < count) await sleep(Math.max(5, count / 2_000));
    },
    enqueueDelayed: async (count) =>
      void (await jobs.enqueueMany(jobsOf("later", count, { delay: delayMs }))),
    counts: async (count) => assert.equal(await ended(), count),
    async listFailed(count) {
      const ids = new Set<string>();
      for (let after: string | undefined; ids.size < count;) {
        const page = await queue.list({ state: "failed", after, limit: count - ids.size });
        for (const { jobId } of page.jobs) ids.add(jobId);
        if (!(after = page.next)) break;
      }
      assert.equal(ids.size, count);
    },
    view: async (n) => assert.equal((await jobs.job("now", idOf(n)).view())?.state, "succeeded"),
    result: async (n) => assert.equal(await jobs.job("now", idOf(n)).result(), n),
    cancelOne: async (n) => void (await jobs.job("later", idOf(n)).cancel()),
    retryFailed: async () => void (await queue.retry()),
    cancelDelayed: async () =>
      void (await jobs.where({ task: "later", state: "delayed" }).cancel()),
    deleteSucceeded: async () => void (await queue.delete({ state: "succeeded" })),
    pause: () => queue.set({ paused: true }),
    async census() {
      const { ready, succeeded, failed } = await queue.counts();
      return { ready, succeeded, failed, delayed: (await later.counts()).delayed };
    },
    async reset() {
      await queue.delete({ state: "ready" });
      await later.delete({ state: "cancelled" });
      await queue.set({ paused: false });
      prefix = randomUUID().slice(0, 4);
    },
  };
}

function singleJobs(jobs: Producer): Pick<Client, "echo" | "stream"> {
  const start = async (task: string, input: unknown) => {
    const id = randomUUID();
    await jobs.enqueue(task, input, { id });
    return jobs.job(task, id);
  };
  return {
    echo: async (text) => assert.equal(await (await start("echo", text)).result(), text),
    async stream(count) {
      const values: unknown[] = [];
      for await (const item of (await start("emit", count)).stream())
        if (item.kind === "value") values.push(item.value);
      assert.deepEqual(values, numbersTo(count));
    },
  };
}
