// The parameters of a seed with flows, rates, gangs and schedules.

import type { Rate } from "../../../src/protocol/model.ts";
import type { Knobs } from "../knobs.ts";
import type { Random } from "../random.ts";
import type { WorkerPlan } from "../worker-plan.ts";

export const firstWorkSeed = 3_000_001;

/** Every seed leaves some of these out, so that the rest meet in new combinations. */
export interface WorkKnobs {
  /** The shares of the clients' jobs that have each feature. */
  readonly parentShare: number;
  readonly holdShare: number;
  readonly uniqueShare: number;
  readonly rateShare: number;
  readonly gangShare: number;
  /** The names of the schedules. */
  readonly schedules: readonly string[];
  /** The share of the parents and children that need a key or a license. */
  readonly keepShare: number;
  /** Each worker has one processor, and every task but a member of a gang needs all of it. */
  readonly isNarrow: boolean;
  /** The mean time between the user's actions. */
  readonly userMs: number;
}

export function drawWorkKnobs(random: Random): WorkKnobs {
  return {
    parentShare: random.pick([0.2, 0.5, 0.8]),
    holdShare: random.pick([0, 0.2, 0.6]),
    uniqueShare: random.pick([0, 0.2, 0.7]),
    rateShare: random.pick([0, 0.2, 0.6]),
    gangShare: random.pick([0, 0.2, 0.6]),
    schedules: random.pick([[], [], ["poll"], ["poll", "report"]]),
    keepShare: random.pick([0, 0.1, 0.4]),
    isNarrow: random.chance(0.3),
    userMs: random.pick([1_000, 5_000]),
  };
}

/** Trees make many jobs, so there are fewer tasks in each. The limits of flows are small enough to be reached. */
export function withWork(knobs: Knobs, { isNarrow }: WorkKnobs, random: Random): Knobs {
  return {
    ...knobs,
    workers: random.between(1, isNarrow ? 2 : 4),
    tasksMax: random.pick([3, 8]),
    faultsMs: random.between(30, 70) * 1_000,
    readMs: 0,
    damage: false,
    corruption: false,
    limits: {
      ...knobs.limits,
      digestBatches: random.pick([8, 64]),
      asleepMax: random.pick([1, 2, 32]),
      childDepthMax: random.pick([2, 16, 16]),
      childrenMax: random.pick([3, 10_000, 10_000]),
      heldTaskMs: random.pick([10_000, 40_000]),
    },
  };
}

/** The first worker can run everything. */
export function withLicenses(plan: WorkerPlan, knobs: WorkKnobs, random: Random): WorkerPlan {
  const license = plan.id === "w1" || random.chance(0.3) ? { license: 1_000 } : {};
  return {
    ...plan,
    amounts: { ...plan.amounts, ...license, ...(knobs.isNarrow && { cpu: 1_000 }) },
  };
}

const rates: readonly Rate[] = [
  { count: 7, perMs: 1_000 },
  { count: 1, perMs: 1_500 },
  { count: 100, perMs: 60_000 },
  { count: 100_000, perMs: 3_600_000 },
];

export function drawRate(random: Random): Rate {
  return random.pick(rates);
}
