/**
 * An ordinary day: jobs arrive one by one, so batching hides no fixed cost. The systems take turns within each round.
 * Loaded at the same time, they would wait for each other's CPU time and fsyncs, which moves every ratio of latencies
 * toward 1. Only the lowest rate is light enough for that.
 */
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Closer } from "../../../src/lib/closer.ts";
import { limits } from "../../../src/protocol/limits.ts";
import { until } from "../../../test/processes/tools.ts";
import { makeTemporaryDirectory } from "../../lib/cleanup.ts";
import { samplesOf, type Row } from "../../lib/rows.ts";
import { inTurns } from "../../lib/turns.ts";
import { idleShareOf, quiet, restMs, totalMibOf } from "../../lib/usage.ts";
import { Side } from "../../systems/side.ts";
import { startDatabase } from "../../systems/stores.ts";
import type { SystemName } from "../../systems/system.ts";
import { runRound, type Entry, type Round } from "./round.ts";

interface Plan {
  readonly systems: readonly SystemName[];
  /** Each system gets its own server, whose costs count as its own. */
  readonly onPostgres: boolean;
  readonly rounds: number;
  /** Multiplies all durations. */
  readonly scale: number;
}

const sizes = { full: { rounds: 3, scale: 1 }, quick: { rounds: 1, scale: 0.05 } };

/** Jobs per second. */
const [lowRate, busyRate] = [10, 100];
/** The first thousands of jobs cost more, because V8 is still compiling. */
const warmSeconds = 15;

const figures = {
  serverCpu: ["server CPU per job", "ms"],
  callerCpu: ["caller's CPU per job", "ms"],
  enqueueP50: ["enqueue, p50", "ms"],
  enqueueP99: ["enqueue, p99", "ms"],
  start: ["enqueue until the job starts, p50", "ms"],
  written: ["written to disk per job", "kB"],
} as const;

export async function sqliteDay(quick: boolean): Promise<Row[]> {
  const systems = ["Skein", "Skein `--app`", "BullMQ on Redis"] as const;
  const plan = { systems, onPostgres: false, ...sizes[quick ? "quick" : "full"] };
  return [await atRest(plan), ...(await atLowRate(plan)), ...(await atBusyRate(plan))];
}

export function postgresDay(quick: boolean): Promise<Row[]> {
  const systems = ["Skein", "BullMQ", "pg-boss", "DBOS"] as const;
  return atBusyRate({ systems, onPostgres: true, ...sizes[quick ? "quick" : "full"] });
}

/** The systems have worked before, as they have on any night. */
async function atRest(plan: Plan): Promise<Row> {
  await using open = new Closer();
  const entries = await openWarm(open, { ...plan, scale: plan.scale / 3 });
  await sleep(2 * restMs * plan.scale);
  const samples = await together(entries, plan, async ({ side }) => {
    return 100 * (await idleShareOf(side.servers.pids(), 6_000 * plan.scale));
  });
  return { what: "at rest, CPU, as a share of one core", unit: "%", samples };
}

async function atLowRate(plan: Plan): Promise<Row[]> {
  await using open = new Closer();
  const rounds = await together(await openWarm(open, plan), plan, (entry) =>
    runRound(entry, lowRate, () => sleep(15_000 * plan.scale)),
  );
  return rowsOf(lowRate, rounds, ["serverCpu", "enqueueP50"]);
}

/**
 * A round of Skein lasts from one snapshot to the next, so that a median cannot drop their cost. With the default
 * period, it would take three minutes, so the master takes snapshots ten times as often.
 */
