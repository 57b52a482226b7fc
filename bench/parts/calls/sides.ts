/** Starts each system's servers, its worker and the program that calls it. */
import { fileURLToPath } from "node:url";
import { builtProgram } from "../../lib/built-app.ts";
import { startProgram, type Program } from "../../lib/program.ts";
import { bothVersions } from "../../lib/release.ts";
import { inTurns } from "../../lib/turns.ts";
import { quiet } from "../../lib/usage.ts";
import { startCluster } from "../../systems/skein.ts";
import { newSchema, startDatabase, startRedis } from "../../systems/stores.ts";
import type { Setup } from "../../systems/system.ts";
import type { ClientProgram } from "./client-program.ts";
import type { HostProgram } from "./host-program.ts";

export type Caller = Program<ClientProgram>;

interface Side {
  readonly caller: Caller;
  /** Its servers and its worker. */
  readonly pids: readonly number[];
}

/** By the title of their columns. */
export type Sides = Readonly<Record<string, Side>>;

/** What a system does after it has responded must not slow the next one. */
export function inQuietTurns(sides: Sides, rounds: number, run: (one: Caller) => Promise<number>) {
  const turns = Object.entries(sides).map(([name, { caller, pids }]) => [
    name,
    async () => {
      const ms = await run(caller);
      if (ms > 100) await quiet(pids, Math.min(ms, 3_000));
      return ms;
    },
  ]);
  return inTurns<number>(rounds, Object.fromEntries(turns));
}

export async function besideBullmq(open: AsyncDisposableStack): Promise<Sides> {
  const skeins = await startSkeins(open, {});
  const { address, pid } = await startRedis(open);
  const connection = { ...address, maxRetriesPerRequest: null };
  const [caller, worker] = [startCaller(open), startCaller(open)];
  await worker.call("startBullmqWorkers", connection);
  await caller.call("openBullmq", connection);
  return { ...skeins, "BullMQ on Redis": { caller, pids: [pid, worker.pid] } };
}

export async function besideDbos(open: AsyncDisposableStack): Promise<Sides> {
  const database = await startDatabase(open);
  const skeins = await startSkeins(open, { database });
  const caller = startCaller(open);
  await caller.call("openDbos", { url: database.url, schema: newSchema(), queue: "" });
  return { ...skeins, DBOS: { caller, pids: [database.pid] } };
}

async function startSkeins(open: AsyncDisposableStack, more: Pick<Setup, "database">) {
  const sides: Record<string, Side> = {};
  for (const [name, version] of bothVersions(open)) {
    const servers = await startCluster(
      open,
      { work: "plain", ...version, ...more },
      { workers: 0 },
    );
    const file = builtProgram(
      new URL("./host-program.ts", import.meta.url),
      version.release?.folder,
    );
    const [host, caller] = [open.use(startProgram<HostProgram>(file)), startCaller(open)];
    const { address, cluster } = servers;
    await host.call("start", { url: address.url, token: await cluster.appToken("bench") });
    await caller.call("openSkein", address, version);
    sides[name] = { caller, pids: [...servers.pids(), host.pid] };
  }
  return sides;
}

function startCaller(open: AsyncDisposableStack): Caller {
  const file = fileURLToPath(new URL("./client-program.ts", import.meta.url));
  return open.use(startProgram<ClientProgram>(file));
}
