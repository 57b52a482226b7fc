// The parameters of a seed with services. Such seeds have a range of their own, so that a change here leaves the
// histories of all other seeds alone.

import type { FaultRates, JournalOdds, Knobs } from "../knobs.ts";
import type { Random } from "../random.ts";
import type { WorkerPlan } from "../worker-plan.ts";

export const firstServiceSeed = 2_000_001;

const lastFaults = ["none", "a replica hangs", "a version has no room"] as const;
const withLoss = ["a worker is lost", "a replica hangs", "a version has no room"] as const;

export interface ServiceKnobs {
  /** Versions are good and have room, and only masters are killed. No call may fail in such a run. */
  readonly isGentle: boolean;
  readonly names: readonly string[];
  readonly gateways: number;
  /** The mean times between calls, between the user's commands, and between faults (0 for never). */
  readonly callMs: number;
  readonly userMs: number;
  readonly gatewayFaultMs: number;
  readonly replicaFaultMs: number;
  readonly zoneCutMs: number;
  /** The share of the heartbeats, and of their answers, that are seconds late. */
  readonly lateHeartbeats: number;
  /** The shares of the versions that are bad, that stop first, and that need a scarce card. */
  readonly badShare: number;
  readonly stopFirstShare: number;
  readonly cardShare: number;
  /** Some rules take a minute, and the next deploy usually comes first. So this happens when all is quiet. */
  readonly lastFault: (typeof lastFaults | typeof withLoss)[number];
}

export function drawServiceKnobs(random: Random, { profile }: Knobs): ServiceKnobs {
  const isGentle = (profile === "quiet" || profile === "master only") && random.chance(0.7);
  const rough = (choices: readonly number[]) => (isGentle ? 0 : random.pick(choices));
  // The other profiles promise that no running task is lost.
  const mayLoseWorkers = profile === "everything";
  return {
    isGentle,
    names: ["web", "api"].slice(0, random.between(1, 2)),
    gateways: random.between(1, 3),
    callMs: random.pick([100, 400]),
    userMs: random.pick([3_000, 8_000, 8_000, 20_000]),
    gatewayFaultMs: rough([0, 10_000, 40_000]),
    replicaFaultMs: rough([0, 5_000, 20_000]),
    zoneCutMs: mayLoseWorkers ? random.pick([0, 40_000]) : 0,
    lateHeartbeats: random.pick([0, 0.1, 0.3]),
    badShare: rough([0.1, 0.3, 0.6]),
    stopFirstShare: rough([0, 0.1, 0.5]),
    cardShare: rough([0, 0, 0.3, 0.9]),
    lastFault: isGentle ? "none" : random.pick(mayLoseWorkers ? withLoss : lastFaults),
  };
}

const masterKills = new Set<string>([
  "masterCrash",
  "masterMachineCrash",
  "allMastersCrash",
  "stepDown",
  "rollingRestart",
  "clockStep",
] satisfies (keyof FaultRates)[]);

/** The waits of several minutes are shortened. Those of deploys and gateways are the real ones. */
const waits = {
  versionRoomMs: 45_000,
  sickMaxMs: 120_000,
  sleepAfterMs: 15_000,
  scaleDownMs: 15_000,
  scaleDownMaxMs: 30_000,
};

/** The rules of services wait for 30 s or a minute, so the run is longer and its faults are rarer. */
export function withServices(knobs: Knobs, { isGentle }: ServiceKnobs, random: Random): Knobs {
  const rarer = random.pick([1, 3, 8]);
  const rates = Object.entries(knobs.rates).map(([kind, ms]: [string, number]) => {
    return [kind, isGentle && !masterKills.has(kind) ? 0 : ms * rarer];
  });
  const odds = Object.keys(knobs.journal).map((kind) => [kind, 0]);
  return {
    ...knobs,
    workers: random.between(isGentle ? 3 : 2, 5),
    faultsMs: random.between(90, 200) * 1_000,
    snapshotMs: 60_000,
    clients: 1,
    readMs: 0,
    damage: false,
    corruption: false,
    // Both objects keep their keys.
    rates: Object.fromEntries(rates) as FaultRates,
    ...(isGentle && {
      journal: Object.fromEntries(odds) as JournalOdds,
      operatorMs: 0,
      lostAnswers: 0,
    }),
    limits: { ...knobs.limits, ...waits, digestBatches: 64 },
  };
}

/** Only replicas use cards, so a cluster can be full for services while tasks still run. */
export function withCards(plan: WorkerPlan, random: Random): WorkerPlan {
  return { ...plan, amounts: { ...plan.amounts, card: random.pick([0, 1, 1, 2, 3]) * 1_000 } };
}
