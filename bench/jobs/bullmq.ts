/** BullMQ's side: a Redis or PostgreSQL that syncs every commit, and one worker. It keeps finished jobs, as Skein does. */
import type { Closer } from "../../src/lib/closer.ts";
import * as app from "../application.ts";
import { backendOf, connectionTo, loadBullmq, type BullmqStore } from "../peers/bullmq-api.ts";
import { startRedis } from "../peers/servers.ts";
import { costOf } from "./host-cost.ts";
import { startWorkerProgram } from "./peer-worker.ts";
import { newSchema, type Absent, type Caller, type Servers, type Setup } from "./system.ts";

const queueName = "jobs";

export async function startBullmq(open: Closer, setup: Setup): Promise<Servers | Absent> {
  const { work, atOnce: concurrency = 200 } = setup;
  const store = await storeOf(open, setup);
  if ("absent" in store) return store;
  const { connection } = store;
  const worker = startWorkerProgram(open, setup);
  const settings = { connection, queue: queueName, concurrency };
  const host = await costOf(worker, () => worker.call("bullmq", settings, work));
  const { Queue } = await loadBullmq();
  const queue = new Queue(queueName, { connection }, await backendOf(connection));
  open.defer(() => queue.close());
  const state = work === "delayed" ? "delayed" : "completed";
  const jobsEach = app.isFlow(work) ? 1 + app.childrenEach : 1;
  return {
    address: connection,
    host,
    pids: () => [store.pid, worker.pid],
    setPaused: (paused) => (paused ? queue.pause() : queue.resume()),
    missing: async (sent) => sent - ((await queue.getJobCounts(state))[state] ?? 0) / jobsEach,
  };
}

async function storeOf(
  open: Closer,
  { database, env }: Setup,
): Promise<{ connection: BullmqStore; pid: number } | Absent> {
  if (database) {
    const connection = { connectionString: database.url, schema: newSchema(), migrate: true };
    return { connection, pid: database.pid };
  }
  const started = await startRedis("always", env);
  if (started.kind === "missing") return { absent: started.reason };
  return { connection: connectionTo(open.use(started.server)), pid: started.server.pid };
}

export async function openBullmqCaller(connection: BullmqStore, setup: Setup): Promise<Caller> {
  const { work } = setup;
  const { FlowProducer, Queue, QueueEvents } = await loadBullmq();
  const backend = await backendOf(connection);
  const queue = new Queue<app.Input>(queueName, { connection }, backend).setMaxListeners(0);
  await queue.waitUntilReady();
  // Listening costs time, so only the callers that need it pay for it.
  const events = work === "answer" && new QueueEvents(queueName, { connection }).setMaxListeners(0);
  if (events) await events.waitUntilReady();
  const flows = app.isFlow(work) && new FlowProducer({ connection });
  const later = work === "delayed" && { delay: app.delayMs };
  return {
    async send(n) {
      const jobId = app.keyOf(n);
      if (flows) return flows.add(flowOf(n)).then(() => jobId);
      const data = app.dataOf(n, work);
      const job = await queue.add(app.pick(app.names, n), data, { jobId, ...later });
      if (events) app.checkResult(work, n, await job.waitUntilFinished(events, 60_000));
      return jobId;
    },
    async check(n, id) {
      app.checkResult(work, n, (await queue.getJob(id))?.returnvalue);
      if (work === "printing") app.checkLog(n, (await queue.getJobLogs(id)).logs.join("\n"));
    },
  };
}

/** This is BullMQ's fastest way to a flow, so all of Skein's ways are compared with it. */
function flowOf(n: number) {
  const children = app.childrenOf(n).map((child) => ({
    name: app.pick(app.names, child),
    queueName,
    data: app.inputOf(child),
    opts: { jobId: `child-${child}` },
  }));
  return { name: "sum", queueName, data: app.dataOf(n), opts: { jobId: app.keyOf(n) }, children };
}
