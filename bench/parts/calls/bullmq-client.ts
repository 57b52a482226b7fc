/** BullMQ's side of client.ts. It has no cancelled state, so it removes such jobs, and it streams values as progress. */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { delayMs, inputOf, keyOf, type Input } from "../../lib/application.ts";
import { loadBullmq, type BullmqStore } from "../../peers/bullmq-api.ts";
import { concurrency, emitNumbers, numbersTo, pageSize, runOrFail, type Client } from "./client.ts";

/** The size of Skein's requests. */
const atOnce = 1_000;

export async function startBullmqWorkers(connection: BullmqStore): Promise<void> {
  const { Worker } = await loadBullmq();
  const options = { connection, concurrency };
  const workers = [
    new Worker<Input>("now", async ({ data }) => runOrFail(data), options),
    new Worker<string>("echo", async ({ data }) => data, options),
    new Worker<number>(
      "emit",
      (job) => emitNumbers(job.data, (n) => job.updateProgress(n)),
      options,
    ),
  ];
  for (const worker of workers) await worker.waitUntilReady();
}

export async function bullmqClient(connection: BullmqStore): Promise<Client> {
  const { Queue } = await loadBullmq();
  const queue = new Queue<Input>("now", { connection });
  const later = new Queue<Input>("later", { connection });
  const add = async (to: typeof queue, count: number, more = {}) => {
    const jobs = numbersTo(count).map((n) => {
      return { name: "job", data: inputOf(n), opts: { jobId: keyOf(n), ...more } };
    });
    for (let at = 0; at < count; at += atOnce) await to.addBulk(jobs.slice(at, at + atOnce));
  };
  const ended = async () => {
    const { completed = 0, failed = 0 } = await queue.getJobCounts();
    return completed + failed;
  };
  return {
    ...(await singleJobs(connection)),
    async enqueueAndRun(count) {
      await add(queue, count);
      while ((await ended()) < count) await sleep(Math.max(5, count / 2_000));
    },
    enqueueDelayed: (count) => add(later, count, { delay: delayMs }),
    counts: async (count) => assert.equal(await ended(), count),
    async listFailed(count) {
      let listed = 0;
      for (let at = 0; at < count; at += pageSize)
        listed += (await queue.getJobs(["failed"], at, Math.min(at + pageSize, count) - 1)).length;
      assert.equal(listed, count);
    },
    view: async (n) => assert.ok((await queue.getJob(keyOf(n)))?.finishedOn),
    result: async (n) => assert.equal((await queue.getJob(keyOf(n)))?.returnvalue, n),
    cancelOne: async (n) => void (await later.remove(keyOf(n))),
    retryFailed: () => queue.retryJobs(),
    cancelDelayed: () => later.drain(true),
    deleteSucceeded: async () => void (await queue.clean(0, 0, "completed")),
    pause: () => queue.pause(),
    async census() {
      const { waiting = 0, completed = 0, failed = 0 } = await queue.getJobCounts();
      const { delayed = 0 } = await later.getJobCounts();
      return { ready: waiting, succeeded: completed, failed, delayed };
    },
    async reset() {
      await queue.drain(true);
      await queue.resume();
    },
  };
}

async function singleJobs(connection: BullmqStore): Promise<Pick<Client, "echo" | "stream">> {
  const { Queue, QueueEvents } = await loadBullmq();
  const open = async (name: string) => {
    // By default, a reader that is 10,000 events behind would lose some.
    const queue = new Queue(name, { connection, streams: { events: { maxLen: 1_000_000 } } });
    const events = new QueueEvents(name, { connection });
    await events.waitUntilReady();
    const run = async (data: unknown) =>
      (await queue.add(name, data, { jobId: randomUUID() })).waitUntilFinished(events, 60_000);
    return { events, run };
  };
  const [echo, emit] = [await open("echo"), await open("emit")];
  let values: unknown[] = [];
  emit.events.on("progress", ({ data }) => values.push(data));
  return {
    echo: async (text) => assert.equal(await echo.run(text), text),
    async stream(count) {
      values = [];
      await emit.run(count);
      assert.deepEqual(values, numbersTo(count));
    },
  };
}
