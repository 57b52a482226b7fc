/**
 * The measurements of an ordinary day. The systems take turns within each round, so that the machine's drift affects
 * all of them. Loaded at the same time, they would wait for each other's CPU time and fsyncs, which moves every
 * ratio of latencies toward 1. Only the lowest rate is light enough for that.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { Closer } from "../../src/lib/closer.ts";
import { plural } from "../../src/protocol/text.ts";
import { until } from "../../test/processes/tools.ts";
import { figure, type Row } from "../rows.ts";
import { idleShareOf, quiet, restMs, usageOf } from "../usage.ts";
import { openEntries, type Entry, type Field } from "./entries.ts";
import { loadMetrics, rowsOf } from "./metrics.ts";
import { runRound, type Round } from "./round.ts";

export interface Plan {
  readonly rounds: number;
  /** Multiplies all durations. */
  readonly scale: number;
  readonly withPeers: boolean;
}

interface Load extends Field {
  /** Jobs per second. */
  readonly rate: number;
}

/** The first thousands of jobs cost more, because V8 is still compiling. */
const warmSeconds = 15;
/** Systems are loaded at the same time up to this many jobs per second in total. */
const togetherMax = 50;
/** A round that is not a snapshot period lasts for this many jobs, but no longer than `roundSecondsMax`. */
const roundJobs = 1_000;
const roundSecondsMax = 15;
/** A median alone needs fewer jobs. */
const slowShare = 0.3;
const restSeconds = 6;
const memoryEveryMs = 2_000;
/** Above this rate, two cores cannot carry all systems at the same time. */
const memoryRateMax = 100;

export async function atRate(load: Load, plan: Plan): Promise<Row[]> {
  await using open = new Closer();
  const entries = await openWarm(open, load, plan);
  const memory = load.rate <= memoryRateMax ? await memoryRows(entries, load, plan) : [];
  const rounds = await runRounds(entries, load, plan, 1);
  const costs = loadMetrics.flatMap((metric) => {
    const samples = rounds.map(([name, all]) => [name, all.map((one) => one[metric])] as const);
    return rowsOf(metric, load, samples, methodOf(load, plan));
  });
  return [...costs, ...memory];
}

export async function onSlowDisk(load: Load, plan: Plan): Promise<Row[]> {
  await using open = new Closer();
  const entries = await openWarm(open, { ...load, syncMs: 1 }, plan);
  const rounds = await runRounds(entries, load, plan, slowShare);
  const samples = rounds.map(([name, all]) => [name, all.map(({ start }) => start)] as const);
  return rowsOf("slowStart", load, samples, methodOf(load, plan));
}

/** The systems have worked before, as they have on any night. */
export async function atRest(field: Field, plan: Plan): Promise<Row[]> {
  await using open = new Closer();
  const entries = await openEntries(open, field, plan.withPeers);
  await warmUp(entries, (warmSeconds * plan.scale) / 3);
  await sleep(2 * restMs * plan.scale);
  const samples = await Promise.all(
    entries.map(async ({ name, side }) => {
      const percents: number[] = [];
      while (percents.length < plan.rounds) {
        const share = await idleShareOf(side.servers.pids(), 1_000 * restSeconds * plan.scale);
        percents.push(100 * share);
      }
      return [name, percents] as const;
    }),
  );
  return rowsOf("rest", { ...field, rate: 0 }, samples, plural(plan.rounds, "round"));
}

async function openWarm(open: Closer, load: Load, plan: Plan): Promise<Entry[]> {
  const entries = await openEntries(open, load, plan.withPeers);
  console.error("warming up …");
  await warmUp(entries, warmSeconds * plan.scale);
  return entries;
}

/** V8 shrinks the heap of a process that waits for its turn. So all systems are read together, right after the warm-up. */
async function memoryRows(entries: readonly Entry[], load: Load, plan: Plan): Promise<Row[]> {
  const samples = await Promise.all(
    entries.map(async ({ name, side }) => {
      const mibs: number[] = [];
      const began = performance.now();
      const { sentAt } = await side.arrive(load.rate, async () => {
        while (mibs.length < plan.rounds) {
          await sleep(memoryEveryMs * plan.scale);
          mibs.push(usageOf(side.servers.pids()).mib);
        }
      });
      await side.drained(sentAt.length, began);
      return [name, mibs] as const;
    }),
  );
  return rowsOf("memory", load, samples, plural(plan.rounds, "reading"));
}

/** `share` shortens the rounds. Returns the rounds of each system, with its name. */
export async function runRounds(entries: readonly Entry[], load: Load, plan: Plan, share: number) {
  // A job takes about one batch, or fewer if the machine is overloaded.
  const periodMsMax = load.batches && 30_000 + (3_000 * load.batches) / load.rate;
  if (periodMsMax) await Promise.all(entries.map((entry) => reachSnapshot(entry, periodMsMax)));
  const seconds = Math.min(roundJobs / load.rate, roundSecondsMax) * share * plan.scale;
  const waveSize = Math.max(1, Math.floor(togetherMax / load.rate));
  const results = entries.map((entry) => ({ entry, rounds: new Array<Round>() }));
  for (let round = 0; round < plan.rounds; round++) {
    for (let at = 0; at < results.length; at += waveSize) {
      const wave = results.slice(at, at + waveSize);
      console.error(`round ${round + 1}: ${wave.map(({ entry }) => entry.name).join(", ")} …`);
      const periods = wave.map(({ entry }) =>
        periodMsMax ? nextSnapshot(entry, periodMsMax) : undefined,
      );
      // A peer keeps working for as long as any Skein beside it.
      const longest = Promise.all([...periods.filter((one) => !!one), sleep(1_000 * seconds)]);
      const running = wave.map(async ({ entry, rounds }, i) => {
        rounds.push(await runRound(entry, load.rate, () => periods[i] ?? longest));
      });
      await Promise.all([longest, ...running]);
    }
  }
  return results.map(({ entry, rounds }) => [entry.name, rounds] as const);
}

/** One caller sends jobs back to back, which runs the code of a single job as often as possible. */
async function warmUp(entries: readonly Entry[], seconds: number): Promise<void> {
  await Promise.all(entries.map(({ side }) => side.runFor(seconds).then(() => side.check())));
  await quiet(
    entries.flatMap(({ side }) => side.servers.pids()),
    3_000,
  );
}

/** Brings Skein to the beginning of a snapshot period. */
async function reachSnapshot({ side }: Entry, boundMs: number): Promise<void> {
  const last = side.servers.lastSnapshot?.();
  if (last === undefined) return;
  await until(() => side.run(100).then(() => side.servers.lastSnapshot?.() !== last), boundMs);
  await side.check();
}

/** Returns nothing for a peer. */
function nextSnapshot({ side: { servers } }: Entry, boundMs: number): Promise<void> | undefined {
  const last = servers.lastSnapshot?.();
  if (last === undefined) return undefined;
  return until(() => servers.lastSnapshot?.() !== last, boundMs);
}

function methodOf({ batches }: Load, { rounds }: Plan): string {
  const period = batches ? `, each a snapshot period of ${figure(batches)} batches` : "";
  return `${plural(rounds, "round")}${period}`;
}
