/** What a cluster loses while its past is read without a pause. Rounds with and without reading take turns. */
import type { Skein } from "skein";
import { look, startBenchCluster } from "../cluster.ts";
import { killLeader } from "../failover/rounds.ts";
import { afterKill, targetsMs } from "../failover/series.ts";
import { World } from "../failover/world.ts";
import { noopRate } from "../noop-rate.ts";
import { inPairs, ratioOfRates } from "../pairs.ts";
import { figure, type Row } from "../rows.ts";
import { median, percentile } from "../statistics.ts";
import { noop } from "../tasks.ts";
import { runUntil } from "./answers.ts";
import { Readers } from "./asking.ts";

export async function besideReading(rounds: number, share: number): Promise<Row[]> {
  await using cluster = await startBenchCluster(2);
  await using skein = await cluster.connect();
  const readers = new Readers(cluster, await runUntil(skein, 3_000 * share));
  const rate = () => noopRate(skein, 100_000 * share);
  await readers.during(rate);
  const rates = await ratioOfRates(rounds, () => readers.during(rate), rate);
  const submits = async () => {
    await look(cluster);
    const p99 = await submitP99(skein, 500 * share);
    return { p99, delay: (await look(cluster)).stalls.p999Ms };
  };
  const pairs = await inPairs(rounds, () => readers.during(submits), submits);
  const sides = (field: "p99" | "delay") => pairs.map(([a, b]) => [a[field], b[field]] as const);
  const ratios = sides("p99").map(([a, b]) => a / b);
  const { value, note } = withAndWithout(sides("p99"));
  return [
    {
      what: "no-op tasks during history queries ÷ without",
      goal: { atLeast: 0.95 },
      ...rates,
      note: `${rates.note}; ${readers.note}`,
    },
    {
      what: "p99 of a submit during history queries ÷ without",
      value: median(ratios),
      unit: "×",
      goal: { atMost: 1.1 },
      note: `${figure(value)} ms, and ${note}`,
      samples: ratios,
    },
    {
      what: "delay of the leader's event loop during history queries, p99.9",
      goal: { atMost: 20 },
      ...withAndWithout(sides("delay")),
    },
  ];
}

async function submitP99(skein: Skein, count: number): Promise<number> {
  const times: number[] = [];
  while (times.length < count) {
    const began = performance.now();
    await skein.submit(noop, 0);
    times.push(performance.now() - began);
  }
  return percentile(times, 0.99);
}

/** All three masters are read, also the one that takes over. */
export async function failoverBesideReading(rounds: number): Promise<Row> {
  await using world = await World.start("sqlite", 1);
  await killLeader(world);
  await world.settled();
  const readers = new Readers(world.cluster, (await world.skein.client.status()).journal.index);
  const kill = async () => (await killLeader(world)).startMs;
  const figures = withAndWithout(await inPairs(rounds, () => readers.during(kill), kill));
  return {
    what: `${afterKill.start} during history queries`,
    goal: { atMost: targetsMs.killed },
    ...figures,
    note: `${figures.note}; ${readers.note}`,
  };
}

function withAndWithout(pairs: readonly (readonly [number, number])[]) {
  const samples = pairs.map(([read]) => read);
  const note = `${figure(median(pairs.map(([, alone]) => alone)))} ms without`;
  return { value: median(samples), unit: "ms", note, samples };
}
