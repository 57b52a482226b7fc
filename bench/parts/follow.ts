/** One reader follows all jobs of a tenant: first the list of a paused queue, and then each job until it has succeeded. */
import { createProducer } from "skein/producer";
import * as app from "../lib/application.ts";
import { samplesOf, type Row } from "../lib/rows.ts";
import { inTurns } from "../lib/turns.ts";
import { loadBullmq, type BullmqStore } from "../peers/bullmq-api.ts";
import { startBullmqOnRedis } from "../systems/bullmq.ts";
import { startHosted } from "../systems/skein.ts";
import type { Servers } from "../systems/system.ts";

interface Side {
  readonly servers: Servers;
  readonly enqueue: (numbers: readonly number[]) => Promise<unknown>;
  /** Resolves to the number of waiting jobs, once a new reader has them all and follows their changes. */
  readonly follow: (open: AsyncDisposableStack, onSuccess: (id: string) => void) => Promise<number>;
}

const setup = { work: "plain" } as const;
const jobsAtOnce = 1_000;
const endMsMax = 300_000;

export async function followedJobs(quick: boolean): Promise<Row[]> {
  await using open = new AsyncDisposableStack();
  const sides = { Skein: await skein(open), "BullMQ on Redis": await bullmq(open) };
  const measure = (rounds: number, jobs: number) =>
    inTurns(rounds, {
      Skein: () => round(sides.Skein, jobs),
      "BullMQ on Redis": () => round(sides["BullMQ on Redis"], jobs),
    });
  if (!quick) await measure(1, app.warmJobs);
  const rows: Row[] = [];
  for (const jobs of quick ? [100] : [1_000, 100_000]) {
    const rounds = await measure(quick ? 1 : 3, jobs);
    const count = jobs.toLocaleString("en-US");
    rows.push(
      {
        what: `list ${count} waiting jobs`,
        unit: "ms",
        samples: samplesOf(rounds, ({ listMs }) => listMs),
      },
      {
        what: `run and follow ${count} jobs`,
        unit: "ms",
        samples: samplesOf(rounds, ({ endMs }) => endMs),
      },
    );
  }
  return rows;
}

let sent = 0;

async function round({ servers, enqueue, follow }: Side, jobs: number) {
  await using open = new AsyncDisposableStack();
  await servers.setPaused?.(true);
  const numbers = Array.from({ length: jobs }, () => sent++);
  for (let i = 0; i < jobs; i += jobsAtOnce) await enqueue(numbers.slice(i, i + jobsAtOnce));
  const left = new Set(numbers.map(app.keyOf));
  const ended = Promise.withResolvers<void>();
  const began = performance.now();
  const listed = await follow(open, (id) => left.delete(id) && left.size === 0 && ended.resolve());
  if (listed !== jobs) throw new Error(`the reader has listed ${listed} of ${jobs} jobs`);
  const resumed = performance.now();
  const timer = setTimeout(
    () => ended.reject(new Error(`${left.size} ends are missing`)),
    endMsMax,
  );
  await servers.setPaused?.(false);
  await ended.promise.finally(() => clearTimeout(timer));
  return { listMs: resumed - began, endMs: performance.now() - resumed };
}

async function skein(open: AsyncDisposableStack): Promise<Side> {
  const servers = await startHosted(open, setup);
  const { url, token } = servers.address;
  const jobs = createProducer({ url, token, callTimeout: "1m" });
  const tenant = "acme";
  const jobOf = (n: number) => {
    return { task: app.pick(app.names, n), input: app.inputOf(n), id: app.keyOf(n), tenant };
  };
  return {
    servers,
    enqueue: (numbers) => jobs.enqueueMany(numbers.map(jobOf)),
    follow: (reading, onSuccess) =>
      new Promise((resolve, reject) => {
        const changes = jobs.follow({ tenant, since: 0 });
        reading.defer(async () => void (await changes.return()));
        const read = async () => {
          let waiting = 0;
          for await (const change of changes) {
            if (change.kind === "synced") resolve(waiting);
            if (change.kind !== "job") continue;
            if (change.job.state === "succeeded") onSuccess(change.job.id ?? "");
            else waiting++;
          }
        };
        read().catch(reject);
      }),
  };
}

/** `QueueEvents` has no list and no tenants, so the reader follows the entire queue, and pages through its jobs. */
async function bullmq(open: AsyncDisposableStack): Promise<Side> {
  const servers = await startBullmqOnRedis(open, setup);
  const connection = servers.address as BullmqStore; // it is what the servers were started with
  const { Queue, QueueEvents } = await loadBullmq();
  const queue = new Queue<app.Input>("jobs", { connection });
  open.defer(() => queue.close());
  const jobOf = (n: number) => {
    return { name: app.pick(app.names, n), data: app.inputOf(n), opts: { jobId: app.keyOf(n) } };
  };
  return {
    servers,
    enqueue: (numbers) => queue.addBulk(numbers.map(jobOf)),
    async follow(reading, onSuccess) {
      // Without a position, it would miss what happens before its first read.
      const events = new QueueEvents("jobs", { connection, lastEventId: `${Date.now()}-0` });
      reading.defer(() => events.close());
      events.on("completed", ({ jobId }) => onSuccess(jobId));
      await events.waitUntilReady();
      for (let waiting = 0; ;) {
        const page = await queue.getJobs(["waiting"], waiting, waiting + jobsAtOnce - 1);
        waiting += page.length;
        if (page.length < jobsAtOnce) return waiting;
      }
    },
  };
}
