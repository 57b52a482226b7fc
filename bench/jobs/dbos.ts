/**
 * DBOS's side. Ordinary jobs go through a queue to one worker. Flows of steps run in the caller's process without a
 * queue, which is its fastest way.
 */
import type { Closer } from "../../src/lib/closer.ts";
import * as app from "../application.ts";
import { launchDbos, openDbosClient, workflowName, type DbosSettings } from "../peers/dbos-api.ts";
import { openSql } from "../peers/graphile-api.ts";
import { ensurePeersInstalled } from "../peers/install.ts";
import { startWorkerProgram } from "./peer-worker.ts";
import { newSchema, type Absent, type Caller, type Servers, type Setup } from "./system.ts";

export async function startDbos(open: Closer, setup: Setup): Promise<Servers | Absent> {
  const { database, work, atOnce = 200 } = setup;
  if (!database) return { absent: "needs a database" };
  if (work !== "ordinary" && work !== "steps") return { absent: "runs only jobs and steps" };
  ensurePeersInstalled(console.error);
  const settings: DbosSettings = { url: database.url, schema: newSchema(), queue: "jobs" };
  const worker = work === "ordinary" ? startWorkerProgram(open, setup) : undefined;
  await worker?.call("dbos", settings, atOnce);
  const sql = await openSql(database.url);
  open.defer(() => sql.end());
  const succeeded = `select count(*) from ${settings.schema}.workflow_status where status = 'SUCCESS'`;
  return {
    address: settings,
    pids: () => (worker ? [database.pid, worker.pid] : [database.pid]),
    missing: async (sent) => sent - Number((await sql.query(succeeded)).rows[0]?.["count"]),
  };
}

export function openDbosCaller(settings: DbosSettings, { work }: Setup): Promise<Caller> {
  return work === "steps" ? openFlows(settings) : openQueue(settings);
}

async function openFlows(settings: DbosSettings): Promise<Caller> {
  const { dbos, workflow } = await launchDbos(settings, (api) => {
    return ({ n }) => app.runSteps(n, (name, run) => api.runStep(run, { name }));
  });
  return {
    async send(n) {
      const workflowID = app.keyOf(n);
      const handle = await dbos.startWorkflow(workflow, { workflowID })(app.dataOf(n));
      app.checkResult("steps", n, await handle.getResult());
      return workflowID;
    },
  };
}

async function openQueue(settings: DbosSettings): Promise<Caller> {
  const client = await openDbosClient(settings);
  return {
    async send(n) {
      const workflowID = app.keyOf(n);
      await client.enqueue({ workflowName, queueName: settings.queue, workflowID }, app.inputOf(n));
      return workflowID;
    },
    async check(n, id) {
      app.checkResult("ordinary", n, await client.retrieveWorkflow(id).getResult());
    },
  };
}
