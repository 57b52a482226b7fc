// Divides all mutants among the files mutants-N.test.ts, so that no file takes long.

import { expect, it } from "vitest";
import { allMutants } from "./mutant-list.ts";
import { checkMutant } from "./mutant-seeds.ts";

const parts = 4;

export function testMutants(part: 1 | 2 | 3 | typeof parts): void {
  for (const mutant of allMutants.filter((_, n) => n % parts === part - 1)) {
    it(`a mutant of ${mutant.workload} is caught: ${mutant.name}`, async () => {
      expect(await checkMutant(mutant)).toBeTruthy();
      // A seed that also fails without the patches proves nothing about them.
      await expect(checkMutant({ ...mutant, patches: [] })).rejects.toThrow("no longer catches");
    });
  }
}
