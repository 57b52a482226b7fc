// The simulator's workloads. The range in which a seed lies selects its workload (see world.ts).

import { present } from "../../src/core/invariants.ts";
import {
  firstAppSeed,
  firstErasureSeed,
  firstOrderedKeySeed,
  firstParkingSeed,
  firstReuseSeed,
  firstRoomSeed,
  firstLimitSeed,
  firstTopicSeed,
  firstUndoSeed,
} from "./apps/knobs.ts";
import { firstDataSeed, firstPlaceSeed } from "./data/knobs.ts";
import { firstHostedSeed } from "./hosted/knobs.ts";
import { firstObjectSeed } from "./objects/knobs.ts";
import { firstRestSeed } from "./rests.ts";
import { firstServiceSeed } from "./services/knobs.ts";
import { firstSharingSeed } from "./sharing/sharing.ts";
import { firstStallSeed } from "./stalls/stalls.ts";
import { firstStreamSeed } from "./stream.ts";
import { firstAlertSeed } from "./alerts.ts";
import { firstBuildSeed } from "./work/builds.ts";
import { firstWorkSeed } from "./work/knobs.ts";
import { firstMemorySeed } from "./work/memory.ts";

/** The first seed of each workload, in ascending order. */
export const firstSeeds = {
  tasks: 1,
  "small jobs": firstStreamSeed,
  blobs: firstDataSeed,
  "blob placement": firstPlaceSeed,
  services: firstServiceSeed,
  flows: firstWorkSeed,
  builds: firstBuildSeed,
  memory: firstMemorySeed,
  alerts: firstAlertSeed,
  stalls: firstStallSeed,
  "shared slots": firstSharingSeed,
  apps: firstAppSeed,
  "limits on calls": firstLimitSeed,
  erasures: firstErasureSeed,
  topics: firstTopicSeed,
  "reused ids": firstReuseSeed,
  undos: firstUndoSeed,
  "ordered keys": firstOrderedKeySeed,
  parking: firstParkingSeed,
  "waits for room": firstRoomSeed,
  "the store": firstObjectSeed,
  "hosted workers": firstHostedSeed,
  "resting workers": firstRestSeed,
};

export type Workload = keyof typeof firstSeeds;

// `Object.keys` widens the keys to strings.
export const workloads = Object.keys(firstSeeds) as Workload[];

/** Every workload has at least this many seeds. */
export const seedsPerWorkload = 100_000;

export function workloadOf(seed: number): Workload {
  const workload = workloads.findLast((name) => firstSeeds[name] <= seed);
  return present(workload, `the workload of seed ${seed}`);
}
