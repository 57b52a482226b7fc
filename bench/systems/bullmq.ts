/** BullMQ's side: Redis or PostgreSQL, and one worker. It keeps finished jobs, as Skein does. */
import * as app from "../lib/application.ts";
import { backendOf, loadBullmq, type BullmqStore } from "../peers/bullmq-api.ts";
import { startWorkerProgram } from "./peer-worker.ts";
import { databaseOf, newSchema, startRedis } from "./stores.ts";
import type { Caller, Servers, Setup } from "./system.ts";

const queueName = "jobs";

export function startBullmqOnPostgres(open: AsyncDisposableStack, setup: Setup): Promise<Servers> {
  const { url, pid } = databaseOf(setup);
  const store = { connectionString: url, schema: newSchema(), migrate: true, max: app.poolSize };
  return startBullmq(open, setup, store, pid);
}

export async function startBullmqOnRedis(
  open: AsyncDisposableStack,
  setup: Setup,
): Promise<Servers> {
  const { address, pid } = await startRedis(open);
  return startBullmq(open, setup, { ...address, maxRetriesPerRequest: null }, pid);
}

async function startBullmq(
  open: AsyncDisposableStack,
  setup: Setup,
  connection: BullmqStore,
  storePid: number,
): Promise<Servers> {
  const { work, concurrency = 200 } = setup;
  const worker = startWorkerProgram(open, setup);
  await worker.call("bullmq", { connection, queue: queueName, concurrency }, work);
  const { Queue } = await loadBullmq();
  const queue = new Queue(queueName, { connection }, await backendOf(connection));
  open.defer(() => queue.close());
  const state = work === "delayed" ? "delayed" : "completed";
  return {
    address: connection,
    pids: () => [storePid, worker.pid],
    setPaused: (paused) => (paused ? queue.pause() : queue.resume()),
    missing: async (sent) => sent - ((await queue.getJobCounts(state))[state] ?? 0),
  };
}

export async function openBullmqCaller(connection: BullmqStore, { work }: Setup): Promise<Caller> {
  const { Queue, QueueEvents } = await loadBullmq();
  const backend = await backendOf(connection);
  const queue = new Queue<app.Input>(queueName, { connection }, backend).setMaxListeners(0);
  await queue.waitUntilReady();
  // Listening costs time, so only the callers that need it pay for it.
  const events = work === "answer" && new QueueEvents(queueName, { connection }).setMaxListeners(0);
  if (events) await events.waitUntilReady();
  const later = work === "delayed" && { delay: app.delayMs };
  return {
    async send(n) {
      const jobId = app.keyOf(n);
      const job = await queue.add(app.pick(app.names, n), app.dataOf(n, work), { jobId, ...later });
      if (events) app.checkResult(work, n, await job.waitUntilFinished(events, 60_000));
      return jobId;
    },
    async check(n, id) {
      app.checkResult(work, n, (await queue.getJob(id))?.returnvalue);
    },
  };
}
