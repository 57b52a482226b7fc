/** Measures how late runs start among thousands of schedules, and what those cost a master while none is due. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Skein } from "skein";
import { ProcessCluster } from "../../test/processes/process-cluster.ts";
import { ticksOf } from "../usage.ts";
import { medianOf, type Row } from "../rows.ts";
import { percentile } from "../statistics.ts";
import { lateness } from "./schedule-tasks.ts";

/** The schedules are spread evenly over this many seconds, and then repeat. */
const periodSeconds = 600;

export async function manySchedules(
  rounds: number,
  count: number,
  roundMs: number,
): Promise<Row[]> {
  await using cluster = await ProcessCluster.start({ workers: 1 });
  await using skein = await cluster.connect();
  const shares: number[] = [];
  await setAll(skein, count, () => "0 0 29 2 *");
  // The master is still archiving and collecting garbage.
  await sleep(roundMs);
  for (let i = 0; i < rounds; i++) shares.push(await busyPercent(cluster, roundMs));

  const start = Math.floor(Date.now() / 1_000);
  await setAll(skein, count, (i) => {
    const second = (start + i) % periodSeconds;
    return `${second % 60} ${Math.floor(second / 60)}-59/${periodSeconds / 60} * * * *`;
  });
  const [decided, running]: [number[], number[]] = [[], []];
  for (let i = 0; i < rounds; i++) {
    const late = await latenesses(skein, roundMs);
    decided.push(percentile(late.decided, 0.99));
    running.push(percentile(late.running, 0.99));
  }
  const among = `${count.toLocaleString("en-US")} schedules`;
  return [
    {
      what: `a run is due → the leader decides it, p99, ${among}`,
      unit: "ms",
      ...medianOf(decided),
    },
    {
      what: `a run is due → its job is durable and its task runs, p99, ${among}`,
      unit: "ms",
      goal: { atMost: 20 },
      ...medianOf(running),
    },
    {
      what: `master CPU while none of ${among} is due`,
      unit: "%",
      goal: { atMost: 1 },
      ...medianOf(shares),
    },
  ];
}

async function setAll(skein: Skein, count: number, cronOf: (i: number) => string): Promise<void> {
  let next = 0;
  const lane = async () => {
    for (let i = next++; i < count; i = next++) {
      await skein.schedule(`s${i}`, { cron: cronOf(i), timezone: "Europe/Berlin" }, lateness, null);
    }
  };
  await Promise.all(Array.from({ length: 16 }, lane));
}

async function busyPercent(cluster: ProcessCluster, ms: number): Promise<number> {
  const before = ticksOf(cluster.master.pid ?? 0);
  await sleep(ms);
  const busyMs = 10 * (ticksOf(cluster.master.pid ?? 0) - before);
  return (100 * busyMs) / ms;
}

/** The lateness of each run that comes due in the next `ms`. */
async function latenesses(skein: Skein, ms: number) {
  const from = new Date().toISOString();
  await sleep(ms);
  const { items } = await skein.client.jobs({ limit: 1_000 });
  const runs = items.filter(({ labels }) => (labels["scheduled"] ?? "") > from);
  const decided = runs.map(
    ({ created, labels }) => Date.parse(created) - Date.parse(labels["scheduled"] ?? ""),
  );
  return {
    decided,
    running: (await Promise.all(runs.map(({ id }) => skein.job<number>(id).results()))).flat(),
  };
}
