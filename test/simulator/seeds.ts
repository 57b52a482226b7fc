// Shared by the seed test files, which are split so that vitest runs them in parallel. They cover the first
// 32 seeds. `.ci/run release` runs more, and `npm run sim -- --minutes 10` as many as fit.

import { expect, it } from "vitest";
import { failureText, runSeed } from "./run.ts";
import { repeats } from "../tools/run-mode.ts";

const seedsEach = 8;
const groups = repeats({ always: 2, release: 9 });
const seedsPerFile = seedsEach * groups;

export function seedGroups(file: number): void {
  for (let group = 0; group < groups; group++) {
    const first = 1 + file * seedsPerFile + group * seedsEach;
    const last = first + seedsEach - 1;
    it(`finds nothing wrong in seeds ${first} to ${last}`, () => {
      for (let seed = first; seed <= last; seed++) {
        const result = runSeed(seed);
        if (result.failure) throw new Error(failureText(result));
        expect(result.batches).toBeGreaterThan(0);
      }
    });
  }
}
