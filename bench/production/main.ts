/**
 * `npm run bench -- production [--only day,quiet,commits,refusals,sleeps,programs] [--quick] [--no-peers]`
 *
 * What Skein costs on PostgreSQL and TLS, in pairs with the last release. A complete run of `day` also rewrites its
 * table in docs/performance.md. `--quick` only shows that it all runs.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { Closer } from "../../src/lib/closer.ts";
import { entrantOf, inTurns, ratesOf, ratioRows } from "../jobs/compare.ts";
import type { Shape } from "../jobs/shapes.ts";
import { lastRelease } from "../machine.ts";
import { ensurePeersInstalled } from "../peers/install.ts";
import { productionConditions } from "../published/conditions.ts";
import { cellOf, withProductionDay } from "../published/pages.ts";
import { installForBench } from "../release.ts";
import { figure, medianOf, type Measured, type Row } from "../rows.ts";
import { median } from "../statistics.ts";
import { runSuite } from "../suite.ts";
import { cpuMsDuring } from "../usage.ts";
import { runDay, type Round } from "./day.ts";
import { openPeer, openSkein, pidsOf, type Fleet, type Size, type SkeinFleet } from "./fleet.ts";

const plans = {
  whole: { rounds: 5, instances: 12, roundMs: 30_000, settleMs: 20_000, warmJobs: 50, scale: 1 },
  quick: { rounds: 1, instances: 2, roundMs: 10_000, settleMs: 5_000, warmJobs: 4, scale: 0.1 },
};
type Plan = typeof plans.whole;

const peers = ["BullMQ", "pg-boss", "DBOS"] as const;
const backlogJobs = 10_000;
const page = new URL("../../docs/performance.md", import.meta.url);

export function runProduction(args: readonly string[]): Promise<void> {
  return runSuite("production", args, (quick, withPeers) => {
    const plan = plans[quick ? "quick" : "whole"];
    return {
      day: () => productionDay(plan, withPeers),
      quiet: () => quietInstances(plan),
      commits: () => commitsPerJob(plan),
      refusals: () => triesPerRefusal(plan),
      sleeps: () => sleepingLoop(plan),
      programs: () => separatePrograms(plan, withPeers),
    };
  });
}

async function productionDay(plan: Plan, withPeers: boolean): Promise<Row[]> {
  const conditions = withPeers && plan === plans.whole && productionConditions();
  await using open = new Closer();
  const size = { instances: plan.instances, backlog: backlogJobs * plan.scale, backlogSeconds: 5 };
  const fleets: Fleet[] = [...(await openBoth(open, size))];
  if (withPeers) ensurePeersInstalled(console.error);
  for (const peer of withPeers ? peers : []) fleets.push(await openPeer(open, size, peer));
  const line = linesOf(await runDay(fleets, { ...plan, flowShare: 0.3 }));
  const [cpu, start] = [
    line("cpu", "CPU per job, all processes"),
    line("start", "enqueue until the job starts, p50"),
  ];
  const lines = [
    cpu,
    line("instancesCpu", "of that, the instances"),
    line("databaseCpu", "of that, PostgreSQL"),
    line("masterCpu", "of that, the master"),
    line("enqueue", "enqueue, p50"),
    start,
    line("backlogPerMinute", "jobs started from the backlog", "/min"),
  ];
  for (const one of lines) {
    const cells = Object.keys(one.samples).map((name) => `${name} ${cellOf(one, name)}`);
    console.log(`${one.what}: ${cells.join(", ")}`);
  }
  if (conditions)
    writeFileSync(page, withProductionDay(readFileSync(page, "utf8"), conditions, lines));
  return [cpu, start].flatMap((one) => {
    const middle = (peer: string) => median(one.samples[peer] ?? []);
    const [best = ""] = peers.toSorted((a, b) => middle(a) - middle(b));
    return ratioRows({ ...one, what: `a production day, ${one.what}` }, { [best]: { atMost: 1 } });
  });
}

async function quietInstances(plan: Plan): Promise<Row[]> {
  await using open = new Closer();
  const fleets = await openBoth(open, { instances: plan.instances, backlog: 0, backlogSeconds: 1 });
  const roundMs = Math.min(plan.roundMs, 20_000);
  const line = linesOf(await runDay(fleets, { ...plan, roundMs, flowShare: 0 }));
  return [
    countRow(line("handshakes", "handshakes per enqueue of a quiet instance", ""), { atMost: 0 }),
    ...ratioRows(line("masterCpu", "quiet instances, the master's CPU per job"), {
      [lastRelease]: { atMost: 0.75, target: 0.5 },
    }),
    ...ratioRows(line("enqueue", "quiet instances, enqueue, p50"), {
      [lastRelease]: { atMost: 0.5, target: 0.25 },
    }),
  ];
}

/** Each job ends before the next is enqueued, but soon enough for its outcome to share that commit. */
function commitsPerJob(plan: Plan): Promise<Row> {
  const what = "commits per lone job beside a backlog";
  const jobs = 100 * plan.scale;
  return countInPairs(plan, what, { atMost: 1.15, target: 1 }, async (fleet) => {
    const commits = () => fleet.master.metric(/^skein_journal_batches_total/);
    const before = await commits();
    for (let i = 0; i < jobs; i++)
      await fleet.send(fleet.instances[0], "job").then(() => sleep(35));
    const after = await commits();
    await fleet.starts();
    return (after - before) / jobs;
  });
}

