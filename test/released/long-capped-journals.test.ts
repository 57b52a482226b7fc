// While the feature level is capped, the previous release must compute the same state as this version, from the journal
// and from any snapshot. Simulated clusters write the journals, and the release's own code reads them.

import { join } from "node:path";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { digestOf } from "../../src/core/digest.ts";
import { lowestLevelCap } from "../../src/core/masters/feature-level.ts";
import { createState } from "../../src/core/state.ts";
import type { StoredBatch } from "../../src/journal/journal.ts";
import { foldBatch } from "../../src/master/deciding/state-machine/replay.ts";
import { decodeWhole, encodeSnapshot } from "../../src/master/storage/snapshots/snapshot-state.ts";
import { limits } from "../../src/protocol/limits.ts";
import { applyLimits } from "../simulator/knobs.ts";
import { endAlertsSoon } from "../simulator/alerts.ts";
import { firstSeeds, workloads } from "../simulator/workloads.ts";
import { World } from "../simulator/world.ts";
import { installRelease, previousRelease } from "./releases.ts";

const installed = installRelease(previousRelease);
afterAll(() => installed[Symbol.dispose]());

const current = { createState, digestOf, foldBatch, decodeWhole, limits };
const load = (path: string) => import(join(installed.folder, "dist", path));
const old: typeof current = {
  ...(await load("core/state.js")),
  ...(await load("core/digest.js")),
  ...(await load("master/deciding/state-machine/replay.js")),
  ...(await load("master/storage/snapshots/snapshot-state.js")),
  ...(await load("protocol/limits.js")),
};

const seedsEach = 2;
const snapshotBatches = 25;
const runs = workloads.flatMap((workload) =>
  Array.from({ length: seedsEach }, (_, n) => ({ workload, seed: firstSeeds[workload] + n })),
);

test.for(runs)(
  "the previous release reads a capped cluster: $workload, seed $seed",
  async ({ seed }) => {
    const world = new World(seed, lowestLevelCap);
    onTestFinished(applyLimits(world.knobs.limits));
    onTestFinished(endAlertsSoon());
    const oldLimits = { ...old.limits };
    Object.assign(old.limits, world.knobs.limits);
    onTestFinished(() => void Object.assign(old.limits, oldLimits));

    const batches = await cappedJournal(world);
    const state = createState(batches[0]?.journalId ?? "");
    let theirs = old.createState(state.journalId);
    for (const batch of batches) {
      foldBatch(state, batch, () => {});
      old.foldBatch(theirs, batch, () => {});
      if (batch.index % snapshotBatches !== 0) continue;
      const digest = digestOf(state);
      expect(old.digestOf(theirs), `the state after batch ${batch.index}`).toBe(digest);
      theirs = old.decodeWhole(Uint8Array.from(encodeSnapshot(state)));
      expect(old.digestOf(theirs), `the snapshot at ${batch.index}`).toBe(digest);
    }
    expect([theirs.featureLevel, old.digestOf(theirs)]).toEqual([lowestLevelCap, digestOf(state)]);
  },
);

async function cappedJournal(world: World): Promise<StoredBatch[]> {
  const batches: StoredBatch[] = [];
  const committed = world.committed.bind(world);
  world.committed = (batch, by) => {
    committed(batch, by);
    // A journal that was put back from an older copy has lost its later batches.
    batches.splice(batch.index - 1, Infinity, batch);
  };
  await world.runWithPromises();
  return batches;
}
