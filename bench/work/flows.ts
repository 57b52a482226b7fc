/** What a child costs, how many flows run in a second, and that jobs without children pay nothing for them. */
import type { Skein, Task } from "skein";
import { Closer } from "../../src/lib/closer.ts";
import { ProcessCluster } from "../../test/processes/process-cluster.ts";
import { startBothVersions } from "../first-version.ts";
import { ratioOfRates } from "../pairs.ts";
import { figure, medianOf, type Row } from "../rows.ts";
import { median } from "../statistics.ts";
import { openBullmqFlows } from "./bullmq-flows.ts";
import * as tasks from "./flow-tasks.ts";

export async function childTrips(rounds: number, trips: number): Promise<Row> {
  await using cluster = await ProcessCluster.start({ workers: 1 });
  await using skein = await cluster.connect();
  const ofClient = async () => 1_000 / (await tasks.timeRuns(skein, trips));
  const ofParent = async () => 1_000 / (await skein.run(tasks.timesRuns, trips));
  // A parent may get another slot each time, and every process needs to warm up.
  for (let n = 0; n < rounds; n++) for (const warmUp of [ofClient, ofParent]) await warmUp();
  const what = "`ctx.skein.run` of a no-op ÷ a client's `run`, p50";
  return { what, goal: { atMost: 1.3 }, ...(await ratioOfRates(rounds, ofClient, ofParent)) };
}

const ways = [
  { how: "`ctx.skein.map`", run: byParent(tasks.mapsChildren), atLeast: 1 },
  { how: "ten `ctx.skein.run`", run: byParent(tasks.runsChildren), atLeast: 1 },
  { how: "`after`", run: byAfter, atLeast: 3 },
];

/** In each round, BullMQ and every way of Skein run once. */
export async function manyFlows(rounds: number, parents: number, withPeers: boolean) {
  await using open = new Closer();
  const cluster = open.use(await ProcessCluster.start({ workers: 2 }));
  const skein = open.use(await cluster.connect());
  const peer = withPeers ? await openBullmqFlows(open, parents, rounds + 1) : undefined;
  const rates = ways.map((): number[] => []);
  const peerRates: number[] = [];
  for (let round = 0; round <= rounds; round++) {
    if (peer) peerRates.push(await peer());
    for (const [i, { run }] of ways.entries()) rates[i]?.push(await flowRate(skein, parents, run));
  }
  // The first round was for warming up.
  for (const series of [peerRates, ...rates]) series.shift();
  return ways.map(({ how, atLeast }, i): Row => {
    const own = rates[i] ?? [];
    const what = `${figure(parents)} parents × ${tasks.childrenEach} children by ${how}`;
    if (!peer) return { what, unit: "flows/s", ...medianOf(own) };
    const samples = own.map((rate, round) => rate / (peerRates[round] ?? Number.NaN));
    const sides = [median(own), median(peerRates)] as const;
    const note = `${figure(sides[0])} and ${figure(sides[1])} flows a second`;
    const ratio = { value: median(samples), unit: "×", note, sides, samples };
    return { what: `${what} ÷ BullMQ`, goal: { atLeast }, ...ratio };
  });
}

type Flows = (skein: Skein, parents: number[]) => Promise<number[]>;

async function flowRate(skein: Skein, count: number, run: Flows): Promise<number> {
  const parents = Array.from({ length: count }, (_, n) => n);
  const began = performance.now();
  const sums = await run(skein, parents);
  const rate = (count * 1_000) / (performance.now() - began);
  const wrong = parents.find((n) => sums[n] !== tasks.total(tasks.childInputs(n)));
  if (wrong !== undefined) throw new Error(`parent ${wrong} gave ${sums[wrong]}`);
  return rate;
}

function byParent(parent: Task<number, number>): Flows {
  return async (skein, parents) => (await skein.map(parent, parents)).results();
}

/** The outputs in a parent's input make it come after its children. */
function byAfter(skein: Skein, parents: number[]): Promise<number[]> {
  const flow = async (n: number) => {
    const children = await skein.map(tasks.noop, tasks.childInputs(n));
    return skein.run(tasks.sum, children.outputs);
  };
  return Promise.all(parents.map(flow));
}

export async function plainJobs(rounds: number, scale: number): Promise<Row[]> {
  await using open = new Closer();
  const { today, before } = await startBothVersions(open);
  const loads = [
    ["one job of no-ops", "map", 200_000],
    ["small jobs from 64 callers", "manyCallers", 3_000],
  ] as const;
  const rows: Row[] = [];
  for (const [what, step, full] of loads) {
    const rateOf = (desk: typeof today) => () => desk(step, Math.ceil(full * scale));
    for (const desk of [today, before]) await rateOf(desk)();
    const ratio = await ratioOfRates(rounds, rateOf(today), rateOf(before));
    rows.push({ what: `${what} ÷ version 0.1.0`, goal: { atLeast: 0.97 }, ...ratio });
  }
  return rows;
}
