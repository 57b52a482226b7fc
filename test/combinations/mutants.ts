// Hand-written bugs in the options of steps and tasks. The oracle of the combinations must catch them all.

import { one, type Mutant } from "../simulator/mutants.ts";

const work = "src/worker/slots/steps/step-work.ts";

export const combinationMutants: readonly Mutant[] = [
  one("once: the start is not recorded", work, "await this.#recordStart(call);", "void 0;", 106),
  one(
    "once: a retry repeats the step without force",
    "src/master/api/jobs/retrying/checks.ts",
    "[...risksOfPlan(plan), ...ofChildren,",
    "[...ofChildren,",
    20,
  ),
  one(
    "once: an undo is not told that the step has begun",
    "src/worker/slots/child/old-bundles.ts",
    "begun: begunIn(records)",
    "begun: []",
    104,
  ),
  {
    name: "a try that has timed out is not waited for",
    patches: [
      {
        file: "src/worker/slots/steps/step-try.ts",
        find: "this.#host.overdueMs ?? limits.killGraceMs",
        replace: "1",
      },
      { file: work, find: "this.#overdue.add(late);", replace: "" },
    ],
    seed: 107,
  },
  one(
    "a list of delays has only its first",
    "src/protocol/model/backoff.ts",
    "backoffListMs: list };",
    "backoffListMs: list.slice(0, 1) };",
    18,
  ),
  one(
    "each enqueue restarts the longest wait of a debounce",
    "src/core/flows/debounce.ts",
    "replaced ? seriesMs(now, replaced) : 0",
    "0",
    107,
  ),
];
