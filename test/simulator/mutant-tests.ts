// Shared by the mutant test files, which are split so that vitest runs them in parallel.

import { expect, it } from "vitest";
import type { Mutant } from "./mutants.ts";
import { huntMutant } from "./mutate.ts";

const seedsMax = 250;
const limitMs = 120_000;

/** Each mutant must be caught within `seedsMax` seeds. */
export function mutantTests(mutants: readonly Mutant[]): void {
  for (const mutant of mutants) {
    it(mutant.name, async () => {
      const verdict = await huntMutant(mutant, seedsMax, limitMs);
      expect(verdict).toHaveProperty("caught.message");
    });
  }
}
