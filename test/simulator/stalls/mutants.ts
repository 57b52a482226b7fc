// Hand-written bugs in the rule of progress. See ../mutants.ts.

import { one, type Mutant } from "../mutants.ts";

export const stallMutants: readonly Mutant[] = [
  one(
    "the silence of an attempt is not counted",
    "src/master/health/progress/silences.ts",
    "silence.ms + passedMs",
    "silence.ms",
    4_500_001,
  ),
];
