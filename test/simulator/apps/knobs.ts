// The parameters of a seed with an app, and the versions of that app.

import type { Manifest, ManifestTask } from "../../../src/protocol/model.ts";
import type { Knobs } from "../knobs.ts";
import { plainSpec } from "../plans.ts";
import type { Random } from "../random.ts";

export const firstAppSeed = 6_000_001;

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
    },
  };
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

export const firstVersion = version("v1", 2, ["refund", "legacy"]);
/** It is deployed when the faults are over, so that no job waits for its name forever. */
export const wholeVersion = version("v4", 2, ["refund", "legacy", "fresh"]);
export const versions: readonly Manifest[] = [
  firstVersion,
  version("v2", 3, ["refund", "fresh"]),
  version("v3", 1, []),
  wholeVersion,
];

export function hasTask({ tasks }: Manifest, name: string): boolean {
  return tasks.some((one) => one.name === name);
}
