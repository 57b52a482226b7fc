/** graphile-worker's side: one worker with the tuned preset. It runs only plain jobs. */
import * as app from "../lib/application.ts";
import { openGraphileUtils, type GraphileSettings } from "../peers/graphile-api.ts";
import { startWorkerProgram } from "./peer-worker.ts";
import { databaseOf, newSchema, openCounter } from "./stores.ts";
import type { Caller, Servers, Setup } from "./system.ts";

export async function startGraphile(open: AsyncDisposableStack, setup: Setup): Promise<Servers> {
  const database = databaseOf(setup);
  const settings: GraphileSettings = { connectionString: database.url, schema: newSchema() };
  const worker = startWorkerProgram(open, setup);
  await worker.call("graphile", settings);
  const count = await openCounter(open, database);
  return {
    address: settings,
    pids: () => [database.pid, worker.pid],
    // A job that has succeeded is a deleted row.
    missing: () => count(`${settings.schema}._private_jobs`),
    async check(sent) {
      const { runs, sum } = await worker.call("tally");
      if (runs === sent && sum === (sent * (sent - 1)) / 2) return;
      throw new Error(`graphile-worker did not run each of ${sent} jobs once: it ran ${runs}`);
    },
  };
}

export async function openGraphileCaller(settings: GraphileSettings): Promise<Caller> {
  const utils = await openGraphileUtils(settings);
  return {
    async send(n) {
      const options = { jobKey: app.keyOf(n) };
      return (await utils.addJob(app.pick(app.names, n), app.dataOf(n), options)).id;
    },
  };
}
