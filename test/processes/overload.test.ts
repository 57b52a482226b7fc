// Saturates a cluster that has the default settings, so that its leases and timeouts run on a starved machine.
// The leader may lose its lease meanwhile. This test takes every core, so nothing may run beside it.

import { spawn } from "node:child_process";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { SkeinError } from "skein";
import { expect, test } from "vitest";
import { pastLimits } from "../../src/protocol/limits/past.ts";
import { work } from "./ledger-tasks.ts";
import { readLedger } from "./ledger.ts";
import { Load } from "./load.ts";
import type { MasterProcess } from "./master-process.ts";
import { wrongOrLost } from "./outcomes.ts";
import { endProcess, hasEnded, ProcessCluster, until } from "./process-cluster.ts";

const loopsPerCore = 4;
/** Job lists load the archive's thread. The other readers request the metrics, which load the event loop. */
const listReaders = 512;
const readersMax = listReaders + 512;
/** The overload normally ends much sooner. This bound also ends the busy loops of a test that was killed. */
const overloadMsMax = 90_000;
/** How often the leader's event loop must stall before the new clients connect. */
const stallsMin = 20;
const newClients = 100;

test("an overloaded cluster serves new clients, loses and doubles nothing, and recovers (P1, P2)", async () => {
  await using cluster = await ProcessCluster.start({ masters: 3, workers: 2, cpus: 2 });
  const leader = await cluster.leader();
  const ledger = join(cluster.dir, "ledger");
  const load = new Load(cluster, { ledger, longMs: 2_000 });
  await using _ = { [Symbol.asyncDispose]: () => load.stop() };
  const submitAsNewClient = async (n: number) => {
    await using client = await cluster.connect();
    const input = { n, ms: 0, ledger };
    load.jobs.set((await client.submit(work, input)).job.id, [input]);
  };
  await until(() => load.runs > 0);

  await using lister = await cluster.connect();
  let lists = 0;
  const list = () => lister.client.jobs().then(() => lists++, unlessShed);
  const read = () => metricsOf(leader, cluster.token);
  const stalls = async () => stallsIn(await read());
  const atStart = await stalls();
  await using overload = new Overload();
  overload.addReaders(listReaders, list);
  // The number of readers that saturates the leader depends on the machine.
  for (let seen = atStart; seen < atStart + stallsMin;) {
    expect(overload.isActive, "the leader is saturated before the busy loops end").toBe(true);
    await sleep(500);
    const before = seen;
    seen = await stalls();
    if (seen === before) overload.addReaders(32, read);
  }
  const beforeClients = await stalls();
  const listsBeforeClients = lists;
  await Promise.all(Array.from({ length: newClients }, (_none, n) => submitAsNewClient(n)));
  expect(await stalls(), "that master has stayed saturated").toBeGreaterThan(beforeClients);
  await until(() => lists > listsBeforeClients);
  expect(overload.isActive, "new clients and lists are served during the overload").toBe(true);
  await overload[Symbol.asyncDispose]();

  await load.stop();
  expect(load.failures).toEqual([]);
  expect(overload.failures).toEqual([]);
  await cluster.workersActive(2);
  for (const { url } of cluster.masters)
    await expect.poll(async () => (await fetch(`${url}/readyz`)).status).toBe(200);
  await submitAsNewClient(newClients);
  await using skein = await cluster.connect();
  await expect.poll(() => skein.client.status()).toMatchObject({ jobs: { unfinished: 0 } });

  expect(await wrongOrLost(skein, load)).toEqual([]);
  expect((await skein.client.jobs()).total).toBe(load.jobs.size + load.runs);
  const runs = readLedger(ledger);
  const finished = new Set(runs.filter(({ endedAt }) => endedAt).map(({ task }) => task));
  expect([runs.length, finished.size]).toEqual([load.tasks, load.tasks]);
  expect(cluster.errors).toEqual([]);
});

/** There are more readers than a master admits, so one may be refused on every try. A timeout is still a failure. */
function unlessShed(error: unknown): void {
  if (!(error instanceof SkeinError && error.code === "overloaded")) throw error;
}

async function metricsOf({ url }: MasterProcess, token: string): Promise<string> {
  const headers = { authorization: `Bearer ${token}`, "accept-encoding": "identity" };
  const response = await fetch(`${url}/metrics`, { headers });
  expect(response.status).toBe(200);
  return response.text();
}

/** Counts the samples in which the master's event loop has lagged by what Skein itself reports as excessive. */
function stallsIn(metrics: string): number {
  const lines = metrics.split("\n");
  const samplesUpTo = (bound: number | string) => {
    const name = `skein_event_loop_lag_seconds_bucket{le="${bound}"}`;
    const line = lines.find((one) => one.startsWith(name)) ?? expect.unreachable(`no ${name}`);
    return Number(line.slice(name.length));
  };
  return samplesUpTo("+Inf") - samplesUpTo(pastLimits.eventLoopLagMs / 1_000);
}

/** Busy loops that starve every process, and readers that keep the masters busy. */
class Overload implements AsyncDisposable {
  readonly failures: string[] = [];
  readonly #loops = Array.from({ length: loopsPerCore * availableParallelism() }, () =>
    spawn(process.execPath, ["--eval", `while (performance.now() < ${overloadMsMax});`], {
      stdio: "ignore",
    }),
  );
  readonly #readers: Promise<unknown>[] = [];

  get isActive(): boolean {
    return !this.#loops.some(hasEnded);
  }

  addReaders(count: number, request: () => Promise<unknown>): void {
    for (let n = 0; n < count && this.#readers.length < readersMax; n++)
      this.#readers.push(
        this.#read(request).catch((error: unknown) => this.failures.push(String(error))),
      );
  }

  async #read(request: () => Promise<unknown>): Promise<void> {
    while (this.isActive) await request();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#loops.map((loop) => endProcess(loop, "SIGKILL")));
    await Promise.all(this.#readers);
  }
}
