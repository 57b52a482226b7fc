/** Measures this version in turns with the previous release: small jobs, workflows, a large job and failover. */
import { setTimeout as sleep } from "node:timers/promises";
import { stepsEach } from "../lib/application.ts";
import { hasChosenRow } from "../lib/choice.ts";
import { bothVersions } from "../lib/release.ts";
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
type Samples = Row["samples"];

/** A new standby connects to the leader and the worker in this time. */
const settleMs = 1_500;
const jobsBeforeFailover = 20;

export async function ratesOfReleases(quick: boolean): Promise<Row[]> {
  const plan = plans[quick ? "quick" : "full"];
  const tasks = 200_000 * plan.scale;
  return chosenRows("/s", {
    "64 callers, fire-and-forget": () => smallJobs(plan),
    [`${stepsEach} steps, 1 at a time, on PostgreSQL`]: () => workflows(plan),
    [`one job of ${figure(tasks)} tasks`]: () => largeJob(plan, tasks),
  });
}

export async function failoversOfReleases(quick: boolean): Promise<Row[]> {
  const plan = plans[quick ? "quick" : "full"];
  return chosenRows("ms", {
    "leader killed, on SQLite": () => failovers(plan, "SIGKILL", "SQLite"),
    "leader killed, on PostgreSQL": () => failovers(plan, "SIGKILL", "PostgreSQL"),
    "leader frozen, on PostgreSQL": () => failovers(plan, "SIGSTOP", "PostgreSQL"),
  });
}

async function chosenRows(unit: string, all: Record<string, () => Promise<Samples>>) {
  const rows: Row[] = [];
  for (const [what, measure] of Object.entries(all))
    if (hasChosenRow(what)) rows.push({ what, unit, samples: await measure() });
  return rows;
}

async function smallJobs(plan: Plan): Promise<Samples> {
  await using open = new AsyncDisposableStack();
  return await compareRates(hostedEntrants(open, { work: "plain", callers: 64 }), plan);
}

async function workflows(plan: Plan): Promise<Samples> {
  await using open = new AsyncDisposableStack();
  const load: Load = { work: "steps", callers: 1, database: await startDatabase(open) };
  return await compareRates(hostedEntrants(open, load), plan);
}

function hostedEntrants(open: AsyncDisposableStack, load: Load): Entrant[] {
  return bothVersions(open).map(([name, setup]) => {
    return { name, system: "Skein", load: { ...load, ...setup } };
  });
}

async function largeJob({ fewRounds }: Plan, tasks: number): Promise<Samples> {
  await using open = new AsyncDisposableStack();
  const turns: Record<string, () => Promise<number>> = {};
  for (const [name, { release }] of bothVersions(open)) {
    const map = await startSkeinMap(open, release);
    await map(tasks);
    turns[name] = () => map(tasks);
  }
  return await inTurns(fewRounds, turns);
}

async function failovers(
  { fewRounds }: Plan,
  signal: NodeJS.Signals,
  engine: "SQLite" | "PostgreSQL",
): Promise<Samples> {
  await using open = new AsyncDisposableStack();
  const journal = engine === "PostgreSQL" && { database: await startDatabase(open) };
  const turns: Record<string, () => Promise<number>> = {};
  for (const [name, version] of bothVersions(open)) {
    const setup: Setup = { work: "answer", masters: 2, ...journal, ...version };
    turns[name] = await startFailovers(open, signal, setup);
  }
  return await inTurns(fewRounds, turns);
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
