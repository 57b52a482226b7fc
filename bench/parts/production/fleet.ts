/** One system as it runs in production: its own PostgreSQL, the instances of an application, and for Skein a master. */
import { spawn } from "node:child_process";
import { join } from "node:path";
import type { Closer } from "../../../src/lib/closer.ts";
import { runnableFile } from "../../../src/lib/thread.ts";
import { cli, until } from "../../../test/processes/process-cluster.ts";
import { Postgres } from "../../../test/tools/postgres.ts";
import { stepsEach } from "../../lib/application.ts";
import { builtProgram } from "../../lib/built-app.ts";
import type { Instance, Kind, Sent } from "../../lib/instance.ts";
import { keepChild, makeTemporaryDirectory, stopChild } from "../../lib/cleanup.ts";
import type { Peer } from "../../peers/instance-program.ts";
import { startProgram, type Program } from "../../lib/program.ts";
import { readNotes } from "../../lib/task-notes.ts";

interface Size {
  readonly instances: number;
  readonly backlog: number;
  readonly backlogSeconds: number;
}

export interface Fleet {
  readonly postgres: Postgres;
  readonly instances: readonly Program<Instance>[];
  readonly master?: { readonly pid: number | undefined };
  /** Enqueues a job that has the next number. */
  send(from: Program<Instance>, kind: Kind): Promise<Sent & { readonly n: number }>;
  /** Waits until all effects are in the ledger, and throws if one is there twice. Returns the start times by job. */
  starts(): Promise<Map<number, number>>;
}

export async function openFleet(open: Closer, size: Size, system: "Skein" | Peer): Promise<Fleet> {
  const postgres = await startPostgres(open);
  if (system !== "Skein") {
    const file = runnableFile(new URL("../../peers/instance-program.ts", import.meta.url));
    return startInstances(open, size, { postgres, file, env: { BENCH_PEER: system } });
  }
  const master = await startMaster(open, postgres);
  const file = builtProgram(new URL("./instance-program.ts", import.meta.url));
  return { ...(await startInstances(open, size, { postgres, file })), master };
}

async function startPostgres(open: Closer): Promise<Postgres> {
  return open.use(await Postgres.start({ tls: true, settings: { max_connections: "500" } }));
}

function urlOf(postgres: Postgres): string {
  const url = postgres.tcpUrl().replace("127.0.0.1", "localhost");
  return `${url}?sslmode=verify-full&sslrootcert=${postgres.certificate}`;
}

async function startMaster(open: Closer, postgres: Postgres) {
  const data = join(makeTemporaryDirectory("master"), "data");
  const place = ["--listen", "127.0.0.1", "--port", "0", "--data", data];
  const args = [cli, "master", "--database", ...place, "--json", "--log-level", "warn"];
  const env = { ...process.env, DATABASE_URL: urlOf(postgres) };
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
  open: Closer,
  { instances: count, backlog, backlogSeconds }: Size,
  { postgres, file, env }: { postgres: Postgres; file: string; env?: Record<string, string> },
): Promise<Fleet> {
  const ledger = join(makeTemporaryDirectory("ledger"), "ledger");
  const start = async (number: number) => {
    const instance = open.use(startProgram<Instance>(file, { ...env, TEST_NOTES: ledger }));
    await instance.call("start", { url: urlOf(postgres), number, backlogSeconds });
    return instance;
  };
  const first = await start(0);
  await first.call("fillBacklog", backlog);
  // Starting them all together would starve the masters that are already running.
  const others: Program<Instance>[] = [];
  for (let number = 1; number < count; number++) others.push(await start(number));
  let [jobs, effects] = [0, 0];
  return {
    postgres,
    instances: [first, ...others],
    async send(from, kind) {
      const n = jobs++;
      effects += kind === "flow" ? stepsEach : 1;
      return { n, ...(await from.call("enqueue", kind, n)) };
    },
    async starts() {
      await until(() => readNotes(ledger).filter(([n]) => Number(n) >= 0).length >= effects);
      const notes = readNotes(ledger);
      const repeats = notes.length - new Set(notes.map(([n, step]) => `${n} ${step}`)).size;
      if (repeats > 0) throw new Error(`${repeats} effects were repeated`);
      const firsts = notes.filter(([, step]) => step === "0");
      return new Map(firsts.map(([n, , at]) => [Number(n), Number(at)]));
    },
  };
}
