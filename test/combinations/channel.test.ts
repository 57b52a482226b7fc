// A channel's resends. `.ci/run search` draws fresh seeds.

import { expect, test } from "vitest";
import { testSeed } from "../tools/seed.ts";
import { failuresIn, runSeeds, seedsFrom } from "./run.ts";

const count = 60;

test("calls take effect once and in order, although links break and the master restarts", async () => {
  const results = await runSeeds(seedsFrom((testSeed - 1) * count + 1, count), { channel: true });
  expect(failuresIn(results)).toEqual([]);
});
