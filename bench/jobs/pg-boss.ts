/** pg-boss's side: one worker that fetches and completes in batches, on the shared database. */
import type { Closer } from "../../src/lib/closer.ts";
import * as app from "../application.ts";
import { openSql } from "../peers/graphile-api.ts";
import { idOf, openBoss, queue, type BossSettings } from "../peers/pg-boss-api.ts";
import { startWorkerProgram } from "./peer-worker.ts";
import { newSchema, type Absent, type Caller, type Servers, type Setup } from "./system.ts";

export async function startBoss(open: Closer, setup: Setup): Promise<Servers | Absent> {
  const { database, work } = setup;
  if (!database) return { absent: "needs a database" };
  if (work !== "plain" && work !== "ordinary") return { absent: "runs only simple jobs" };
  const settings: BossSettings = { connectionString: database.url, schema: newSchema() };
  const worker = startWorkerProgram(open, setup);
  await worker.call("boss", settings, work);
  const sql = await openSql(database.url);
  open.defer(() => sql.end());
  return {
    address: settings,
    pids: () => [database.pid, worker.pid],
    // The worker counts a job after its completion has committed.
    missing: async (sent) => sent - (await worker.call("tally")).runs,
    async check(sent) {
      const completed = `select count(*) from ${settings.schema}.job where state = 'completed'`;
      const stored = Number((await sql.query(completed)).rows[0]?.["count"]);
      const { sum } = await worker.call("tally");
      if (stored === sent && sum === (sent * (sent - 1)) / 2) return;
      throw new Error(`pg-boss did not run each of ${sent} jobs once: it completed ${stored}`);
    },
  };
}

export async function openBossCaller(settings: BossSettings, { work }: Setup): Promise<Caller> {
  const boss = await openBoss(settings);
  return {
    async send(n) {
      const id = idOf(n);
      await boss.send(queue, { name: app.pick(app.names, n), ...app.dataOf(n, work) }, { id });
      return id;
    },
  };
}
