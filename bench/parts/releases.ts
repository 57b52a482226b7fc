/** Measures this version and the last release in pairs: small jobs, workflows, a large job and failover. */
import { setTimeout as sleep } from "node:timers/promises";
import { Closer } from "../../src/lib/closer.ts";
import { previousRelease, type Installed } from "../../test/released/releases.ts";
import { stepsEach } from "../lib/application.ts";
import { installLastRelease } from "../lib/release.ts";
import { figure, type Row } from "../lib/rows.ts";
import { inTurns } from "../lib/turns.ts";
import { compareRates, type Entrant } from "../systems/compare.ts";
import type { Load } from "../systems/side.ts";
import { openSkeinCaller } from "../systems/skein-caller.ts";
import { startHosted } from "../systems/skein.ts";
import { startDatabase } from "../systems/stores.ts";
import type { Setup } from "../systems/system.ts";
import { startSkeinMap } from "./map/map.ts";

/** Rates differ more between launches of the same servers than between rounds, so there are three launches. */
const plans = {
  full: { rounds: 24, roundsPerLaunch: 8, seconds: 1, warmSeconds: 6, scale: 1, fewRounds: 9 },
  quick: {
    rounds: 2,
    roundsPerLaunch: 2,
    seconds: 0.1,
    warmSeconds: 0,
    scale: 0.005,
    fewRounds: 1,
  },
};
type Plan = typeof plans.full;

/** A new standby connects to the leader and the worker in this time. */
const settleMs = 1_500;
const warmJobs = 20;

export async function besideLastRelease(quick: boolean): Promise<Row[]> {
  const plan = plans[quick ? "quick" : "full"];
  using release = installLastRelease();
  const measures = [
    () => smallJobs(release, plan),
    () => workflows(release, plan),
    () => largeJob(release, plan),
    () => failovers(release, plan, "killed", "SQLite"),
    () => failovers(release, plan, "killed", "PostgreSQL"),
    () => failovers(release, plan, "frozen", "PostgreSQL"),
  ];
  const rows: Row[] = [];
  for (const measure of measures) rows.push(await measure());
  return rows;
}

async function smallJobs(release: Installed, plan: Plan): Promise<Row> {
  const samples = await compareRates(bothVersions(release, { work: "plain", callers: 64 }), plan);
  return { what: "64 callers, fire-and-forget", unit: "/s", samples };
}

async function workflows(release: Installed, plan: Plan): Promise<Row> {
  await using open = new Closer();
  const load: Load = { work: "steps", callers: 1, database: await startDatabase(open) };
  const samples = await compareRates(bothVersions(release, load), plan);
  return { what: `${stepsEach} steps, 1 at a time, on PostgreSQL`, unit: "/s", samples };
}

function bothVersions(release: Installed, load: Load): Entrant[] {
  return [
    { name: "Skein", system: "Skein", load },
    { name: previousRelease, system: "Skein", load: { ...load, release } },
  ];
}

async function largeJob(release: Installed, { fewRounds, scale }: Plan): Promise<Row> {
  await using open = new Closer();
  const tasks = 200_000 * scale;
  const [current, last] = [await startSkeinMap(open), await startSkeinMap(open, release)];
  const versions = { Skein: () => current(tasks), [previousRelease]: () => last(tasks) };
  await inTurns(1, versions);
  const samples = await inTurns(fewRounds, versions);
  return { what: `one job of ${figure(tasks)} tasks`, unit: "/s", samples };
}

async function failovers(
  release: Installed,
  { fewRounds }: Plan,
  fault: "killed" | "frozen",
  engine: "SQLite" | "PostgreSQL",
): Promise<Row> {
  await using open = new Closer();
  const journal = engine === "PostgreSQL" && { database: await startDatabase(open) };
  const setup: Setup = { work: "answer", masters: 2, ...journal };
  const signal = fault === "killed" ? "SIGKILL" : "SIGSTOP";
  const samples = await inTurns(fewRounds, {
    Skein: await startFailovers(open, signal, setup),
    [previousRelease]: await startFailovers(open, signal, { ...setup, release }),
  });
  return { what: `leader ${fault}, on ${engine}`, unit: "ms", samples, table: "failover" };
}

/** Returns a function that signals the leader, and returns the milliseconds until a new job has its result. */
async function startFailovers(open: Closer, signal: NodeJS.Signals, setup: Setup) {
  const { cluster, address } = await startHosted(open, setup);
  const caller = await openSkeinCaller(address, setup);
  let sent = 0;
  return async () => {
    await sleep(settleMs);
    for (let i = 0; i < warmJobs; i++) await caller.send(sent++);
    const leader = await cluster.leader();
    const began = performance.now();
    leader.child.kill(signal);
    try {
      await caller.send(sent++);
      return performance.now() - began;
    } finally {
      await leader.restart();
    }
  };
}
