/**
 * DBOS's side. Ordinary jobs go through a queue to one worker. Flows of steps run in the caller's process without a
 * queue, which is its fastest way.
 */
import * as app from "../lib/application.ts";
import { launchDbos, openDbosClient, workflowName, type DbosSettings } from "../peers/dbos-api.ts";
import { startWorkerProgram } from "./peer-worker.ts";
import { databaseOf, newSchema, openCounter } from "./stores.ts";
import type { Caller, Servers, Setup } from "./system.ts";

export async function startDbos(open: AsyncDisposableStack, setup: Setup): Promise<Servers> {
  const { work, concurrency = 200 } = setup;
  const database = databaseOf(setup);
  const settings: DbosSettings = { url: database.url, schema: newSchema(), queue: "jobs" };
  const worker = work === "ordinary" ? startWorkerProgram(open, setup) : undefined;
  await worker?.call("dbos", settings, concurrency);
  const count = await openCounter(open, database);
  const succeeded = `${settings.schema}.workflow_status where status = 'SUCCESS'`;
  return {
    address: settings,
    pids: () => (worker ? [database.pid, worker.pid] : [database.pid]),
    missing: async (sent) => sent - (await count(succeeded)),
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
