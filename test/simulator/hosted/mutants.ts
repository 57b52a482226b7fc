// Hand-written bugs in the rules for hosted workers. See ../mutants.ts.

import { one, type Mutant } from "../mutants.ts";

export const hostedMutants: readonly Mutant[] = [
  one(
    "a hosted worker runs any number of suspects",
    "src/core/hosted/permits.ts",
    "runningSuspect(worker, hosted) ? 0 : 1",
    "1",
    8_000_031,
  ),
  one(
    "the leader keeps a hosted worker's first limits",
    "src/core/workers/register.ts",
    "if (known.hosted) changeLimits(state, known);",
    "void changeLimits;",
    8_000_002,
  ),
  one(
    "a task that was lost with its application is sent ahead",
    "src/core/placement/choose.ts",
    "job.suspects || job.data !== null",
    "job.data !== null",
    8_000_008,
  ),
  one(
    "a finished step does not clear a task's losses",
    "src/core/steps/append.ts",
    "clearHostLosses(state, job, task);",
    "void clearHostLosses;",
    8_000_007,
  ),
  one(
    "a hosted worker's agent keeps its first limits",
    "src/worker/agent/agent.ts",
    "    this.#attempts.setConcurrency(hosted);\n",
    "",
    8_000_014,
  ),
  one(
    "rest: a worker that wakes late gets the orders that were taken back",
    "src/master/workers/rest.ts",
    'waking.messages.splice(0).filter(({ kind }) => kind !== "run")',
    "waking.messages.splice(0)",
    8_500_006,
  ),
  one(
    "rest: a worker that wakes in time does not get its orders",
    "src/master/workers/rest.ts",
    "    if (withheld.length > 0) this.#ports.send(withheld);\n",
    "    void withheld;\n",
    8_500_005,
  ),
  one(
    "rest: it counts as silence",
    "src/master/workers/rest.ts",
    "this.#periodMs === 0 ? now : Math.max(now, this.#nextAt - limits.pingMs)",
    "now",
    8_500_019,
  ),
];
