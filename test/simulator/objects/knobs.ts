// The parameters of a seed with a store.

import type { Knobs } from "../knobs.ts";
import type { Random } from "../random.ts";

export const firstObjectSeed = 7_000_001;

/** The graces are shorter than a late call or a stall, so that deletions overtake both. */
export function withObjects(knobs: Knobs, random: Random): Knobs {
  // Two masters that take turns let an upload outlast another leader's whole term.
  const takesTurns = knobs.profile !== "quiet" && random.chance(0.4);
  return {
    ...knobs,
    ...(takesTurns && { masters: 2, rates: { ...knobs.rates, stepDown: 2_000 } }),
    workers: 1,
    clients: 1,
    jobsPerClient: 2,
    tasksMax: 3,
    faultsMs: random.between(30, 60) * 1_000,
    readMs: 0,
    damage: false,
    corruption: false,
    limits: {
      ...knobs.limits,
      payloadGraceMs: random.pick([50, 2_000]),
      databaseTrashMs: random.pick([500, 2_000]),
      bucketTrashMs: random.pick([2_000, 6_000]),
    },
  };
}
