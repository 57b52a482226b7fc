/** One system as it runs in production: its own database, the instances of an application, and for Skein a master. */
import { spawn } from "node:child_process";
import { join } from "node:path";
import { runnableFile } from "../../../src/lib/thread.ts";
import { cli, until } from "../../../test/processes/process-cluster.ts";
import type { Installed } from "../../../test/released/releases.ts";
import { Postgres } from "../../../test/tools/postgres.ts";
import { stepsEach } from "../../lib/application.ts";
import { builtProgram } from "../../lib/built-app.ts";
import type { Instance, Kind, Sent } from "../../lib/instance.ts";
import { keepChild, makeTemporaryDirectory, stopChild } from "../../lib/cleanup.ts";
import type { Peer } from "../../peers/instance-program.ts";
import { startProgram, type Program } from "../../lib/program.ts";
import { readNotes } from "../../lib/task-notes.ts";
import { masterEnv } from "../../systems/master-env.ts";
import { startRedis } from "../../systems/stores.ts";

interface Size {
  readonly instances: number;
  readonly backlog: number;
  readonly backlogSeconds: number;
}

interface Store {
  readonly url: string;
  readonly pid: number | undefined;
  /** Called after the warm-up. */
  settle?(): Promise<unknown>;
}

export interface Fleet {
  readonly store: Store;
  readonly instances: readonly Program<Instance>[];
  readonly master?: { readonly pid: number | undefined };
  /** Enqueues a job that has the next number. */
  send(from: Program<Instance>, kind: Kind): Promise<Sent & { readonly n: number }>;
  /** Waits until all effects are in the ledger, and throws if one is there twice. Returns the start times by job. */
  starts(): Promise<Map<number, number>>;
}

/** A peer that polls needs this long for the jobs of the warm-up. */
const drainMsMax = 180_000;

export async function openFleet(
  open: AsyncDisposableStack,
  size: Size,
  system: "Skein" | Peer,
  release?: Installed,
): Promise<Fleet> {
  const store = await (system === "BullMQ on Redis" ? openRedis(open) : openPostgres(open));
  if (system !== "Skein") {
    const file = runnableFile(new URL("../../peers/instance-program.ts", import.meta.url));
    return startInstances(open, size, { store, file, env: { BENCH_PEER: system } });
  }
  const master = await startMaster(open, store, release?.cli ?? cli);
  const file = builtProgram(new URL("./instance-program.ts", import.meta.url), release?.folder);
  return { ...(await startInstances(open, size, { store, file })), master };
}

async function openRedis(open: AsyncDisposableStack): Promise<Store> {
  const { address, pid, certificate } = await startRedis(open, { tls: true });
  return { url: `rediss://:${address.password}@localhost:${address.port}?ca=${certificate}`, pid };
}

async function openPostgres(open: AsyncDisposableStack): Promise<Store> {
  const settings = { max_connections: "500" };
  const postgres = open.use(await Postgres.start({ tls: true, settings }));
  const url = postgres.tcpUrl().replace("127.0.0.1", "localhost");
  return {
    url: `${url}?sslmode=verify-full&sslrootcert=${postgres.certificate}`,
    pid: postgres.pid,
    // Otherwise autovacuum would do this during a round, and the queries would have poor plans until then.
    settle: () => postgres.query("vacuum analyze"),
  };
}

async function startMaster(open: AsyncDisposableStack, store: Store, main: string) {
  const data = join(makeTemporaryDirectory("master"), "data");
  const place = ["--listen", "127.0.0.1", "--port", "0", "--data", data];
  const args = [main, "master", "--database", ...place, "--json", "--log-level", "warn"];
  const env = { ...process.env, ...masterEnv, DATABASE_URL: store.url };
  const child = spawn(process.execPath, args, { env, stdio: ["ignore", "pipe", "inherit"] });
  keepChild(child, "SIGKILL");
  open.defer(() => stopChild(child, "SIGKILL"));
  // The master prints its address once it is ready.
  await new Promise((resolve, reject) => {
    child.stdout.once("data", resolve);
    child.once("exit", () => reject(new Error("the master exited during startup")));
  });
  return { pid: child.pid };
}

async function startInstances(
  open: AsyncDisposableStack,
  { instances: count, backlog, backlogSeconds }: Size,
  { store, file, env }: { store: Store; file: string; env?: Record<string, string> },
): Promise<Fleet> {
  const ledger = join(makeTemporaryDirectory("ledger"), "ledger");
  const start = async (number: number) => {
    const instance = open.use(startProgram<Instance>(file, { ...env, TEST_NOTES: ledger }));
    await instance.call("start", { url: store.url, number, backlogSeconds });
    return instance;
  };
  const first = await start(0);
  await first.call("fillBacklog", backlog);
  // Starting them all together would starve the masters that are already running.
  const others: Program<Instance>[] = [];
  for (let number = 1; number < count; number++) others.push(await start(number));
  let [jobs, effects] = [0, 0];
  return {
    store,
    instances: [first, ...others],
    async send(from, kind) {
      const n = jobs++;
      effects += kind === "flow" ? stepsEach : 1;
      return { n, ...(await from.call("enqueue", kind, n)) };
    },
    async starts() {
      const written = () => readNotes(ledger).filter(([n]) => Number(n) >= 0).length;
      await until(() => written() >= effects, drainMsMax);
      const notes = readNotes(ledger);
      const repeats = notes.length - new Set(notes.map(([n, step]) => `${n} ${step}`)).size;
      if (repeats > 0) throw new Error(`${repeats} effects were repeated`);
      const firsts = notes.filter(([, step]) => step === "0");
      return new Map(firsts.map(([n, , at]) => [Number(n), Number(at)]));
    },
  };
}
