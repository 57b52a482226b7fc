// Searches for new faults. `.ci/run search` runs this file with fresh values of SKEIN_SEED.

import { it } from "vitest";
import { testSeed } from "../tools/seed.ts";
import { Random } from "./random.ts";
import { expectSeedsToPass } from "./seeds.ts";
import { seedRange } from "./situations.ts";
import { firstSeeds, seedsPerWorkload, workloads } from "./workloads.ts";

const count = 2;

it.each(workloads)("the simulator finds nothing wrong in fresh seeds of %s", async (workload) => {
  const offset = new Random(`${workload} ${testSeed}`).between(0, seedsPerWorkload - count);
  const seeds = seedRange(firstSeeds[workload] + offset, count);
  console.log(`SKEIN_SEED=${testSeed}, ${workload}: seeds ${seeds.join(", ")}`);
  await expectSeedsToPass(seeds);
});
