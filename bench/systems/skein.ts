/** Skein's side: masters and one worker, with their default settings. */
import type { ChildProcess } from "node:child_process";
import { createInterface } from "node:readline";
import { ProcessCluster } from "../../test/processes/process-cluster.ts";
import type { ProcessClusterOptions } from "../../test/processes/process-cluster.ts";
import { jobsPerSend } from "../lib/application.ts";
import { builtApp, builtProgram } from "../lib/built-app.ts";
import { startProgram } from "../lib/program.ts";
import type { HostProgram } from "./host-program.ts";
import { envOfCommand } from "./master-env.ts";
import type { Address } from "./skein-caller.ts";
import { newSchema } from "./stores.ts";
import type { Servers, Setup } from "./system.ts";

export interface SkeinServers extends Servers<Address> {
  readonly cluster: ProcessCluster;
  lastSnapshot(): number;
}

export async function startHosted(open: AsyncDisposableStack, setup: Setup): Promise<SkeinServers> {
  const { work, concurrency = 200, release, env } = setup;
  const servers = await startCluster(open, setup, { workers: 0 });
  const access = { url: servers.address.url, token: await servers.cluster.appToken("bench") };
  const file = builtProgram(new URL("./host-program.ts", import.meta.url), release?.folder);
  const host = open.use(startProgram<HostProgram>(file, env));
  await host.call("start", access, work, concurrency);
  return { ...servers, pids: () => [...servers.pids(), host.pid] };
}

export async function startAppWorker(
  open: AsyncDisposableStack,
  setup: Setup,
): Promise<SkeinServers> {
  const workerArgs = ["--app", builtApp(new URL("./app.ts", import.meta.url))];
  // With one CPU, ordinary jobs share one slot, so their concurrency equals that of a peer's worker.
  const cpus = setup.work === "ordinary" ? 1 : 2;
  const servers = await startCluster(open, setup, { workers: 1, cpus, workerArgs });
  return { ...servers, pids: () => [...servers.pids(), servers.cluster.worker("w1").pid ?? 0] };
}

export async function startCluster(
  open: AsyncDisposableStack,
  { work, release, database, masters = 1, env = {} }: Setup,
  workers: ProcessClusterOptions,
): Promise<SkeinServers> {
  const schema = newSchema();
  let lastSnapshot = 0;
  const cluster = open.use(
    await ProcessCluster.start({
      ...workers,
      masters,
      env: (dir, command) => ({ ...envOfCommand(dir, command), ...env }),
      spawned: (name, child) => name === "m1" && onSnapshot(child, (at) => (lastSnapshot = at)),
      ...(release && { cli: () => release.cli }),
      ...(database && { journal: `${database.url}?skein_schema=${schema}` }),
    }),
  );
  const { client } = open.use(await cluster.connect());
  const filter = `queue:default state:${work === "delayed" ? "unfinished" : "succeeded"}`;
  return {
    cluster,
    address: { url: cluster.urls.join(), token: cluster.token, schema },
    pids: () => [cluster.master, database].flatMap((one) => one?.pid ?? []),
    lastSnapshot: () => lastSnapshot,
    setPaused: (paused) => client.setQueue("default", { paused }),
    // The count comes from the archive, so a master cannot gain by writing to it later.
    missing: async (sent) =>
      sent - ((await client.jobs({ filter, limit: 1 })).total ?? 0) / jobsPerSend(work),
  };
}

/** Reads the master's log, because polling its status would add to its CPU time. */
function onSnapshot({ stderr }: ChildProcess, listener: (index: number) => void): void {
  if (!stderr) return;
  createInterface(stderr).on("line", (line) => {
    if (line.includes('"msg":"snapshot taken"')) listener(Number(JSON.parse(line).index));
  });
}
