// Hand-written bugs in the options of steps and tasks. The oracle of the combinations must catch them all.

import type { Mutant } from "../simulator/mutants.ts";

export const combinationMutants: readonly Mutant[] = [];
