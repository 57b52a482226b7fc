// The entry point of the bundle that compares `runTask` with a cluster. Both run the same generated tasks, and must
// make the same calls with the same outcomes. The first import must precede all of Skein's modules.

import { playSeed } from "../seed.ts";
import { isDeepStrictEqual } from "node:util";
import { runTask } from "../../../src/testing/run-task.ts";
import type { Random } from "../../simulator/random.ts";
import { Cluster } from "../cluster.ts";
import type { Report, SeedResult } from "../report.ts";
import { pause } from "../virtual-time.ts";
import { drawProgram, situationsIn } from "./programs.ts";
import { taskOf, type Observations } from "./tasks.ts";

const programsPerSeed = 5;

// `runTask` prints a warning for each step that returns late, and this thread prints nothing else.
console.error = () => {};

export function checkSeed(seed: number): Promise<SeedResult> {
  return playSeed("parity", seed, compare);
}

async function compare(random: Random, report: Report): Promise<void> {
  const cases = Array.from({ length: programsPerSeed }, (_, i) => {
    const program = drawProgram(`p${i}`, random);
    const seen: Observations = {};
    return { program, seen, ...taskOf(program, seen) };
  });
  const cluster = await Cluster.start({ tasks: () => cases.flatMap(({ all }) => all) }, report);
  try {
    for (const { program, seen } of cases) {
      report.say(JSON.stringify(program));
      report.situations.push(...situationsIn(program));
      seen["result"] = [await resultOn(cluster, program.name)];

      const tested: Observations = {};
      const ran = runTask(taskOf(program, tested).task, null);
      tested["result"] = [await ran.then(({ result }) => result).catch(() => "failed")];
      for (const key of new Set([...Object.keys(seen), ...Object.keys(tested)])) {
        const [wanted, got] = [JSON.stringify(seen[key]), JSON.stringify(tested[key])];
        report.say(`  ${key}: ${wanted}`);
        if (!isDeepStrictEqual(seen[key], tested[key]))
          report.fault("runTask differs", `${program.name} ${key}: ${got}, and not ${wanted}`);
      }
    }
  } finally {
    await cluster.stop();
  }
}

/** Resolves when the job and all undos have ended. */
async function resultOn({ jobs, client }: Cluster, task: string): Promise<unknown> {
  const { id } = await jobs.enqueue(task, null);
  const result = await jobs
    .job(task, id)
    .result({ timeout: "5m" })
    .catch(() => "failed");
  do await pause(500);
  while ((await client.jobs({ filter: "state:unfinished", limit: 1 })).total > 0);
  return result;
}
