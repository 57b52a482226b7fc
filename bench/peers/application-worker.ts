/**
 * A peer's worker for the jobs of application.ts, in a process of its own. It is bundled before it starts, because
 * the thread of tsx would count toward its memory.
 */
import { setTimeout as sleep } from "node:timers/promises";
import * as app from "../lib/application.ts";
import { serveParent } from "../lib/program.ts";
import { total } from "../lib/statistics.ts";
import { backendOf, loadBullmq, type BullmqJob, type BullmqStore } from "./bullmq-api.ts";
import { launchDbos, type DbosSettings } from "./dbos-api.ts";
import { startGraphileWorker, type GraphileSettings } from "./graphile-api.ts";
import { openBoss, queue, type BossSettings } from "./pg-boss-api.ts";

/** graphile-worker keeps nothing of a finished job, so its worker counts. */
const tally = { runs: 0, sum: 0 };

/** pg-boss and DBOS poll for jobs. Their defaults of 2 s and 1 s would delay each start far longer. */
const pollMs = 100;

const methods = {
  async bullmq(
    settings: { connection: BullmqStore; queue: string; concurrency: number },
    work: app.Work,
  ): Promise<void> {
    const { Worker } = await loadBullmq();
    const run = async (job: BullmqJob<app.Input>) => {
      if (work === "ordinary") await app.runOrdinary(job.data);
      return job.data.n;
    };
    const { queue, connection, concurrency } = settings;
    const worker = new Worker(queue, run, { connection, concurrency }, await backendOf(connection));
    worker.on("error", (error) => console.error("bullmq:", error));
    await worker.waitUntilReady();
  },

  async graphile(settings: GraphileSettings): Promise<void> {
    const run = async ({ n }: app.Input) => {
      tally.runs += 1;
      tally.sum += n;
    };
    const tasks = Object.fromEntries(app.names.map((name) => [name, run]));
    await startGraphileWorker(settings, tasks);
  },

  /** `work` rests for half a second after each batch. This loop is faster, and rests only when it has caught up. */
  async boss(settings: BossSettings, work: app.Work): Promise<void> {
    const boss = await openBoss(settings);
    const batchSize = 500;
    const poll = async (name: string) => {
      for (;;) {
        const jobs = await boss.fetch(name, { batchSize });
        const ids = jobs.map(({ id }) => id);
        if (work === "ordinary") await Promise.all(jobs.map(({ data }) => app.runOrdinary(data)));
        if (ids.length > 0) await boss.complete(name, ids);
        tally.runs += jobs.length;
        tally.sum += total(jobs.map(({ data }) => data.n));
        if (jobs.length < batchSize) await sleep(pollMs);
      }
    };
    for (const name of work === "published" ? app.subscribers : [queue]) {
      await boss.createQueue(name);
      if (work === "published") await boss.subscribe(app.topic, name);
      // An error ends the process, and so the run.
      void poll(name);
    }
  },

  async dbos(settings: DbosSettings, workerConcurrency: number): Promise<void> {
    const { dbos } = await launchDbos(settings, () => app.runOrdinary);
    await dbos.registerQueue(settings.queue, { workerConcurrency, minPollingIntervalMs: pollMs });
  },

  tally: () => tally,
};
export type ApplicationWorker = typeof methods;

serveParent(methods);