function triesPerRefusal(plan: Plan): Promise<Row> {
  const what = "tries per refused job in 10 s";
  const calls = 100 * plan.scale;
  return countInPairs(plan, what, { atMost: 3 }, async ({ master, instances }) => {
    const refusals = () => master.metric(/^skein_enqueued_total.*refused/);
    const before = await refusals();
    await instances[0].call("overfill", calls, 10_000 * plan.scale);
    const tries = ((await refusals()) - before) / calls;
    if (tries < 1) throw new Error("the master did not refuse every job");
    return tries;
  });
}

function sleepingLoop(plan: Plan): Promise<Row> {
  const what = "CPU for 400 rounds of a step and a sleep of 10 ms ÷ 40 rounds";
  return countInPairs(plan, what, { atMost: 15, target: 10 }, async (fleet) => {
    const run = (rounds: number) => fleet.instances[0].call("runLoop", rounds * plan.scale);
    const cpuMsOf = (rounds: number) => cpuMsDuring(pidsOf(fleet), () => run(rounds));
    // A cold start would make the short loop dearer, and so the ratio better.
    await run(40);
    const short = await cpuMsOf(40);
    return (await cpuMsOf(400)) / short;
  });
}

async function separatePrograms({ rounds, scale }: Plan, withPeers: boolean): Promise<Row[]> {
  using release = installForBench();
  const [what, programs] = ["16 separate programs", Math.ceil(16 * scale)];
  const shape: Shape = {
    what,
    work: "plain",
    named: "plain",
    isHosted: true,
    callers: 1,
    programs,
  };
  const entrants = [entrantOf("Skein", shape), entrantOf("Skein", { ...shape, release })];
  if (withPeers) entrants.push(entrantOf("BullMQ", shape));
  const plan = { rounds, seconds: 3 * scale, warmSeconds: 4 * scale, scale };
  const results = await inTurns(entrants, shape, { ...plan, withPeers, withGraphile: false });
  for (const one of results) if ("absent" in one) console.error(`BullMQ is skipped: ${one.absent}`);
  const [own = [], old = [], peer = []] = results.map(ratesOf);
  const samples = { Skein: own, [lastRelease]: old, ...(peer.length > 0 && { BullMQ: peer }) };
  const goals = { [lastRelease]: { atLeast: 1 }, BullMQ: { atLeast: 0.49, target: 0.8 } };
  return ratioRows({ what, unit: "/s", samples }, goals);
}

async function openBoth(open: Closer, size: Size): Promise<[SkeinFleet, SkeinFleet]> {
  const release = installForBench();
  open.defer(() => release[Symbol.dispose]());
  return [await openSkein(open, size), await openSkein(open, size, release)];
}

/** `results` has the rounds of this version, of the last release, and of the peers if they ran. */
function linesOf(results: readonly Round[][]) {
  const names = ["Skein", lastRelease, ...peers];
  return (field: keyof Round, what: string, unit = "ms"): Measured => {
    const columns = results.map((rounds, at) => [names[at], rounds.map((one) => one[field])]);
    return { what, unit, samples: Object.fromEntries(columns) };
  };
}

/** Measures one instance of each version at the same time, beside a backlog that does not move. */
async function countInPairs(
  { rounds, scale }: Plan,
  what: string,
  goal: NonNullable<Row["goal"]>,
  count: (fleet: SkeinFleet) => Promise<number>,
): Promise<Row> {
  await using open = new Closer();
  const size = { instances: 1, backlog: backlogJobs * scale, backlogSeconds: 3_600 };
  const [today, before] = await openBoth(open, size);
  const pairs: [number, number][] = [];
  while (pairs.length < rounds) pairs.push(await Promise.all([count(today), count(before)]));
  const samples = { Skein: pairs.map(([own]) => own), [lastRelease]: pairs.map(([, old]) => old) };
  return countRow({ what, unit: "", samples }, goal);
}

function countRow({ what, unit, samples }: Measured, goal: NonNullable<Row["goal"]>): Row {
  const own = medianOf(samples["Skein"] ?? []);
  const note = `${own.note}; ${lastRelease}: ${figure(median(samples[lastRelease] ?? []))}`;
  return { what, unit, ...own, goal, note };
}
