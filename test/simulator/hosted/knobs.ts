// The parameters of a seed with hosted workers. It is a seed with an app in all other respects.

import type { Hosted } from "../../../src/protocol/model/workers.ts";
import type { Knobs } from "../knobs.ts";
import type { Random } from "../random.ts";

export const firstHostedSeed = 8_000_001;

/** The first worker is an ordinary one, for the clients' jobs. Small limits make forgetting and crowds happen. */
export function withHosted(knobs: Knobs, random: Random): Knobs {
  const limits = {
    ...knobs.limits,
    placesPerQueue: random.pick([1, 3, 10]),
    suspectDelayMs: random.pick([500, 10_000]),
    lostHostedWorkerMs: random.pick([2_000, 60_000]),
    asleepMax: random.pick([1, 32]),
    // The simulated jobs are slower than real ones.
    hostedAheadMs: 400,
  };
  return { ...knobs, workers: random.between(2, 4), limits };
}

/** `least` is 0 while a queue or task may be closed. */
export function drawLimits(random: Random, least: number): Hosted {
  const some = (names: readonly string[]) =>
    Object.fromEntries(
      names.filter(() => random.chance(0.4)).map((name) => [name, random.between(least, 3)]),
    );
  return { queues: some(["films", "proofs", "hooks"]), tasks: some(["order", "refund"]) };
}
