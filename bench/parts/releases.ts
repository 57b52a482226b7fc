/** Measures this version in turns with every release that can run the load: small jobs, workflows, a large job and failover. */
import { setTimeout as sleep } from "node:timers/promises";
import { releases, type Installed, type Release } from "../../test/released/releases.ts";
import { stepsEach } from "../lib/application.ts";
import { hostedReleases, installPublished } from "../lib/release.ts";
import { figure, type Row } from "../lib/rows.ts";
import { inTurns } from "../lib/turns.ts";
import { quiet } from "../lib/usage.ts";
import { compareRates, type Entrant } from "../systems/compare.ts";
import type { Load } from "../systems/side.ts";
import { openSkeinCaller } from "../systems/skein-caller.ts";
import { startHosted } from "../systems/skein.ts";
import { startDatabase } from "../systems/stores.ts";
import type { Setup } from "../systems/system.ts";
import { startSkeinMap } from "./map/map.ts";

/** Rates differ more between launches of the same servers than between rounds, so there are three launches. */
const plans = {
  full: { rounds: 15, roundsPerLaunch: 5, seconds: 1, scale: 1, fewRounds: 7 },
  quick: { rounds: 2, roundsPerLaunch: 2, seconds: 0.1, scale: 0.005, fewRounds: 1 },
};
type Plan = typeof plans.full;

/** The title of a column, and what its setup needs to run that version. */
type Version = readonly [name: string, setup: { readonly release?: Installed }];

/** A new standby connects to the leader and the worker in this time. */
const settleMs = 1_500;
const jobsBeforeFailover = 20;

export async function ratesOfReleases(quick: boolean): Promise<Row[]> {
  const plan = plans[quick ? "quick" : "full"];
  return [await smallJobs(plan), await workflows(plan), await largeJob(plan)];
}

export async function failoversOfReleases(quick: boolean): Promise<Row[]> {
  const plan = plans[quick ? "quick" : "full"];
  return [
    await failovers(plan, "killed", "SQLite"),
    await failovers(plan, "killed", "PostgreSQL"),
    await failovers(plan, "frozen", "PostgreSQL"),
  ];
}

async function smallJobs(plan: Plan): Promise<Row> {
  await using open = new AsyncDisposableStack();
  const samples = await compareRates(hostedEntrants(open, { work: "plain", callers: 64 }), plan);
  return { what: "64 callers, fire-and-forget", unit: "/s", samples };
}

async function workflows(plan: Plan): Promise<Row> {
  await using open = new AsyncDisposableStack();
  const load: Load = { work: "steps", callers: 1, database: await startDatabase(open) };
  const samples = await compareRates(hostedEntrants(open, load), plan);
  return { what: `${stepsEach} steps, 1 at a time, on PostgreSQL`, unit: "/s", samples };
}

function hostedEntrants(open: AsyncDisposableStack, load: Load): Entrant[] {
  return versionsOf(open, hostedReleases).map(([name, setup]) => {
    return { name, system: "Skein", load: { ...load, ...setup } };
  });
}

/** Returns this version, and then the releases from the newest to the oldest. */
function versionsOf(open: AsyncDisposableStack, compared: readonly Release[]): Version[] {
  const versionOf = (name: Release): Version => [name, { release: installPublished(open, name) }];
  return [["Skein", {}], ...compared.toReversed().map(versionOf)];
}

async function largeJob({ fewRounds, scale }: Plan): Promise<Row> {
  await using open = new AsyncDisposableStack();
  const tasks = 200_000 * scale;
  const turns: Record<string, () => Promise<number>> = {};
  for (const [name, { release }] of versionsOf(open, releases)) {
    const map = await startSkeinMap(open, release);
    await map(tasks);
    turns[name] = () => map(tasks);
  }
  const samples = await inTurns(fewRounds, turns);
  return { what: `one job of ${figure(tasks)} tasks`, unit: "/s", samples };
}

async function failovers(
  { fewRounds }: Plan,
  fault: "killed" | "frozen",
  engine: "SQLite" | "PostgreSQL",
): Promise<Row> {
  await using open = new AsyncDisposableStack();
  const journal = engine === "PostgreSQL" && { database: await startDatabase(open) };
  const signal = fault === "killed" ? "SIGKILL" : "SIGSTOP";
  const turns: Record<string, () => Promise<number>> = {};
  for (const [name, version] of versionsOf(open, hostedReleases)) {
    const setup: Setup = { work: "answer", masters: 2, ...journal, ...version };
    turns[name] = await startFailovers(open, signal, setup);
  }
  const samples = await inTurns(fewRounds, turns);
  return { what: `leader ${fault}, on ${engine}`, unit: "ms", samples };
}

/** Returns a function that signals the leader, and returns the milliseconds until a new job has its result. */
async function startFailovers(open: AsyncDisposableStack, signal: NodeJS.Signals, setup: Setup) {
  const { cluster, address } = await startHosted(open, setup);
  const caller = await openSkeinCaller(address, setup);
  let [sent, startedAt] = [0, performance.now()];
  return async () => {
    await sleep(Math.max(0, startedAt + settleMs - performance.now()));
    for (let i = 0; i < jobsBeforeFailover; i++) await caller.send(sent++);
    const leader = await cluster.leader();
    const began = performance.now();
    leader.child.kill(signal);
    try {
      await caller.send(sent++);
      return performance.now() - began;
    } finally {
      await leader.restart();
      startedAt = performance.now();
      // The rest of its start must not slow the next version's turn.
      await quiet([leader.child.pid ?? 0], settleMs);
    }
  };
}
