// Hand-written bugs in the rule of progress. See ../mutants.ts.

import { one, type Mutant } from "../mutants.ts";

export const stallMutants: readonly Mutant[] = [
  one(
    "the silence of an attempt is not counted",
    "src/master/health/progress/inactivity.ts",
    "inactivity.ms + passedMs",
    "inactivity.ms",
    4_500_002,
  ),
  one(
    "a stall warns three seconds early",
    "src/master/health/progress/stall-timers.ts",
    "stall.ms < warnMs",
    "stall.ms < warnMs - 3_000",
    4_500_001,
  ),
  one(
    "a stall pages as soon as it warns",
    "src/master/health/progress/stall-timers.ts",
    "stall.ms >= pageMs",
    "true",
    4_500_001,
  ),
  one(
    "a stall never pages",
    "src/master/health/progress/stall-timers.ts",
    "stall.ms >= pageMs",
    "false",
    4_500_001,
  ),
];
