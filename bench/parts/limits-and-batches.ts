/** Backlogs that run under limits or in batches. The handlers run in this process, for every system. */
import assert from "node:assert/strict";
import { setTimeout } from "node:timers/promises";
import type { Task } from "skein";
import { createWorker, defineLimit, defineTask } from "skein/worker";
import { inputOf, warmJobs, type Input } from "../lib/application.ts";
import type { Row } from "../lib/rows.ts";
import { inTurns } from "../lib/turns.ts";
import { loadBullmq } from "../peers/bullmq-api.ts";
import { openBoss, queue as bossQueue } from "../peers/pg-boss-api.ts";
import { startCluster } from "../systems/skein.ts";
import { newSchema, startDatabase, startRedis } from "../systems/stores.ts";
import type { Database } from "../systems/system.ts";

interface Side {
  /** The jobs must not start before `drain`. */
  readonly enqueue: (inputs: readonly Input[]) => Promise<unknown>;
  /** Resolves when the system has recorded all jobs as done. */
  readonly drain: () => Promise<void>;
}

const [atOnce, concurrency, batchSize, batchesAtOnce] = [1_000, 100, 100, 4];
/** It is never reached, so that the rows show what keeping it costs. */
const perSecond = 1_000_000;

/** The numbers that the handlers have seen in this round. */
let seen: number[] = [];
const handle = ({ n }: Input) => seen.push(n);

export async function limitedRates(quick: boolean): Promise<Row[]> {
  await using open = new AsyncDisposableStack();
  const uses = [defineLimit({ name: "api", concurrency, rate: `${perSecond}/1s` })];
  const name = "call";
  const inStep = defineTask({
    name,
    run: (input: Input, ctx) => ctx.step("call", () => handle(input), { uses }),
  });
  return await measure(quick, {
    Skein: await skein(open, defineTask({ name, uses, run: handle }), concurrency),
    "Skein, in a step": await skein(open, inStep, concurrency),
    "Skein, no limit": await skein(open, defineTask({ name, run: handle }), concurrency),
    "BullMQ on Redis": await bullmq(open),
  });
}

export async function batchRates(quick: boolean): Promise<Row[]> {
  await using open = new AsyncDisposableStack();
  const database = await startDatabase(open);
  const task = defineTask({
    name: "call",
    batch: { size: batchSize },
    run: (inputs: Input[]) => inputs.map(handle),
  });
  return await measure(quick, {
    Skein: await skein(open, task, batchesAtOnce, database),
    "pg-boss": await boss(open, database),
  });
}

async function measure(quick: boolean, sides: Readonly<Record<string, Side>>): Promise<Row[]> {
  const inRounds = (rounds: number, jobs: number) => {
    const runs = Object.entries(sides).map(([name, side]) => [name, () => round(side, jobs)]);
    return inTurns<number>(rounds, Object.fromEntries(runs));
  };
  if (!quick) await inRounds(1, warmJobs);
  const rows: Row[] = [];
  for (const jobs of quick ? [200] : [1_000, 100_000]) {
    const samples = await inRounds(quick ? 1 : 3, jobs);
    rows.push({ what: `${jobs.toLocaleString("en-US")} waiting jobs`, unit: "/s", samples });
  }
  return rows;
}

/** Returns the jobs per second. */
async function round({ enqueue, drain }: Side, jobs: number): Promise<number> {
  const inputs = Array.from({ length: jobs }, (_, n) => inputOf(n));
  seen = [];
  for (let at = 0; at < jobs; at += atOnce) await enqueue(inputs.slice(at, at + atOnce));
  const began = performance.now();
  await drain();
  const seconds = (performance.now() - began) / 1_000;
  assert.deepEqual([seen.length, new Set(seen).size], [jobs, jobs]);
  return jobs / seconds;
}

/** Asks the system only once the handlers have seen as many jobs as it had. */
async function untilDone(jobs: number, unfinished: () => Promise<number>): Promise<void> {
  while (seen.length < jobs || (await unfinished()) > 0) await setTimeout(1);
}

async function skein(
  open: AsyncDisposableStack,
  task: Task<Input, number>,
  places: number,
  database?: Database,
): Promise<Side> {
  const setup = { work: "plain", ...(database && { database }) } as const;
  const servers = await startCluster(open, setup, { workers: 0 });
  const { cluster, address } = servers;
  const access = { url: address.url, token: await cluster.appToken("bench"), callTimeout: "1m" };
  const worker = open.use(createWorker({ app: "bench", ...access }));
  await worker.handle(task).setConcurrency({ queue: "default" }, places).start();
  await servers.setPaused?.(true);
  const { client } = open.use(await cluster.connect());
  const unfinished = async () => (await client.status()).jobs.unfinished;
  let waiting = 0;
  return {
    enqueue(inputs) {
      waiting += inputs.length;
      return worker.jobs.enqueueMany(inputs.map((input) => ({ task: "call", input })));
    },
    async drain() {
      await servers.setPaused?.(false);
      await untilDone(waiting, unfinished);
      waiting = 0;
      await servers.setPaused?.(true);
    },
  };
}

/** BullMQ limits a whole queue, and has neither costs nor limits on steps. */
async function bullmq(open: AsyncDisposableStack): Promise<Side> {
  const connection = { ...(await startRedis(open)).address, maxRetriesPerRequest: null };
  const { Queue, Worker } = await loadBullmq();
  const queue = new Queue<Input>("calls", { connection });
  open.defer(() => queue.close());
  await queue.setGlobalConcurrency(concurrency);
  await queue.pause();
  const options = { connection, concurrency, limiter: { max: perSecond, duration: 1_000 } };
  const worker = new Worker<Input>("calls", ({ data }) => Promise.resolve(handle(data)), options);
  open.defer(() => worker.close());
  const unfinished = async () => (await queue.getJobCounts("active"))["active"] ?? 0;
  let waiting = 0;
  return {
    enqueue(inputs) {
      waiting += inputs.length;
      return queue.addBulk(inputs.map((data) => ({ name: "call", data })));
    },
    async drain() {
      await queue.resume();
      await untilDone(waiting, unfinished);
      waiting = 0;
      await queue.pause();
    },
  };
}

/** These loops are faster than `work`, which rests after each batch. They record no results. */
async function boss(open: AsyncDisposableStack, { url }: Database): Promise<Side> {
  const client = await openBoss({ connectionString: url, schema: newSchema() });
  open.defer(() => client.stop());
  await client.createQueue(bossQueue);
  const loop = async () => {
    for (;;) {
      const jobs = await client.fetch(bossQueue, { batchSize });
      if (jobs.length === 0) return;
      for (const { data } of jobs) handle(data);
      const ids = jobs.map(({ id }) => id);
      await client.complete(bossQueue, ids);
    }
  };
  return {
    enqueue(inputs) {
      const jobs = inputs.map((data) => ({ data }));
      return client.insert(bossQueue, jobs);
    },
    drain: async () => void (await Promise.all(Array.from({ length: batchesAtOnce }, loop))),
  };
}
