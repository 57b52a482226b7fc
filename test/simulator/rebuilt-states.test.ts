// The proof that the past is exact (X2). Digests are noted while simulated clusters run, and while the golden
// journals replay. Each state is then rebuilt from files: it has the noted digest, or is refused as gone.

import { readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { digestOf } from "../../src/core/digest.ts";
import { createState } from "../../src/core/state.ts";
import type { StoredBatch } from "../../src/journal/journal.ts";
import { listKept } from "../../src/master/storage/history/kept-snapshots.ts";
import { decodeEntries } from "../../src/master/deciding/state-machine/codec.ts";
import { foldBatch } from "../../src/master/deciding/state-machine/replay.ts";
import { SkeinError } from "../../src/protocol/errors.ts";
import { unpackBatches, untold } from "../golden/golden.ts";
import { MasterFolder } from "../point-in-time/master-folder.ts";
import { firstDataSeed } from "./data/knobs.ts";
import { firstServiceSeed } from "./services/knobs.ts";
import { firstWorkSeed } from "./work/knobs.ts";
import { applyLimits, type Knobs } from "./knobs.ts";
import { Random } from "./random.ts";
import { World } from "./world.ts";

interface Noted {
  readonly batches: StoredBatch[];
  /** By the index of a batch. */
  readonly digests: Map<number, string>;
  /** A simulated cluster is like a build with other limits, which must also read its history. */
  readonly limits: Knobs["limits"];
}

const seeds = [2, firstDataSeed, firstServiceSeed, firstWorkSeed, firstWorkSeed + 1];
const golden = join(import.meta.dirname, "../golden");
const releases = readdirSync(golden).filter((name) => name.endsWith(".journal"));

it("every noted state is rebuilt exactly or refused, for every kind of entry", async () => {
  const runs = [...seeds.map(simulated), ...releases.map(replayed)];
  let [refused, kept] = [0, 0];
  for (const [n, run] of runs.entries()) {
    const restore = applyLimits(run.limits);
    const counts = await prove(run, new Random(`proof ${n}`)).finally(restore);
    refused += counts.refused;
    kept += counts.kept;
  }
  const noted = runs.flatMap(({ batches, digests }) =>
    batches.filter(({ index }) => digests.has(index)),
  );
  const kinds = Object.fromEntries(noted.flatMap(kindsIn).map((kind) => [kind, 1]));
  expect(untold({ kinds })).toEqual([]);
  // Otherwise the deletions or the kept snapshots would have proved nothing.
  expect(Math.min(refused, kept)).toBeGreaterThan(0);
});

/** The digests are those of the simulator's checker, which applies each batch when it is stored. */
function simulated(seed: number): Noted {
  const isWorthNoting = chooser(`seed ${seed}`);
  const world = new World(seed);
  const noted: Noted = { batches: [], digests: new Map(), limits: world.knobs.limits };
  const committed = world.committed.bind(world);
  world.committed = (batch, by) => {
    committed(batch, by);
    // A journal that was put back from an older copy has lost its later batches.
    for (const { index } of noted.batches.splice(batch.index - 1)) noted.digests.delete(index);
    noted.batches.push(batch);
    if (isWorthNoting(batch)) noted.digests.set(batch.index, digestOf(world.checker.shadow));
  };
  const restore = applyLimits(world.knobs.limits);
  try {
    world.run();
  } finally {
    restore();
  }
  return noted;
}

function replayed(release: string): Noted {
  const batches = unpackBatches(readFileSync(join(golden, release)));
  const state = createState(batches[0]?.journalId ?? "");
  const digests = new Map<number, string>();
  const isWorthNoting = chooser(release);
  for (const batch of batches) {
    foldBatch(state, batch, () => {});
    if (isWorthNoting(batch)) digests.set(batch.index, digestOf(state));
  }
  return { batches, digests, limits: {} };
}

/** Chooses random batches, and the first batch with each kind of entry. */
function chooser(seed: string): (batch: StoredBatch) => boolean {
  const random = new Random(`digests of ${seed}`);
  const seen = new Set<string>();
  return (batch) => {
    const known = seen.size;
    for (const kind of kindsIn(batch)) seen.add(kind);
    return seen.size > known || random.chance(0.05);
  };
}

function kindsIn({ bytes, format }: StoredBatch): string[] {
  return decodeEntries(bytes, format).map(({ kind }) => kind);
}

async function prove({ batches, digests }: Noted, random: Random) {
  const forwards = [...digests].toSorted(([a], [b]) => a - b);
  const backwards = forwards.toReversed();
  const share = (segments: number) => Math.ceil(batches.length / segments);
  using own = await MasterFolder.of(batches, { segmentBatches: share(12), snapshotSegments: 2 });
  const kept = await listKept(join(own.dir, "history"));
  expect(await refusedOf(own, [...forwards, ...backwards])).toEqual([]);

  // Another master has other segments and snapshots, and so little space that it has pruned.
  const bytesMax = batches.reduce((sum, { encoded }) => sum + encoded.length, 0) / 4;
  const layout = { segmentBatches: share(11), snapshotSegments: 3, bytesMax };
  using other = await MasterFolder.of(batches, layout);
  const { index: first } = await (await other.states()).oldest();
  const pruned = backwards.map(([index]) => index).filter((index) => index < first);
  expect(await refusedOf(other, backwards)).toEqual(pruned);

  let refused = 0;
  for (const folder of ["history", "snapshots", "history", "history"]) {
    const names = readdirSync(join(own.dir, folder));
    rmSync(join(own.dir, folder, random.pick(names)));
    refused += (await refusedOf(own, random.chance(0.5) ? forwards : backwards)).length;
  }
  return { refused, kept: kept.length };
}

/** Asks one reader for these moments in turn, and returns the batches that it refuses. */
async function refusedOf(folder: MasterFolder, noted: readonly [number, string][]) {
  // With a real clock, the rebuild would pause on a busy machine.
  const moments = await folder.states({ now: () => 0, freeBytes: () => Infinity });
  const refused: number[] = [];
  for (const [index, digest] of noted) {
    const moment = await moments.at({ index }).catch((error: unknown) => {
      if (!(error instanceof SkeinError) || error.code !== "history_gone") throw error;
    });
    if (moment) expect([index, digestOf(moment.state)]).toEqual([index, digest]);
    else refused.push(index);
  }
  return refused;
}
