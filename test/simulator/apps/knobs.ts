// The parameters of a seed with an app, and the versions of that app.

import type { Manifest, ManifestTask } from "../../../src/protocol/model/apps.ts";
import type { Knobs } from "../knobs.ts";
import { plainSpec } from "../plans.ts";
import type { Random } from "../random.ts";
import { undoName } from "../../../src/protocol/apps/undos.ts";

export const firstAppSeed = 6_000_001;
/** From this seed on, and until the next range, tasks with undos and their steps use limits. */
export const firstLimitSeed = 6_100_001;
/** From this seed on, and until the next range, tenants are erased, beside all that the next range has. */
export const firstErasureSeed = 6_200_001;
/** From this seed on, and until the next range, tasks with undos also subscribe to a topic. */
export const firstTopicSeed = 6_300_001;
/** From this seed on, and until the next range, most enqueues have `reuseId`. */
export const firstReuseSeed = 6_400_001;
/** From this seed on, the app's tasks have undos. */
export const firstUndoSeed = 6_500_001;
/** From this seed on, and until the next range, jobs with undos also reuse ids and have ordered keys. */
export const firstOrderedKeySeed = 6_600_001;
/** From this seed on, and until the next range, some attempts also refuse their workflows. */
export const firstParkingSeed = 6_700_001;
/** From this seed on, and until the next range, attempts wait for room instead. The even seeds have hosted workers. */
export const firstRoomSeed = 6_800_001;

/** Ended jobs retire soon, so that most repeated ids must be looked up in the archive. */
export function withApps(knobs: Knobs, random: Random): Knobs {
  return {
    ...knobs,
    workers: random.between(1, 3),
    clients: 1,
    jobsPerClient: 2,
    tasksMax: 3,
    faultsMs: random.between(20, 40) * 1_000,
    readMs: 0,
    damage: false,
    corruption: false,
    poison: false,
    limits: {
      ...knobs.limits,
      digestBatches: random.pick([8, 64]),
      finishedJobsMax: random.pick([0, 0, 2, 1_000]),
      stepLingerMs: random.pick([100, 2_000]),
      retriesLaterMax: random.pick([1, 100]),
      hookJobsAtOnce: random.pick([1, 200]),
      oldAppVersionsMax: random.pick([1, 5]),
      // Jobs must get to fall back before the faults are over.
      versionWaitMs: 5_000,
      // Below level 12, this delay stands in for the operator, who releases parked jobs as often.
      refusalDelayMs: 3_000,
    },
  };
}

/**
 * So few sleepers make a crowd that the tasks of a full queue soon cannot start, and memory refuses even the few jobs of
 * a seed. The faults are short, because refused calls pile up.
 */
export function withRooms(knobs: Knobs, random: Random): Knobs {
  const limits = {
    ...knobs.limits,
    asleepMax: random.pick([1, 2]),
    reservedJobs: 0,
    regroupedJobsMax: 1,
  };
  return { ...knobs, faultsMs: random.between(8, 16) * 1_000, limits };
}

/** The faults are short, because each message adds several jobs. */
export function withTopics(knobs: Knobs, random: Random): Knobs {
  return { ...knobs, faultsMs: random.between(10, 18) * 1_000 };
}

const { needs, timeouts, onFailure } = plainSpec;

function task(name: string, queue: string, attempts: number, key?: string): ManifestTask {
  const retry = { attempts, backoffMs: 100, backoffMaxMs: 1_000, finalErrors: [] };
  const concurrency = key === undefined ? null : { key, limit: 2 };
  const usual = { priority: 0, needs, timeouts, onFailure, fenced: false };
  return { name, queue, retry, concurrency, ...usual };
}

function version(name: string, attempts: number, more: readonly string[]): Manifest {
  const tasks = [
    task("order", "films", attempts),
    task("mail", "proofs", attempts, "post"),
    task("invoice", "nightly", 2),
    ...more.map((one) => task(one, "films", attempts)),
  ];
  return { app: "shop", version: name, tasks };
}

const firstVersion = version("v1", 2, ["refund", "legacy"]);
/** It is deployed when the faults are over, so that no job waits for its name forever. */
const wholeVersion = version("v4", 2, ["refund", "legacy", "fresh"]);
/** The first is installed at the start, and the last when the faults are over. */
export const versions: readonly Manifest[] = [
  firstVersion,
  version("v2", 3, ["refund", "fresh"]),
  version("v3", 1, []),
  wholeVersion,
];

/** The same versions for the seeds with undos. A deploy may add an undo, or remove one. */
export const undoVersions: readonly Manifest[] = versions.map((one) => {
  const has = (name: string) => one !== firstVersion || name !== "mail";
  const tasks = one.tasks.map((own) => (has(own.name) ? { ...own, undo: true } : own));
  return { ...one, version: `${one.version}u`, tasks };
});

const taskLimits: Readonly<Record<string, ManifestTask["uses"]>> = {
  order: [{ limit: { name: "customer", concurrency: 1, per: "tenant" } }],
  mail: [{ limit: { name: "mails", rate: { count: 4, perMs: 1_000 } } }],
};

/** The same versions for the seeds with limits. A deploy adds the limit of refunds, changes it, or removes it. */
export const limitVersions: readonly Manifest[] = undoVersions.map((one, place) => {
  const refund = place > 0 ? [{ limit: { name: "bank", concurrency: place } }] : undefined;
  const tasks = one.tasks.map((own) => {
    const uses = own.name === "refund" ? refund : taskLimits[own.name];
    return uses ? { ...own, uses } : own;
  });
  return { ...one, version: `${one.version}l`, tasks };
});

const subscribe = "placed";
const bill = { ...task("bill", "films", 2), subscribe, undo: true };
const notify = task("notify", "proofs", 2, "post");
const ledger = {
  ...task("ledger", "nightly", 2),
  subscribe,
  undo: true,
  concurrency: { key: "{account}", limit: 1, hold: true },
  keysFrom: { key: { from: "account", prefix: "account:" } },
} as const;

/** The same versions for the seeds with topics. A deploy may add a subscriber, or drop its task or only its `subscribe`. */
export const topicVersions: readonly Manifest[] = undoVersions.map((one, place) => {
  const subscribers = [
    [bill, { ...notify, subscribe }],
    [bill, ledger, notify],
    [notify],
    [bill, ledger, { ...notify, subscribe }],
  ][place];
  return { ...one, version: `${one.version}t`, tasks: [...one.tasks, ...(subscribers ?? [])] };
});

/**
 * A cluster whose feature level is capped refuses the workers of a version with limits or subscriptions. Its user
 * still deploys some of `newer`, but begins and ends with a version that has neither.
 */
export function cappedVersions(newer: readonly Manifest[]): readonly Manifest[] {
  return undoVersions.toSpliced(1, 0, ...newer.slice(0, 2));
}

export function hasTask({ tasks }: Manifest, name: string): boolean {
  return tasks.some((one) => one.name === name || (one.undo && undoName(one.name) === name));
}
