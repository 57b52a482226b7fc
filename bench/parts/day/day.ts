/**
 * An ordinary day: jobs arrive one by one, so batching hides no fixed cost. The systems take turns within each round.
 * Loaded at the same time, they would wait for each other's CPU time and fsyncs, which moves every ratio of latencies
 * toward 1. Only the lowest rate is light enough for that.
 */
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { previousRelease } from "../../../test/released/releases.ts";
import { warmJobs } from "../../lib/application.ts";
import { chosenRounds, hasChosenRow, isChosenColumn } from "../../lib/choice.ts";
import { makeTemporaryDirectory } from "../../lib/cleanup.ts";
import { probeEnv } from "../../lib/heaps.ts";
import { installPrevious } from "../../lib/release.ts";
import { samplesOf, type Row } from "../../lib/rows.ts";
import { inTurns } from "../../lib/turns.ts";
import { idleShareOf, quiet, restMs } from "../../lib/usage.ts";
import { Side } from "../../systems/side.ts";
import { startDatabase } from "../../systems/stores.ts";
import type { Setup, SystemName } from "../../systems/system.ts";
import { memoryRows } from "./memory.ts";
import { runRound, type Entry, type Round } from "./round.ts";

/** `scale` multiplies all durations and numbers of jobs. */
const plans = {
  full: { rounds: 9, lightRounds: 5, scale: 1 },
  quick: { rounds: 1, lightRounds: 1, scale: 0.05 },
};
type Plan = typeof plans.full;

/** Jobs per second. */
const [lowRate, busyRate] = [10, 100];

const figures = {
  serverCpu: ["server CPU per job", "ms"],
  callerCpu: ["caller's CPU per job", "ms"],
  enqueueP50: ["enqueue, p50", "ms"],
  enqueueP99: ["enqueue, p99", "ms"],
  start: ["enqueue until the job starts, p50", "ms"],
  written: ["written to disk per job", "kB"],
} as const;

export async function sqliteDay(quick: boolean): Promise<Row[]> {
  const plan = plans[quick ? "quick" : "full"];
  await using open = new AsyncDisposableStack();
  const release = installPrevious(open);
  const columns: [name: string, SystemName, Pick<Setup, "release">?][] = [
    ["Skein", "Skein"],
    ["Skein `--app`", "Skein `--app`"],
    [previousRelease, "Skein", { release }],
    ["BullMQ on Redis", "BullMQ on Redis"],
    ["floor", "floor"],
  ];
  const entries: Entry[] = [];
  for (const [name, system, more] of columns.filter(([title]) => isChosenColumn(title)))
    entries.push({ ...(await openEntry(open, system, more)), name });
  await warmUp(entries, plan);
  const light = [...(await atRest(entries, plan)), ...(await atLowRate(entries, plan))];
  return [...light, ...(await atBusyRate(entries, plan))];
}

/** Each system gets its own server, whose costs count as its own. */
export async function postgresDay(quick: boolean): Promise<Row[]> {
  const plan = plans[quick ? "quick" : "full"];
  await using open = new AsyncDisposableStack();
  const entries: Entry[] = [];
  for (const system of (["Skein", "BullMQ", "pg-boss", "DBOS"] as const).filter(isChosenColumn))
    entries.push(await openEntry(open, system, { database: await startDatabase(open) }));
  await warmUp(entries, plan);
  return await atBusyRate(entries, plan);
}

export async function openEntry(
  open: AsyncDisposableStack,
  system: SystemName,
  more: Pick<Setup, "release" | "database"> = {},
): Promise<Entry> {
  const starts = join(makeTemporaryDirectory("starts"), "starts");
  const env = { ...probeEnv(), BENCH_STARTS: starts };
  const side = await Side.open(open, system, { work: "ordinary", callers: 1, env, ...more });
  return { name: system, side, starts };
}

/** One caller sends jobs back to back, which runs the code of a single job as often as possible. */
export async function warmUp(entries: readonly Entry[], { scale }: Pick<Plan, "scale">) {
  await Promise.all(entries.map(({ side }) => side.run(warmJobs * scale).then(() => side.check())));
  await quiet(entries.flatMap(({ side }) => side.servers.pids()));
}

/** The systems have worked before, as they have on any night. */
async function atRest(entries: readonly Entry[], { lightRounds, scale }: Plan): Promise<Row[]> {
  const what = "at rest, CPU, as a share of one core";
  if (!hasChosenRow(what)) return [];
  await sleep(2 * restMs * scale);
  const samples = await together(entries, lightRounds, async ({ side }) => {
    return 100 * (await idleShareOf(side.servers.pids(), 5_000 * scale));
  });
  return [{ what, unit: "%", samples }];
}

async function atLowRate(entries: readonly Entry[], { lightRounds, scale }: Plan): Promise<Row[]> {
  if (!hasChosenRow(`${lowRate} jobs/s`)) return [];
  const rounds = await together(entries, lightRounds, (entry) =>
    runRound(entry, lowRate, () => sleep(10_000 * scale)),
  );
  return rowsOf(lowRate, rounds, ["serverCpu", "enqueueP50"]);
}

async function atBusyRate(entries: readonly Entry[], plan: Plan): Promise<Row[]> {
  const during = () => sleep(3_000 * plan.scale);
  const turns = entries.map((one) => [one.name, () => runRound(one, busyRate, during)] as const);
  const rounds = await inTurns(plan.rounds, Object.fromEntries(turns));
  const costs = ["serverCpu", "callerCpu", "enqueueP50", "enqueueP99", "start", "written"] as const;
  const hasMemory = hasChosenRow(`${busyRate} jobs/s, memory`);
  const memory = hasMemory ? await memoryRows(entries, busyRate, plan.scale) : [];
  return [...rowsOf(busyRate, rounds, costs), ...memory];
}

/** Runs each round on all systems at the same time. */
async function together<Result>(
  entries: readonly Entry[],
  rounds: number,
  run: (entry: Entry) => Promise<Result>,
): Promise<Record<string, Result[]>> {
  const all = entries.map((entry) => ({ entry, results: new Array<Result>() }));
  for (let round = 0; round < chosenRounds(rounds); round++)
    await Promise.all(all.map(async ({ entry, results }) => results.push(await run(entry))));
  return Object.fromEntries(all.map(({ entry, results }) => [entry.name, results]));
}

function rowsOf(rate: number, rounds: Record<string, Round[]>, fields: readonly (keyof Round)[]) {
  return fields.map((field): Row => {
    const [what, unit] = figures[field];
    const samples = samplesOf(rounds, (round) => round[field]);
    return { what: `${rate} jobs/s, ${what}`, unit, samples };
  });
}
