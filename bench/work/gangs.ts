/** How closely the members of a gang start, how soon they restart, and how fast they talk. */
import { hash } from "node:crypto";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { forecast } from "../../examples/weather/tasks.ts";
import { ProcessCluster } from "../../test/processes/process-cluster.ts";
import { until } from "../../test/processes/tools.ts";
import { ratioOfRates } from "../pairs.ts";
import { figure, medianOf, type Row } from "../rows.ts";
import { median, percentile } from "../statistics.ts";
import { awaitsKill, machineMs, saysStart, streams } from "./gang-tasks.ts";

const members = 8;
const gang = { gang: true } as const;

export async function gangStarts(gangs: number): Promise<Row> {
  await using cluster = await ProcessCluster.start({ workers: 4, cpus: 2 });
  await using skein = await cluster.connect();
  const spreadMs = async () => {
    const job = await skein.map(saysStart, Array<null>(members).fill(null), gang);
    const starts = await job.results();
    return Math.max(...starts) - Math.min(...starts);
  };
  await spreadMs();
  const samples: number[] = [];
  for (let n = 0; n < gangs; n++) samples.push(await spreadMs());
  const what = "a gang of 8 on 4 workers with warm slots: first start → last start, p99";
  const note = `p50 ${figure(median(samples))} ms`;
  return {
    what,
    value: percentile(samples, 0.99),
    unit: "ms",
    goal: { atMost: 100 },
    note,
    samples,
  };
}

/** A fifth worker has room for the members of the killed one. Its slots are cold. */
export async function gangRestarts(rounds: number): Promise<Row> {
  const samples: number[] = [];
  for (let n = 0; n < rounds; n++) {
    await using cluster = await ProcessCluster.start({ workers: 5, cpus: 2 });
    await using skein = await cluster.connect();
    const file = join(cluster.dir, "members");
    const job = await skein.map(awaitsKill, Array<string>(members).fill(file), gang);
    const workers = () => (existsSync(file) ? readFileSync(file, "utf8").trim().split("\n") : []);
    await until(() => workers().length >= members);
    writeFileSync(`${file}.killed`, "");
    const killedAt = machineMs();
    await cluster.killWorker(workers().at(-1) ?? "");
    samples.push(Math.max(...(await job.results())) - killedAt);
  }
  const what = "a gang of 8: a worker is killed → all restarted";
  return { what, unit: "ms", goal: { atMost: 2_500 }, ...medianOf(samples) };
}

export async function gangMessages(rounds: number, count: number): Promise<Row> {
  await using cluster = await ProcessCluster.start({ workers: 2 });
  await using skein = await cluster.connect();
  const rateOf = (isBare: boolean) => async () => {
    const input = { count, isBare };
    return Math.min(...(await (await skein.map(streams, [input, input], gang)).results()));
  };
  for (const isBare of [false, true]) await rateOf(isBare)();
  const what = "messages of 1 MiB on one machine: `ctx.gang` ÷ a bare `node:net` pair";
  return {
    what,
    goal: { atLeast: 0.8 },
    ...(await ratioOfRates(rounds, rateOf(false), rateOf(true))),
  };
}

export async function weatherSpeedUp(rounds: number, size: number, steps: number): Promise<Row> {
  await using cluster = await ProcessCluster.start({ workers: 2 });
  await using skein = await cluster.connect();
  const plan = { size, steps, saveEvery: steps, pause: false };
  const heights = new Set<string>();
  const rateOf = (ranks: number) => async () => {
    const job = await skein.map(forecast, Array(ranks).fill(plan), ranks > 1 ? gang : {});
    const bands = await job.results();
    const bytes = bands.map(({ h }) => new Uint8Array(h.buffer, h.byteOffset, h.byteLength));
    heights.add(hash("sha256", Buffer.concat(bytes)));
    if (heights.size > 1) throw new Error("two forecasts differ");
    return (steps * 1_000) / Math.max(...bands.map(({ ms }) => ms));
  };
  await rateOf(2)();
  const what = `weather of ${size} × ${size} cells, bit-for-bit identical: steps on 2 ranks ÷ on one`;
  return { what, goal: { atLeast: 1.7 }, ...(await ratioOfRates(rounds, rateOf(2), rateOf(1))) };
}
