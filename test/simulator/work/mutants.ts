// Hand-written bugs in the rules for flows, rates, gangs and schedules. See ../mutants.ts.

import { one, type Mutant } from "../mutants.ts";

export const workMutants: readonly Mutant[] = [
  one(
    "an attempt that was given up may still submit children",
    "src/core/flows/children.ts",
    "job?.stopping === null && isCurrent(job, task, attempt, workerOf(job.tasks, task));",
    "job?.stopping === null && !isEnded(job.tasks, task);",
    3_000_004,
  ),
  one(
    "a parent that runs again does not find its children that have succeeded",
    "src/core/flows/claims.ts",
    "if (!isUnsuccessful(child)) return false;",
    `if (!isUnsuccessful(child)) return child.ended !== "";`,
    3_000_002,
  ),
  one(
    "the children of a parent that has succeeded are cancelled",
    "src/core/flows/orphans.ts",
    "family.task) !== taskState.succeeded) {",
    "family.task) >= taskState.succeeded) {",
    3_000_007,
  ),
  one(
    "a worker ignores which attempts sleep when it registers again",
    "src/worker/agent/agent.ts",
    "this.#attempts.lending.lendOnly(lent);",
    "",
    3_000_012,
  ),
  one(
    "a unique job does not wait for the one that it follows",
    "src/core/jobs/submit.ts",
    "createJob(turn, created, follows)",
    "createJob(turn, created)",
    3_000_007,
  ),
  one(
    "a key forgets its rate with its last job",
    "src/core/rates/rates.ts",
    "if (--pace.jobs === 0) watchKey(state, key, state.time);",
    "if (--pace.jobs === 0) forgetKeyRate(state, key);",
    3_000_055,
  ),
  one(
    "a change of a rate forgets the starts before it",
    "src/core/rates/pace.ts",
    "  move(pace, owed);",
    "  pace.freeAt = unused;",
    3_000_009,
  ),
  one(
    "a gang is charged when a neighbour of its lost member fails",
    "src/core/gangs/verdict.ts",
    "failures.some(isBlameless)",
    "failures.every(isBlameless)",
    3_000_022,
  ),
  one(
    "the other members of a broken round are not told to stop",
    "src/core/gangs/ends.ts",
    `effects.push({ kind: "cancel", worker, first: task, count: 1, ...order });`,
    "",
    3_000_006,
  ),
  one(
    "a new leader does not look at the schedules",
    "src/master/deciding/perform.ts",
    "      master.planner?.start();\n",
    "",
    3_000_015,
  ),
  one(
    "a worker whose build has failed is not paused",
    "src/core/placement/filters.ts",
    "if (isPausedFor(job, worker)) return false;",
    "",
    3_800_002,
  ),
  one(
    "a job that has run is charged when a build has failed",
    "src/core/environments/verdict.ts",
    "job.runMicros > 0 || ",
    "",
    3_800_003,
  ),
  one(
    "a job whose memory was raised is booked with its first amounts",
    "src/core/memory/raise.ts",
    "    keyByMemory(job);",
    "",
    3_900_001,
  ),
  one(
    "a worker is not told that a job's memory was raised",
    "src/master/workers/orders.ts",
    " && !job.raisedMemory",
    "",
    3_900_001,
  ),
];
