/**
 * Compares the rate of no-op tasks on 1,000 workers with that on 10. The master, the client, the sessions and
 * the agents are real, and the slots are simulated. All workers share one process on the master's machine.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { endProcess, ProcessCluster, until } from "../test/processes/process-cluster.ts";
import { startCrowd } from "./dashboard/world.ts";
import { ticksOf } from "./usage.ts";
import { noopRate } from "./noop-rate.ts";
import { figure, type Row } from "./rows.ts";
import { median } from "./statistics.ts";

const tasks = 1_000_000;

interface Measured {
  readonly rates: readonly number[];
  /** The simulated workers' share of the CPU time that they, the master and the client used. */
  readonly crowdShare: number;
}

export async function manyWorkers(rounds: number): Promise<Row> {
  // The clusters take turns, because the heartbeats of the large one would slow the small one down.
  const few = await measure(10, rounds);
  const many = await measure(1_000, rounds);
  const samples = many.rates.map((rate) => rate / median(few.rates));
  const rates = [many, few].map((one) => figure(median(one.rates))).join(" ÷ ");
  const shares = [many, few].map((one) => `${Math.round(one.crowdShare * 100)}%`).join(" and ");
  return {
    what: "rate with 1,000 simulated workers ÷ with 10",
    value: median(samples),
    unit: "×",
    goal: { atLeast: 0.9 },
    note: `${rates} tasks/s; the simulated workers take ${shares} of the CPU time`,
    samples,
  };
}

async function measure(workers: number, rounds: number): Promise<Measured> {
  await using cluster = await ProcessCluster.start({ workers: 0 });
  await using skein = await cluster.connect();
  const crowd = startCrowd(cluster, { workers, seed: 1 });
  try {
    await until(async () => {
      await sleep(200);
      return (await skein.client.status()).workers.active === workers;
    }, 180_000);
    await noopRate(skein, tasks);
    const allTicks = () =>
      ticksOf(crowd.pid ?? 0) + ticksOf(cluster.master.pid ?? 0) + ticksOf(process.pid);
    const before = { crowd: ticksOf(crowd.pid ?? 0), all: allTicks() };
    const rates: number[] = [];
    for (let i = 0; i < rounds; i++) rates.push(await noopRate(skein, tasks));
    return {
      rates,
      crowdShare: (ticksOf(crowd.pid ?? 0) - before.crowd) / (allTicks() - before.all),
    };
  } finally {
    await endProcess(crowd, "SIGKILL");
  }
}
