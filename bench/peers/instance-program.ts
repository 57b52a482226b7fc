/**
 * An instance of a production day that uses the peer $BENCH_PEER, with that peer's defaults unless a comment says
 * otherwise. Nothing listens for errors, so an error ends the process and the run.
 */
import { readFileSync } from "node:fs";
import { keyOf, stepsEach, type Input } from "../lib/application.ts";
import { concurrency, instanceOf, runEffect, type Queues, type Settings } from "../lib/instance.ts";
import { serveParent } from "../lib/program.ts";
import { backendOf, loadBullmq, type BullmqJob, type BullmqStore } from "./bullmq-api.ts";
import { launchDbos } from "./dbos-api.ts";
import { idOf, openBoss, queue } from "./pg-boss-api.ts";

/** Only a workflow has a step, which is the next one to run. */
type Data = Input & { readonly step?: number };

/** A workflow saves its position after each step, as in the manual's pattern "Process Step Jobs". */
async function openBullmq(settings: Settings): Promise<Queues> {
  const { Queue, Worker } = await loadBullmq();
  const connection = bullmqStoreOf(settings);
  const backend = await backendOf(connection);
  const run = async (job: BullmqJob<Data>) => {
    if (job.data.step === undefined) return runEffect(job.data);
    for (let { step } = job.data; step < stepsEach; step++) {
      await runEffect(job.data, step);
      if (step + 1 < stepsEach) await job.updateData({ ...job.data, step: step + 1 });
    }
    return job.data.n;
  };
  const limiter = { max: 1, duration: 1_000 * settings.backlogSeconds };
  await new Worker("jobs", run, { connection, concurrency }, backend).waitUntilReady();
  await new Worker("backlog", run, { connection, concurrency, limiter }, backend).waitUntilReady();
  const jobs = new Queue<Data>("jobs", { connection }, backend);
  return {
    enqueue: (kind, input) =>
      jobs.add(kind, kind === "flow" ? { ...input, step: 0 } : input, { jobId: keyOf(input.n) }),
    async fillBacklog(inputs) {
      const backlog = new Queue<Data>("backlog", { connection }, backend);
      await backlog.addBulk(inputs.map((data) => ({ name: "job", data })));
      await backlog.close();
    },
  };
}

function bullmqStoreOf({ url, number }: Settings): BullmqStore {
  const { protocol, port, password, searchParams } = new URL(url);
  if (protocol !== "rediss:")
    return { connectionString: url, schema: "bullmq", migrate: number === 0 };
  const tls = { ca: readFileSync(searchParams.get("ca") ?? "", "utf8"), servername: "localhost" };
  return { host: "127.0.0.1", port: Number(port), password, tls, maxRetriesPerRequest: null };
}

/**
 * pg-boss has no steps, so each step is a job that sends the next. It cannot limit the rate of a queue either, so a
 * single instance polls the backlog at that rate. Notifications replace the default of polling every 2 s.
 */
async function openPgBoss({ url, number, backlogSeconds }: Settings): Promise<Queues> {
  const boss = await openBoss({ connectionString: url, schema: "boss", useListenNotify: true });
  const send = (data: Data) =>
    boss.send(queue, data, { id: idOf(data.n * stepsEach + (data.step ?? 0)) });
  const runOne = async ({ data }: { data: Data }) => {
    const { step } = data;
    await runEffect(data, step);
    if (step !== undefined && step + 1 < stepsEach) await send({ ...data, step: step + 1 });
  };
  const run = (jobs: { data: Data }[]) => Promise.all(jobs.map(runOne));
  if (number === 0) {
    await boss.createQueue(queue, { notify: true });
    await boss.createQueue("backlog");
    await boss.work("backlog", { pollingIntervalSeconds: backlogSeconds }, run);
  }
  // With `localConcurrency` instead of a batch, each notification would cause ten queries per instance.
  await boss.work(queue, { batchSize: concurrency, burstWhenBatchFull: true }, run);
  return {
    enqueue: (kind, input) => send(kind === "flow" ? { ...input, step: 0 } : input),
    fillBacklog: (inputs) =>
      boss.insert(
        "backlog",
        inputs.map((data) => ({ data })),
      ),
  };
}

/** All jobs go through queues, so that any instance may run them, as in the other systems. */
async function openDbos({ url, number, backlogSeconds }: Settings): Promise<Queues> {
  const settings = { url, schema: "dbos", queue: "jobs", executorID: `instance-${number}` };
  const { dbos, workflow } = await launchDbos(settings, (api) => async (data: Data) => {
    if (data.step === undefined) return runEffect(data);
    for (let step = 0; step < stepsEach; step++)
      await api.runStep(() => runEffect(data, step), { name: `step-${step}` });
    return data.n;
  });
  const rateLimit = { limitPerPeriod: 1, periodSec: backlogSeconds };
  await dbos.registerQueue("jobs", { workerConcurrency: concurrency });
  await dbos.registerQueue("backlog", { workerConcurrency: concurrency, rateLimit });
  const send = (queueName: string, data: Data) =>
    dbos.startWorkflow(workflow, { workflowID: keyOf(data.n), queueName })(data);
  return {
    enqueue: (kind, input) => send("jobs", kind === "flow" ? { ...input, step: 0 } : input),
    async fillBacklog(inputs) {
      while (inputs.length > 0)
        await Promise.all(inputs.splice(0, 20).map((input) => send("backlog", input)));
    },
  };
}

const peers = {
  "BullMQ on Redis": openBullmq,
  BullMQ: openBullmq,
  "pg-boss": openPgBoss,
  DBOS: openDbos,
};
export type Peer = keyof typeof peers;

// The parent sets the variable to one of these names.
serveParent(instanceOf(peers[process.env["BENCH_PEER"] as Peer]));
