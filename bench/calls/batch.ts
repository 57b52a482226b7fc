/** Calls and a batch job that fills all cores: what each loses to the other. */
import { cpus } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { figure, medianOf, type Row } from "../rows.ts";
import { median } from "../statistics.ts";
import { spin } from "./tasks.ts";
import { cpusOfWorker, startWorld, type World } from "./world.ts";
import { wrk } from "./wrk.ts";

const rate = 2_000;
/** The time that the tasks get to start. */
const leadMs = 1_000;
/** With less idle time than this, something else is using the machine, and the ratio would flatter. */
const leftMin = 0.25;

export async function besideBatch(rounds: number, seconds: number): Promise<Row[]> {
  await using world = await startWorld();
  await world.deploy();
  const calls = () => wrk(world.url, { connections: 16, seconds, rate });
  await wrk(world.url, { connections: 16, seconds });
  await spinning(world, 3 * leadMs, 0, async () => {});
  const all = [];
  for (let n = 0; n < rounds; n++) {
    const before = coreTimes();
    const alone = await calls();
    const after = coreTimes();
    const left = (after.idle - before.idle) / (after.all - before.all);
    const [roundsAlone] = await spinning(world, leadMs, seconds, async () => {});
    const [roundsBeside, beside] = await spinning(world, leadMs, seconds, calls);
    all.push({ alone: alone.p99Ms, beside: beside.p99Ms, left, kept: roundsBeside / roundsAlone });
  }
  const middle = (values: number[]) => figure(median(values));
  const [alone, beside] = [all.map((one) => one.alone), all.map((one) => one.beside)];
  return [
    {
      what: "call p99 alongside a batch job ÷ alone",
      unit: "×",
      goal: { atMost: 3 },
      ...medianOf(all.map((one) => one.beside / one.alone)),
      note: `${middle(beside)} and ${middle(alone)} ms, at ${figure(rate)} calls per second`,
    },
    {
      what: "batch job's CPU share ÷ share left by the calls",
      unit: "×",
      goal: { atLeast: 0.9 },
      ...medianOf(all.map(({ kept, left }) => (left < leftMin ? NaN : kept / left))),
      note: `the calls leave ${middle(all.map(({ left }) => 100 * left))} % of the cores`,
    },
  ];
}

/** Runs one task on each core, and `meanwhile` in the seconds that they count. Returns their rounds. */
async function spinning<T>(
  world: World,
  startMs: number,
  seconds: number,
  meanwhile: () => Promise<T>,
) {
  const from = Date.now() + startMs;
  const window = { from, until: from + 1_000 * seconds };
  const tasks = Array.from({ length: 2 * cpusOfWorker }, () => world.skein.run(spin, window));
  const [result, counts] = await Promise.all([sleep(startMs).then(meanwhile), Promise.all(tasks)]);
  return [counts.reduce((sum, count) => sum + count), result] as const;
}

function coreTimes(): { readonly idle: number; readonly all: number } {
  const times = cpus().map((one) => one.times);
  const sum = (values: number[]) => values.reduce((total, ms) => total + ms);
  return {
    idle: sum(times.map(({ idle }) => idle)),
    all: sum(times.flatMap((one) => Object.values(one))),
  };
}
