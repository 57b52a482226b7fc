/**
 * `npm run bench -- waiting [--only delayed-100k,suspended-100k,delayed-1m,suspended-1m] [--quick] [--no-peers]`
 *
 * What very many waiting jobs cost a master. They are real jobs with their rows in the archive, so filling a
 * cluster takes most of the time. The last release gets a cluster of its own with the same jobs, unless
 * `--no-peers` is given. `--quick` only shows that it all runs.
 */
import { Closer } from "../../src/lib/closer.ts";
import { until } from "../../test/processes/tools.ts";
import { entrantOf } from "../jobs/compare.ts";
import { Side } from "../jobs/side.ts";
import { lastRelease } from "../machine.ts";
import { ratioOfRates } from "../pairs.ts";
import { installForBench } from "../release.ts";
import { figure, medianOf, type Row } from "../rows.ts";
import { median } from "../statistics.ts";
import { runSuite } from "../suite.ts";
import { quiet, restMs } from "../usage.ts";
import { boundMs, flows, Pile, type Contents } from "./pile.ts";

interface Plan {
  readonly rounds: number;
  /** The length of a round of new workflows. */
  readonly seconds: number;
  readonly restMs: number;
  /** The snapshot period under new workflows, if it is not the default. */
  readonly batches?: number;
}

const plans: Readonly<Record<"whole" | "quick", Plan>> = {
  whole: { rounds: 5, seconds: 2, restMs },
  quick: { rounds: 1, seconds: 0.2, restMs: 0, batches: 100 },
};

export function runWaiting(args: readonly string[]): Promise<void> {
  return runSuite("waiting", args, (quick, withPeers) => {
    const plan = plans[quick ? "quick" : "whole"];
    const part = (kind: Contents["kind"], size: number) => () => {
      const contents = { kind, jobs: quick ? size / 1_000 : size };
      return measure(contents, plan, { withPeers, isMillion: size === 1e6 });
    };
    return {
      "delayed-100k": part("delayed", 1e5),
      "suspended-100k": part("suspended", 1e5),
      "delayed-1m": part("delayed", 1e6),
      "suspended-1m": part("suspended", 1e6),
    };
  });
}

/** The goals of memory and startup are for a million jobs. With fewer, the fixed costs of a process dominate. */
async function measure(
  contents: Contents,
  plan: Plan,
  { withPeers, isMillion }: { withPeers: boolean; isMillion: boolean },
): Promise<Row[]> {
  const own = await measureToday(contents, plan, isMillion);
  const old = withPeers ? await measureRelease(contents, plan) : undefined;
  const atMost = (bound: number) => isMillion && { goal: { atMost: bound } };
  const rowIn =
    (unit: string) =>
    (what: string, all: number[], before: number | undefined): Row => ({
      what,
      unit,
      ...medianOf(all),
      ...(before !== undefined && { note: `${lastRelease}: ${figure(before)} ${unit}` }),
    });
  const [mibRow, secondsRow] = [rowIn("MiB"), rowIn("s")];
  const oldStart = old && median(old.starts);
  const growth = medianOf(own.peaks.map((peak) => peak / own.idleMib));
  const rows: Row[] = [
    { ...mibRow("memory at rest after the enqueues", [own.restMib], old?.restMib), ...atMost(700) },
    mibRow("peak memory while they were enqueued", [own.fillMib], old?.fillMib),
    mibRow("restarted, memory at rest", [own.idleMib], old?.idleMib),
    {
      ...mibRow("restarted, peak during a snapshot", own.peaks, old?.peaks[0]),
      ...atMost(1.5 * 700),
    },
    { what: "restarted, peak during a snapshot ÷ at rest", unit: "×", ...growth, ...atMost(1.5) },
    secondsRow(
      "first master startup, replaying the enqueues",
      [own.replaySeconds],
      old?.replaySeconds,
    ),
    secondsRow("master startup", own.starts, oldStart),
    ...(oldStart
      ? [
          {
            what: `master startup ÷ ${lastRelease}`,
            unit: "×",
            ...medianOf(own.starts.map((seconds) => seconds / oldStart)),
            ...atMost(1.05),
          },
        ]
      : []),
    ...own.rates,
  ];
  const title = `${figure(contents.jobs)} ${contents.kind} jobs`;
  return rows.map((row) => ({ ...row, what: `${title}: ${row.what}` }));
}

async function measureToday(contents: Contents, plan: Plan, spansSnapshot: boolean) {
  await using open = new Closer();
  const pile = await Pile.fill(open, contents);
  const costs = await costsOf(pile, plan, { snapshots: plan.rounds, starts: plan.rounds });
  return { ...costs, rates: await flowRates(open, pile, plan, spansSnapshot) };
}

/** The last release is only the baseline, and five rounds of it would take ten minutes. */
async function measureRelease(contents: Contents, plan: Plan) {
  using release = installForBench();
  await using open = new Closer();
  const pile = await Pile.fill(open, contents, release);
  return await costsOf(pile, plan, { snapshots: 1, starts: Math.ceil(plan.rounds / 2) });
}

export async function costsOf(
  pile: Pile,
  plan: Pick<Plan, "restMs" | "batches">,
  counts: { snapshots: number; starts: number },
) {
  const memory = await pile.memory(plan.restMs);
  console.error(`${figure(memory.restMib)} MiB at rest; taking snapshots …`);
  const snapshots = await pile.snapshots(counts.snapshots);
  console.error(`peaks of ${snapshots.peaks.map(figure).join(", ")} MiB; restarting …`);
  const starts: number[] = [];
  while (starts.length < counts.starts) starts.push(await pile.restart(plan.batches));
  console.error(`starts in ${starts.map(figure).join(", ")} s`);
  return { ...memory, ...snapshots, starts };
}

async function flowRates(
  open: Closer,
  pile: Pile,
  plan: Plan,
  spansSnapshot: boolean,
): Promise<Row[]> {
  const { servers } = pile;
  const full = await Side.open(open, { system: "Skein", servers, load: flows });
  const empty = await entrantOf("Skein", flows)(open);
  if ("absent" in empty) throw new Error(empty.absent);
  const rateOf = (side: Side) => async () => {
    const { jobs, seconds } = await side.runFor(plan.seconds);
    await quiet(side.servers.pids());
    return jobs / seconds;
  };
  for (const side of [full, empty]) await side.runFor(2 * plan.seconds);
  const what = "rate of new workflows ÷ in an empty cluster";
  const goal = { atLeast: 0.8 };
  const pairs = await ratioOfRates(plan.rounds, rateOf(full), rateOf(empty));
  if (!spansSnapshot) return [{ what, goal, ...pairs }];
  // Rounds of a few seconds leave out the snapshots, whose cost grows with the waiting jobs.
  const [last, before] = [servers.lastSnapshot(), full.sent];
  let seconds = 0;
  await until(async () => {
    seconds += (await full.runFor(2 * plan.seconds)).seconds;
    return servers.lastSnapshot() !== last;
  }, 2 * boundMs);
  const value = (full.sent - before) / seconds / (pairs.sides?.[1] ?? Number.NaN);
  const note = `${figure(full.sent - before)} workflows in ${figure(seconds)} s`;
  return [
    { what, goal, ...pairs },
    { what: `${what}, up to the next snapshot`, value, unit: "×", goal, note, samples: [value] },
  ];
}
