/** Skein's side: one master and one worker, with their default settings. */
import { connect, type Skein, type SubmitOptions, type Task } from "skein";
import type { Closer } from "../../src/lib/closer.ts";
import { ProcessCluster } from "../../test/processes/process-cluster.ts";
import * as app from "../application.ts";
import { builtApp, builtProgram } from "../built-app.ts";
import { LogLines } from "../failover/log-lines.ts";
import { startProgram } from "../program.ts";
import { enqueuerOf } from "./enqueue.ts";
import { costOf } from "./host-cost.ts";
import type { HostProgram } from "./host-program.ts";
import { newSchema, type Caller, type Servers, type Setup } from "./system.ts";
import * as tasks from "./tasks.ts";

export interface Address {
  /** The schema of a journal on PostgreSQL. */
  readonly schema: string;
  readonly url: string;
  readonly token: string;
}

export type SkeinServers = Servers<Address> & {
  readonly cluster: ProcessCluster;
  lastSnapshot(): number;
};

/** Skein's jobs in one flow. */
const jobsEach: Partial<Record<app.Work, number>> = {
  after: 2,
  mapping: 2,
  running: 1 + app.childrenEach,
};

/** `dir` is an existing data directory to resume from. It is deleted with the cluster. */
export async function startSkein(open: Closer, setup: Setup, dir?: string): Promise<SkeinServers> {
  const { work, atOnce, named, isHosted, release, database, masters = 1, env = {} } = setup;
  const schema = newSchema();
  // With one cpu there is one shared slot, so that as many concurrently waiting jobs as in a peer's worker.
  const cpus = atOnce === undefined ? 2 : 1;
  const source = new URL("./app.ts", import.meta.url);
  const workerArgs = named ? ["--app", builtApp(source, release?.folder)] : [];
  const logs = new LogLines();
  // An enqueue makes one job of each child.
  const each = jobsEach[named && work === "after" ? "running" : work] ?? 1;
  const cluster = open.use(
    await ProcessCluster.start({
      workers: isHosted ? 0 : 1,
      masters,
      cpus,
      workerArgs,
      env: () => env,
      spawned: (name, child) => name === "m1" && logs.listen(name, child),
      ...(release && { cli: () => release.cli }),
      ...(database && { journal: `${database.url}?skein_schema=${schema}` }),
      ...(dir && { dir }),
    }),
  );
  const { client } = open.use(await cluster.connect());
  const hosted = isHosted ? await startHost(open, cluster, setup) : undefined;
  const filter = `queue:default state:${work === "delayed" ? "unfinished" : "succeeded"}`;
  // The archive answers, so a master cannot gain by writing to it later.
  const count = async () => (await client.jobs({ filter, limit: 1 })).total ?? 0;
  const before = await count();
  return {
    cluster,
    address: { url: cluster.urls.join(), token: cluster.token, schema },
    host: hosted?.cost,
    pids: () =>
      [cluster.master, hosted ?? cluster.worker("w1"), database].flatMap((one) => one?.pid ?? []),
    lastSnapshot() {
      const taken = logs.since(0).findLast(({ msg }) => msg === "snapshot taken");
      return Number(taken?.fields["index"] ?? 0);
    },
    setPaused: (paused) => client.setQueue("default", { paused }),
    missing: async (sent) => sent - ((await count()) - before) / each,
  };
}

async function startHost(open: Closer, cluster: ProcessCluster, setup: Setup) {
  const access = { url: cluster.urls.join(), token: await cluster.appToken("bench") };
  const file = builtProgram(new URL("./host-program.ts", import.meta.url), setup.release?.folder);
  const host = open.use(startProgram<HostProgram>(file, setup.env));
  const cost = await costOf(host, () =>
    host.call("start", access, setup.work, setup.atOnce ?? 200),
  );
  return { pid: host.pid, cost };
}

export async function openSkeinCaller(address: Address, setup: Setup): Promise<Caller> {
  const skein = await connect({ url: address.url, token: address.token });
  const { work } = setup;
  return {
    send: setup.named ? await enqueuerOf(address, setup) : senderOf(skein, setup),
    async check(n, id) {
      const job = skein.job(id);
      app.checkResult(work, n, (await job.results())[0]);
      if (work !== "printing") return;
      let log = "";
      for await (const { bytes } of job.logs(0)) log += Buffer.from(bytes).toString();
      app.checkLog(n, log);
    },
  };
}

function senderOf(skein: Skein, { work, atOnce, withoutKeys }: Setup): Caller["send"] {
  const own = (n: number, more?: SubmitOptions) => ({
    key: withoutKeys ? undefined : app.keyOf(n),
    labels: app.labelsOf(n),
    ...more,
  });
  const submits = (twenty: readonly Task<app.Input, number>[], more?: SubmitOptions) => {
    return async (n: number) =>
      (await skein.submit(app.pick(twenty, n), app.inputOf(n), own(n, more))).id;
  };
  switch (work) {
    case "answer":
    case "steps":
      return async (n) => {
        const task = app.pick(work === "steps" ? tasks.steps : tasks.plain, n);
        app.checkResult(work, n, await skein.run(task, app.inputOf(n), own(n)));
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
      return submits(tasks.plain, { delay: app.delayMs });
    case "waiting":
      return submits(tasks.waiting, { perSlot: atOnce });
    case "plain":
      return submits(tasks.plain);
    case "printing":
      return submits(tasks.printing);
    case "ordinary":
      return submits(tasks.ordinary);
    case "crowd":
      return submits(tasks.crowd);
    case "mapping":
      return submits(tasks.mapping);
    case "running":
      return submits(tasks.running);
  }
}