async function atBusyRate(plan: Plan): Promise<Row[]> {
  const batches = (limits.snapshotBatches / 10) * plan.scale;
  // A job takes about one batch, or fewer if the machine is overloaded.
  const periodMsMax = 30_000 + (3_000 * batches) / busyRate;
  await using open = new Closer();
  const entries = await openWarm(open, plan, { SKEIN_SNAPSHOT_BATCHES: String(batches) });
  const memory = await memoryOf(entries, plan);
  await Promise.all(entries.map(({ side }) => reachSnapshot(side, periodMsMax)));
  const turns = entries.map((entry) => {
    const during = () => nextSnapshot(entry.side, periodMsMax) ?? sleep(10_000 * plan.scale);
    return [entry.system, () => runRound(entry, busyRate, during)] as const;
  });
  const rounds = await inTurns(plan.rounds, Object.fromEntries(turns));
  const costs = ["serverCpu", "callerCpu", "enqueueP50", "enqueueP99", "start", "written"] as const;
  return [...rowsOf(busyRate, rounds, costs), memory];
}

/** One caller sends jobs back to back, which runs the code of a single job as often as possible. */
async function openWarm(open: Closer, plan: Plan, more = {}): Promise<Entry[]> {
  const entries: Entry[] = [];
  for (const system of plan.systems) {
    const starts = join(makeTemporaryDirectory("starts"), "starts");
    const env = { ...more, BENCH_STARTS: starts };
    const store = plan.onPostgres && { database: await startDatabase(open) };
    const side = await Side.open(open, system, { work: "ordinary", callers: 1, env, ...store });
    entries.push({ system, side, starts });
  }
  const seconds = warmSeconds * plan.scale;
  await Promise.all(entries.map(({ side }) => side.runFor(seconds).then(() => side.check())));
  const pids = entries.flatMap(({ side }) => side.servers.pids());
  await quiet(pids, 3_000);
  return entries;
}

/** Runs each round on all systems at the same time. */
async function together<Result>(
  entries: readonly Entry[],
  { rounds }: Plan,
  run: (entry: Entry) => Promise<Result>,
): Promise<Record<string, Result[]>> {
  const all = entries.map((entry) => ({ entry, results: new Array<Result>() }));
  for (let round = 0; round < rounds; round++)
    await Promise.all(all.map(async ({ entry, results }) => results.push(await run(entry))));
  return Object.fromEntries(all.map(({ entry, results }) => [entry.system, results]));
}

/** V8 shrinks the heap of a process that waits for its turn. So all systems are read together, right after the warm-up. */
async function memoryOf(entries: readonly Entry[], { rounds, scale }: Plan): Promise<Row> {
  const columns = entries.map(async ({ system, side }) => {
    const mibs: number[] = [];
    const began = performance.now();
    const { sentAt } = await side.arrive(busyRate, async () => {
      while (mibs.length < rounds) {
        await sleep(2_000 * scale);
        mibs.push(totalMibOf(side.servers.pids()));
      }
    });
    await side.drained(sentAt.length, began);
    return [system, mibs] as const;
  });
  const samples = Object.fromEntries(await Promise.all(columns));
  return { what: `${busyRate} jobs/s, memory`, unit: "MiB", samples };
}

/** Brings Skein to the beginning of a snapshot period. */
async function reachSnapshot(side: Side, boundMs: number): Promise<void> {
  const last = side.servers.lastSnapshot?.();
  if (last === undefined) return;
  await until(() => side.run(100).then(() => side.servers.lastSnapshot?.() !== last), boundMs);
  await side.check();
}

/** Returns nothing for a peer. */
function nextSnapshot({ servers }: Side, boundMs: number): Promise<void> | undefined {
  const last = servers.lastSnapshot?.();
  if (last === undefined) return undefined;
  return until(() => servers.lastSnapshot?.() !== last, boundMs);
}

function rowsOf(rate: number, rounds: Record<string, Round[]>, fields: readonly (keyof Round)[]) {
  return fields.map((field): Row => {
    const [what, unit] = figures[field];
    const samples = samplesOf(rounds, (round) => round[field]);
    return { what: `${rate} jobs/s, ${what}`, unit, samples };
  });
}
