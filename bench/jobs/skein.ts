/** Skein's side: one master on SQLite and one worker, with their default settings. */
import { connect, type Skein, type Task } from "skein";
import type { Closer } from "../../src/lib/closer.ts";
import { ProcessCluster } from "../../test/processes/process-cluster.ts";
import * as app from "../application.ts";
import type { Caller, Servers, Setup } from "./system.ts";
import * as tasks from "./tasks.ts";

interface Address {
  readonly url: string;
  readonly token: string;
}

export type SkeinServers = Servers<Address> & { readonly cluster: ProcessCluster };

/** Skein's jobs in one flow. */
const jobsEach: Partial<Record<app.Work, number>> = {
  after: 2,
  mapping: 2,
  running: 1 + app.childrenEach,
};

export async function startSkein(open: Closer, setup: Setup): Promise<SkeinServers> {
  const { work, atOnce, env = {} } = setup;
  // With one cpu there is one shared slot, so that as many jobs wait at once as in a peer's worker.
  const cpus = atOnce === undefined ? 2 : 1;
  const cluster = open.use(await ProcessCluster.start({ workers: 1, cpus, env: () => env }));
  const { client } = open.use(await cluster.connect());
  const filter = `queue:default state:${work === "delayed" ? "unfinished" : "succeeded"}`;
  const each = jobsEach[work] ?? 1;
  return {
    cluster,
    address: { url: cluster.url, token: cluster.token },
    pids: () => [cluster.master.pid ?? 0, cluster.worker("w1").pid ?? 0],
    // The archive answers, so a master cannot gain by writing to it later.
    missing: async (sent) => sent - ((await client.jobs({ filter, limit: 1 })).total ?? 0) / each,
  };
}

export async function openSkeinCaller(address: Address, setup: Setup): Promise<Caller> {
  const skein = await connect(address);
  const { work } = setup;
  return {
    send: senderOf(skein, setup),
    async check(n, id) {
      const job = skein.job(id);
      app.checkResult(work, n, (await job.results())[0]);
      if (work !== "printing") return;
      let log = "";
      for await (const { bytes } of job.logs(0)) log += Buffer.from(bytes).toString();
      if (log.trim() !== app.lineOf(app.inputOf(n))) throw new Error(`job ${n} logged "${log}"`);
    },
  };
}

function senderOf(skein: Skein, { work, atOnce = 0 }: Setup): Caller["send"] {
  const own = (n: number) => ({ key: app.keyOf(n), labels: app.labelsOf(n) });
  const submits = (twenty: readonly Task<app.Input, number>[], delay?: number) => {
    return async (n: number) =>
      (await skein.submit(app.pick(twenty, n), app.inputOf(n), { ...own(n), delay })).id;
  };
  switch (work) {
    case "answer":
      return async (n) => {
        app.checkResult(work, n, await skein.run(app.pick(tasks.plain, n), app.inputOf(n), own(n)));
        return "";
      };
    case "after":
      return async (n) => {
        const inputs = app.childrenOf(n).map(app.inputOf);
        const options = { ...own(n), key: `${app.keyOf(n)}-children` };
        const children = await skein.map(app.pick(tasks.plain, n), inputs, options);
        // The outputs in the parent's input make it come after its children.
        return (await skein.submit(tasks.sum, children.outputs, own(n))).id;
      };
    case "delayed":
      return submits(tasks.plain, app.delayMs);
    case "waiting":
      return submits(tasks.waiting.get(atOnce) ?? []);
    case "plain":
    case "printing":
    case "crowd":
    case "mapping":
    case "running":
      return submits(tasks[work]);
  }
}
