/** One system as it runs in production: its own PostgreSQL, the instances of an application, and for Skein a master. */
import { spawn } from "node:child_process";
import { statSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { Closer } from "../../src/lib/closer.ts";
import { runnableFile } from "../../src/lib/thread.ts";
import { cli, until } from "../../test/processes/process-cluster.ts";
import type { Installed } from "../../test/released/releases.ts";
import { Postgres } from "../../test/tools/postgres.ts";
import { stepsEach, total } from "../application.ts";
import { builtProgram } from "../built-app.ts";
import type { Instance, Kind, Sent } from "../instance.ts";
import { keepChild, makeTemporaryDirectory, stopChild } from "../peers/cleanup.ts";
import type { Peer } from "../peers/instance-program.ts";
import { startProgram, type Program } from "../program.ts";
import { readNotes } from "../task-notes.ts";
import type { SkeinInstance } from "./instance-program.ts";

export interface Size {
  readonly instances: number;
  readonly backlog: number;
  readonly backlogSeconds: number;
}

export interface Fleet<Methods = Instance> {
  readonly postgres: Postgres;
  readonly instances: readonly [Program<Methods>, ...Program<Methods>[]];
  readonly master?: Master;
  /** Enqueues a job that has the next number. */
  send(from: Program<Instance>, kind: Kind): Promise<Sent & { readonly n: number }>;
  /** Waits until all effects are in the ledger, and throws if one is there twice. Returns the start times by job. */
  starts(): Promise<Map<number, number>>;
}

export type SkeinFleet = Fleet<SkeinInstance> & { readonly master: Master };
type Master = Awaited<ReturnType<typeof startMaster>>;

export async function openSkein(
  open: Closer,
  size: Size,
  release?: Installed,
): Promise<SkeinFleet> {
  const postgres = await startPostgres(open);
  const master = await startMaster(open, postgres, release?.cli ?? cli);
  const file = builtProgram(new URL("./instance-program.ts", import.meta.url), release?.folder);
  return { ...(await openFleet<SkeinInstance>(open, size, { postgres, file })), master };
}

export async function openPeer(open: Closer, size: Size, peer: Peer): Promise<Fleet> {
  const file = runnableFile(new URL("../peers/instance-program.ts", import.meta.url));
  const postgres = await startPostgres(open);
  return openFleet(open, size, { postgres, file, env: { BENCH_PEER: peer } });
}

export function pidsOf({ postgres, master, instances }: Fleet): number[] {
  return [postgres, master, ...instances].flatMap((one) => one?.pid ?? []);
}

async function startPostgres(open: Closer): Promise<Postgres> {
  return open.use(await Postgres.start({ tls: true, settings: { max_connections: "500" } }));
}

function urlOf(postgres: Postgres): string {
  const url = postgres.tcpUrl().replace("127.0.0.1", "localhost");
  return `${url}?sslmode=verify-full&sslrootcert=${postgres.certificate}`;
}

async function startMaster(open: Closer, postgres: Postgres, main: string) {
  const dir = makeTemporaryDirectory("master");
  const handshakes = join(dir, "handshakes");
  const hook = ["--import", new URL("./handshakes.mjs", import.meta.url).href];
  const place = ["--listen", "127.0.0.1", "--port", "0", "--data", join(dir, "data")];
  const args = [...hook, main, "master", "--database", ...place, "--json", "--log-level", "warn"];
  const env = { ...process.env, DATABASE_URL: urlOf(postgres), BENCH_HANDSHAKES: handshakes };
  const child = spawn(process.execPath, args, { env, stdio: ["ignore", "pipe", "inherit"] });
  keepChild(child, "SIGKILL");
  open.defer(() => stopChild(child, "SIGKILL"));
  const url = await new Promise<string>((resolve, reject) => {
    createInterface(child.stdout).once("line", (line) => resolve(JSON.parse(line).url));
    child.once("exit", () => reject(new Error("the master exited during startup")));
  });
  return {
    pid: child.pid ?? 0,
    handshakes: () => statSync(handshakes, { throwIfNoEntry: false })?.size ?? 0,
    /** Returns the sum of the matching series. */
    async metric(pattern: RegExp): Promise<number> {
      const [token] = await postgres.query("select token from skein.cluster");
      const headers = { authorization: `Bearer ${token}` };
      const lines = (await (await fetch(`${url}/metrics`, { headers })).text()).split("\n");
      const series = lines.filter((line) => pattern.test(line));
      return total(series.map((line) => Number(line.split(" ").at(-1))));
    },
  };
}

async function openFleet<Methods extends Instance>(
  open: Closer,
  { instances: count, backlog, backlogSeconds }: Size,
  { postgres, file, env }: { postgres: Postgres; file: string; env?: Record<string, string> },
): Promise<Fleet<Methods>> {
  const ledger = join(makeTemporaryDirectory("ledger"), "ledger");
  const start = async (number: number) => {
    const instance = open.use(startProgram<Instance>(file, { ...env, TEST_NOTES: ledger }));
    await instance.call("start", { url: urlOf(postgres), number, backlogSeconds });
    return instance;
  };
  const first = await start(0);
  if (backlog > 0) await first.call("fillBacklog", backlog);
  // Starting them all together would starve the masters that are already running.
  const others: Program<Instance>[] = [];
  for (let number = 1; number < count; number++) others.push(await start(number));
  let [jobs, effects] = [0, 0];
  return {
    postgres,
    // The caller knows which program is in the file.
    instances: [first, ...others] as unknown as Fleet<Methods>["instances"],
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
