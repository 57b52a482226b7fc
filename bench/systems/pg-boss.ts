/** pg-boss's side: one worker that fetches and completes in batches, on the shared database. */
import * as app from "../lib/application.ts";
import { idOf, openBoss, queue, type BossSettings } from "../peers/pg-boss-api.ts";
import { startWorkerProgram } from "./peer-worker.ts";
import { databaseOf, newSchema, openCounter } from "./stores.ts";
import type { Caller, Servers, Setup } from "./system.ts";

export async function startBoss(open: AsyncDisposableStack, setup: Setup): Promise<Servers> {
  const database = databaseOf(setup);
  const settings: BossSettings = { connectionString: database.url, schema: newSchema() };
  const worker = startWorkerProgram(open, setup);
  await worker.call("boss", settings, setup.work);
  const each = app.jobsPerSend(setup.work);
  const count = await openCounter(open, database);
  return {
    address: settings,
    pids: () => [database.pid, worker.pid],
    // The worker counts a job after its completion has committed.
    missing: async (sent) => sent - (await worker.call("tally")).runs / each,
    async check(sent) {
      const stored = await count(`${settings.schema}.job where state = 'completed'`);
      const { sum } = await worker.call("tally");
      if (stored === each * sent && sum === (each * sent * (sent - 1)) / 2) return;
      throw new Error(
        `pg-boss did not run each of ${each * sent} jobs once: it completed ${stored}`,
      );
    },
  };
}

export async function openBossCaller(settings: BossSettings, { work }: Setup): Promise<Caller> {
  const boss = await openBoss(settings);
  return {
    async send(n) {
      const id = idOf(n);
      if (work === "published") await boss.publish(app.topic, app.dataOf(n, work), { id });
      else await boss.send(queue, { name: app.pick(app.names, n), ...app.dataOf(n, work) }, { id });
      return id;
    },
  };
}
