/** Measures whether a very large job runs as fast as a small one, and whether the leader recovers from it. */
import { execFileSync } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { ProcessCluster } from "../test/processes/process-cluster.ts";
import { noopRate } from "./noop-rate.ts";
import { figure, type Row } from "./rows.ts";
import { median } from "./statistics.ts";

const smallTasks = 200_000;
const smallRounds = 5;
const restMs = 60_000;

/**
 * Runs small jobs and then one large job on the same cluster, and checks every result. The leader's memory is
 * read from outside, without the probe, so nothing but the leader itself collects its garbage. "Before" is
 * read after the small jobs and a rest. The leader still holds their columns then, 28 bytes for each task.
 */
export async function largeJob(tasks: number): Promise<Row[]> {
  await using cluster = await ProcessCluster.start({ workers: 2 });
  await using skein = await cluster.connect();
  const fresh = residentMiB(cluster);
  await noopRate(skein, smallTasks);
  const small: number[] = [];
  for (let i = 0; i < smallRounds; i++) small.push(await noopRate(skein, smallTasks));
  await sleep(restMs / 3);
  const before = residentMiB(cluster);
  const large = await noopRate(skein, tasks);
  const atEnd = residentMiB(cluster);
  await sleep(restMs);
  const after = residentMiB(cluster);
  return [
    {
      what: `rate with ${figure(tasks)} tasks ÷ with ${figure(smallTasks)}`,
      value: large / median(small),
      unit: "×",
      goal: { atLeast: 0.95 },
      note: `${figure(large)} and ${figure(median(small))} tasks/s`,
      samples: small.map((rate) => large / rate),
    },
    {
      what: `leader's memory a minute after ${figure(tasks)} tasks ÷ before`,
      value: after / before,
      unit: "×",
      goal: { atMost: 1.1 },
      note: `${figure(fresh)} MiB when new, ${figure(before)} before, ${figure(atEnd)} at the end, ${figure(after)} a minute later`,
      samples: [after / before],
    },
  ];
}

function residentMiB({ master }: ProcessCluster): number {
  const kib = execFileSync("ps", ["-o", "rss=", "-p", String(master.pid)], { encoding: "utf8" });
  return Number(kib) / 1024;
}
