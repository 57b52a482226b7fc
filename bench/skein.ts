/**
 * Skein's own figures. Every throughput round checks that each task has one outcome with the right result. All
 * submits and outcomes are fsynced: SQLite, WAL, synchronous=FULL.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { Skein } from "skein";
import { ProcessCluster } from "../test/processes/process-cluster.ts";
import { look, startBenchCluster } from "./cluster.ts";
import { noopRate } from "./noop-rate.ts";
import { ratioOfRates } from "./pairs.ts";
import { percentile } from "./statistics.ts";
import { noop } from "./tasks.ts";
import { restMs } from "./usage.ts";

/** No-op tasks a second in each round, from the first submit to the last result at the client. */
export async function throughput(tasks: number, rounds: number): Promise<number[]> {
  await using cluster = await ProcessCluster.start({ workers: 2 });
  await using skein = await cluster.connect();
  return await afterWarmup(rounds, () => noopRate(skein, tasks));
}

/** One durable task at a time, from the submit to the result at the client. The figures are milliseconds. */
export async function roundTrips(trips: number, rounds: number) {
  await using cluster = await ProcessCluster.start({ workers: 1 });
  await using skein = await cluster.connect();
  return await afterWarmup(rounds, () => timeTrips(trips, tripOf(skein)));
}

/** Skein's p50 ÷ that of a peer, in short turns, because the machine's speed drifts within a minute. */
export async function pairedTrips(peer: Trip, trips: number): Promise<number[]> {
  await using cluster = await ProcessCluster.start({ workers: 1 });
  await using skein = await cluster.connect();
  await timeTrips(2 * trips, tripOf(skein));
  const rateOf = (trip: Trip) => async () => 1_000 / (await timeTrips(trips / 10, trip)).p50;
  return [...(await ratioOfRates(10, rateOf(peer), rateOf(tripOf(skein)))).samples];
}

type Trip = (index: number) => Promise<unknown>;

function tripOf(skein: Skein): Trip {
  return async (i) => {
    const result = await skein.run(noop, i);
    if (result !== i) throw new Error(`task ${i} returned ${String(result)}`);
  };
}

async function timeTrips(count: number, trip: Trip) {
  const ms: number[] = [];
  for (let i = 0; i < count; i++) {
    const began = performance.now();
    await trip(i);
    ms.push(performance.now() - began);
  }
  return { p50: percentile(ms, 0.5), p99: percentile(ms, 0.99) };
}

/** Durable single-task submits a second from 64 callers in one process. Nothing runs. */
export async function submits(count: number, rounds: number): Promise<number[]> {
  await using cluster = await ProcessCluster.start({ workers: 0 });
  await using skein = await cluster.connect();
  return await afterWarmup(rounds, async () => {
    let next = 0;
    const began = performance.now();
    const caller = async () => {
      while (next < count) await skein.submit(noop, next++);
    };
    await Promise.all(Array.from({ length: 64 }, caller));
    return (count * 1000) / (performance.now() - began);
  });
}

async function afterWarmup<T>(rounds: number, round: () => Promise<T>): Promise<T[]> {
  await round();
  const all: T[] = [];
  while (all.length < rounds) all.push(await round());
  return all;
}

export interface Queued {
  readonly submitMs: number;
  readonly beyondPayloadMiB: number;
  readonly stallMaxMs: number;
  readonly coldStartMs: number;
}

/**
 * Queues many tasks. Measures the memory overhead, the stalls during submits, snapshots and trims, and the
 * time of a cold start.
 */
export async function queued(tasks: number): Promise<Queued> {
  await using cluster = await startBenchCluster(0, { SKEIN_SNAPSHOT_BATCHES: "8" });
  let payload = 0;
  function* inputs() {
    for (let i = 0; i < tasks; i++) {
      payload += String(i).length + 1;
      yield i;
    }
  }
  await sleep(restMs);
  const before = await look(cluster);
  let submitMs: number;
  {
    await using skein = await cluster.connect();
    const began = performance.now();
    const job = await skein.map(noop, inputs());
    submitMs = performance.now() - began;
    const { counts } = await job.view();
    if (counts.ready !== tasks) throw new Error(`${counts.ready} of ${tasks} tasks are ready`);
    // Two snapshots, then the journal is trimmed up to the older one.
    while ((await skein.client.status()).journal.trimmed === 0) await skein.submit(noop, 0);
  }
  // A third snapshot may be under way, and the master collects its garbage only once it is idle.
  await sleep(restMs);
  const after = await look(cluster);
  const beyond = after.rss - before.rss - payload;
  await cluster.killMaster();
  const coldStartMs = await cluster.startMaster();
  return {
    submitMs,
    beyondPayloadMiB: beyond / 2 ** 20,
    stallMaxMs: after.stalls.maxMs,
    coldStartMs,
  };
}
