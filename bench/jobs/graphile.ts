/** graphile-worker's side: a PostgreSQL that syncs every commit, and one worker with the tuned preset. */
import type { Closer } from "../../src/lib/closer.ts";
import * as app from "../application.ts";
import { connectionString, openGraphileUtils, openSql } from "../peers/graphile-api.ts";
import type { GraphileWorkerSettings } from "../peers/graphile-api.ts";
import { TUNED } from "../peers/graphile-variants.ts";
import { startPostgres } from "../peers/servers.ts";
import { startWorkerProgram } from "./peer-worker.ts";
import { newSchema } from "./system.ts";
import type { Absent, Caller, Servers, Setup } from "./system.ts";

export async function startGraphile(open: Closer, setup: Setup): Promise<Servers | Absent> {
  const { work, atOnce = TUNED.concurrentJobs, env } = setup;
  if (work === "answer") return { absent: "has no results" };
  if (work === "printing") return { absent: "has no logs" };
  if (app.isFlow(work)) return { absent: "has no flows" };
  const database = setup.database ?? (await ownDatabase(open, env));
  if ("absent" in database) return database;
  const schema = newSchema();
  const localQueue = { size: Math.max(TUNED.localQueue.size, atOnce) };
  const settings: GraphileWorkerSettings = {
    kind: "graphile-worker",
    connectionString: database.url,
    schema,
    preset: { ...TUNED, concurrentJobs: atOnce, localQueue },
  };
  const worker = startWorkerProgram(open, setup);
  await worker.call("graphile", settings, work);
  const sql = await openSql(settings.connectionString);
  open.defer(() => sql.end());
  return {
    address: settings,
    pids: () => [database.pid, worker.pid],
    // A job that has succeeded is a deleted row.
    async missing(sent) {
      const { rows } = await sql.query(`select count(*) from ${schema}._private_jobs`);
      const stored = Number(rows[0]?.["count"]);
      return work === "delayed" ? sent - stored : stored;
    },
    async check(sent) {
      const due = work === "delayed" ? 0 : sent;
      const { runs, sum } = await worker.call("tally");
      if (runs === due && sum === (due * (due - 1)) / 2) return;
      throw new Error(`graphile-worker did not run each of ${due} jobs once: it ran ${runs}`);
    },
  };
}

export async function ownDatabase(
  open: Closer,
  env: Setup["env"],
): Promise<NonNullable<Setup["database"]> | Absent> {
  const started = await startPostgres(env);
  if (started.kind === "missing") return { absent: started.reason };
  return { url: connectionString(open.use(started.server)), pid: started.server.pid };
}

export async function openGraphileCaller(
  settings: GraphileWorkerSettings,
  { work }: Setup,
): Promise<Caller> {
  const utils = await openGraphileUtils(settings);
  const later = work === "delayed" && { runAt: new Date(Date.now() + app.delayMs) };
  return {
    async send(n) {
      const options = { jobKey: app.keyOf(n), ...later };
      return (await utils.addJob(app.pick(app.names, n), app.dataOf(n), options)).id;
    },
  };
}
