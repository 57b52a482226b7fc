/** Measures a large map and failover, in pairs with the last release. */
import { setTimeout as sleep } from "node:timers/promises";
import { Closer } from "../../src/lib/closer.ts";
import { settleMs } from "../cloud/masters.ts";
import { startDatabase } from "../cloud/rates.ts";
import { startBothVersions } from "../first-version.ts";
import { enqueuerOf } from "../jobs/enqueue.ts";
import { startSkein } from "../jobs/skein.ts";
import type { Setup } from "../jobs/system.ts";
import { lastRelease } from "../machine.ts";
import { inPairs } from "../pairs.ts";
import { installForBench } from "../release.ts";
import { figure, type Measured } from "../rows.ts";

const warmJobs = 20;

export async function largeMap(rounds: number, tasks: number): Promise<Measured[]> {
  await using open = new Closer();
  const { today, before } = await startBothVersions(open, { release: lastRelease });
  const rateOf = (desk: typeof today) => () => desk("map", tasks);
  const [_warmUp, ...pairs] = await inPairs(1 + rounds, rateOf(today), rateOf(before));
  const samples = { Skein: pairs.map(([own]) => own), last: pairs.map(([, old]) => old) };
  return [{ what: `one job of ${figure(tasks)} tasks`, unit: "/s", samples }];
}

export async function failovers(rounds: number): Promise<Measured[]> {
  using release = installForBench();
  const measure = async (fault: "killed" | "frozen", engine: "SQLite" | "PostgreSQL") => {
    await using open = new Closer();
    const journal = engine === "PostgreSQL" ? { database: await startDatabase(open) } : {};
    const signal = fault === "killed" ? "SIGKILL" : "SIGSTOP";
    const today = await startFailovers(open, signal, journal);
    const before = await startFailovers(open, signal, { ...journal, release });
    const pairs = await inPairs(rounds, today, before);
    const samples = { hosted: pairs.map(([own]) => own), last: pairs.map(([, old]) => old) };
    return { what: `leader ${fault}, on ${engine}`, unit: "ms", samples };
  };
  return [
    await measure("killed", "SQLite"),
    await measure("killed", "PostgreSQL"),
    await measure("frozen", "PostgreSQL"),
  ];
}

/** Returns a function that signals the leader, and returns the milliseconds until a new job has its result. */
async function startFailovers(open: Closer, signal: NodeJS.Signals, more: Partial<Setup>) {
  const setup: Setup = { work: "answer", named: "plain", isHosted: true, masters: 2, ...more };
  const { cluster, address } = await startSkein(open, setup);
  const runJob = await enqueuerOf({ url: address.url, token: address.token }, setup);
  let sent = 0;
  return async () => {
    await sleep(settleMs);
    for (let i = 0; i < warmJobs; i++) await runJob(sent++);
    const leader = await cluster.leader();
    const began = performance.now();
    leader.child.kill(signal);
    try {
      await runJob(sent++);
      return performance.now() - began;
    } finally {
      await leader.restart();
    }
  };
}
