// Twenty instances of an application keep enqueuing over TLS while their master is short of CPU (I15, W4).
// Each test first measures the CPU that its master needs, so nothing may run beside it.

import type { ChildProcess } from "node:child_process";
import { mkdtempSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { cpuMsOf, cpuQuotaOf } from "../../tools/cpu-quota.ts";
import { hasPostgres, Postgres } from "../../tools/postgres.ts";
import { DatabaseSite } from "./database-site.ts";

const instances = 20;
const jobsPerSecond = 5;
const timeout = 300_000;

let postgres: Postgres;

class Load {
  offered = 0;
  readonly failures: string[] = [];
  readonly #shops: ReturnType<DatabaseSite["startShop"]>[];
  #timer: NodeJS.Timeout | undefined;

  constructor(site: DatabaseSite) {
    this.#shops = Array.from({ length: instances }, () => site.startShop("busy-shop.mjs"));
    onTestFinished(() => clearInterval(this.#timer));
  }

  async start(): Promise<void> {
    await Promise.all(this.#shops.map((shop) => shop.call("start")));
    this.#timer = setInterval(() => {
      const id = this.offered++;
      // Three jobs in ten are workflows, and every instance gets some of them.
      const job = { id, steps: (id + Math.floor(id / instances)) % 10 < 3 ? 5 : 0 };
      const enqueued = this.#shops[id % instances]?.call("enqueue", job);
      enqueued?.catch(({ message }: Error) => this.failures.push(message));
    }, 1_000 / jobsPerSecond);
  }

  get #ledger(): string[] {
    return this.#shops.flatMap(({ steps }) => steps);
  }

  get finished(): number {
    return this.#ledger.filter((effect) => effect.endsWith("end")).length;
  }

  async expectEachEffectOnce(): Promise<void> {
    clearInterval(this.#timer);
    await expect.poll(() => this.offered - this.finished - this.failures.length).toBeLessThan(1);
    expect(this.failures).toEqual([]);
    expect(this.#ledger.filter((effect, at, all) => all.indexOf(effect) < at)).toEqual([]);
  }
}

async function begin(hasStandby = false) {
  const database = postgres.journalUrl();
  const folder = mkdtempSync(join(tmpdir(), "skein-starved-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const file = join(folder, "connections");
  writeFileSync(file, "");
  const counter = new URL("count-connections.mjs", import.meta.url).href;
  const counted = { NODE_OPTIONS: `--import ${counter}`, CONNECTIONS_FILE: file };
  const leader = await new DatabaseSite(database, counted).startMaster();
  const site = new DatabaseSite(database);
  if (hasStandby) await site.startMaster();
  const load = new Load(site);
  await load.start();
  /** Returns a function that tells what has happened since. */
  const mark = () => {
    const [offered, finished, connections] = [load.offered, load.finished, statSync(file).size];
    return () => ({
      offered: load.offered - offered,
      finished: load.finished - finished,
      connections: statSync(file).size - connections,
    });
  };
  return { leader, load, mark, neededCpus: await measureCpus(leader) };
}

async function measureCpus(master: ChildProcess): Promise<number> {
  // By then every instance has opened its connections, and the master's hot code is compiled.
  await sleep(15_000);
  const [usedMs, began] = [cpuMsOf(master), performance.now()];
  await sleep(10_000);
  return (cpuMsOf(master) - usedMs) / (performance.now() - began);
}

const mayRun = process.platform === "linux" && hasPostgres();

describe.skipIf(!mayRun)("a master under a CPU quota (needs Linux and PostgreSQL)", () => {
  beforeAll(async () => void (postgres = await Postgres.start()));
  afterAll(() => postgres[Symbol.asyncDispose]());

  test("with twice what it needs, clears a pause of 15 s within 45 s", { timeout }, async () => {
    const { leader, load, mark, neededCpus } = await begin();
    using quota = cpuQuotaOf(leader);
    const since = mark();
    leader.kill("SIGSTOP");
    await sleep(15_000);
    quota.set(2 * neededCpus);
    leader.kill("SIGCONT");
    const backlog = () => load.offered - load.finished;
    expect(backlog()).toBeGreaterThan(10 * jobsPerSecond);
    await expect.poll(backlog, { timeout: 45_000 }).toBeLessThanOrEqual(jobsPerSecond);
    expect(since().connections).toBeLessThanOrEqual(10 * instances);
    await load.expectEachEffectOnce();
  });

  test.for([
    ["alone", false],
    ["beside a healthy standby", true],
  ] as const)(
    "with half of what it needs, %s, finishes half of the jobs that this allows",
    { timeout },
    async ([, hasStandby]) => {
      const { leader, load, mark, neededCpus } = await begin(hasStandby);
      using quota = cpuQuotaOf(leader);
      const since = mark();
      quota.set(neededCpus / 2);
      await sleep(40_000);
      const { offered, finished, connections } = since();
      expect(finished, `with a quota by ${quota.kind}`).toBeGreaterThanOrEqual(offered / 4);
      expect(connections).toBeLessThanOrEqual(10 * instances);
      quota.set(Infinity);
      await load.expectEachEffectOnce();
    },
  );
});
