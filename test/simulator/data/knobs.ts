// The parameters of a seed with blobs. Such seeds have a range of their own, so that a change here leaves the
// histories of all other seeds alone.

import type { BlobRef } from "../../../src/worker/data/ports.ts";
import type { Knobs } from "../knobs.ts";
import type { Random } from "../random.ts";

export const firstDataSeed = 1_000_001;

/** From here on, each master has a disk of its own for blobs, and places.ts destroys machines. */
export const firstPlaceSeed = 1_500_001;

export interface DataKnobs {
  /** The masters take copies, so a new result always has a second place. */
  readonly mastersHaveRoom: boolean;
  readonly diskBytes: number;
  /** The longest time for half of a transfer. */
  readonly stepMs: number;
  readonly transferFails: number;
  readonly probeFails: number;
  readonly losesData: boolean;
  /** Blobs that many tasks make, and the share of the results that are among them. */
  readonly common: readonly string[];
  readonly commonShare: number;
  readonly userMs: number;
}

export function drawDataKnobs(random: Random, { profile }: Knobs): DataKnobs {
  return {
    mastersHaveRoom: random.chance(0.75),
    diskBytes: random.pick([2e6, 6e6, 1e9]),
    stepMs: random.pick([5, 200, 2_000]),
    transferFails: random.pick([0, 0.03, 0.2]),
    probeFails: random.pick([0, 0, 0.2]),
    losesData: profile === "everything" && random.chance(0.6),
    common: Array.from({ length: random.pick([1, 3, 8]) }, () => random.hex(64)),
    commonShare: random.pick([0.2, 0.9]),
    userMs: random.pick([300, 2_000]),
  };
}

/** Gives blobs enough workers to move between, and shortens the waits of hours. */
export function withData(knobs: Knobs, random: Random): Knobs {
  const waits = {
    uploadKeptMs: 15_000,
    inputGoneMs: 30_000,
    resultsKeptMs: 10_000,
    payloadGraceMs: 3_000,
  };
  const workers = random.between(2, 5);
  const limits = { ...knobs.limits, ...waits };
  return { ...knobs, workers, limits, readMs: 0, damage: false, corruption: false };
}

/** Machines go away in these seeds, so tasks may be lost. A lost worker is soon forgotten. */
export function withPlaces(knobs: Knobs, random: Random): Knobs {
  const limits = { ...knobs.limits, lostWorkerMs: 15_000, repairAfterMs: 5_000, brakeMs: 5_000 };
  const size = { workers: random.between(1, 4), masters: random.pick([1, 2, 3, 3]) };
  // The operator replaces machines only while the cluster is well, so half of the seeds leave it time for that.
  const rarer = random.pick([1, 5]);
  const rates = Object.entries(knobs.rates).map(([kind, ms]) => [kind, ms * rarer]);
  // The entries have the keys of the rates.
  const slowed = Object.fromEntries(rates) as Knobs["rates"];
  return { ...knobs, ...size, profile: "everything", faultsMs: 120_000, limits, rates: slowed };
}

/** A simulated blob has no bytes. Its size follows from its hash. */
export function blobOf(hash: string): BlobRef {
  return { hash, size: 100_000 + 1_000 * Number.parseInt(hash.slice(0, 2), 16) };
}
