// Decides when the journal or the backlog has changed enough for another snapshot. A snapshot copies the entire
// backlog, so every interval grows with the last one, and the total cost stays proportional to the work.
//
// - New jobs replay about as fast as they load. So the journal may grow by half of the last snapshot.
// - Turnover is the journal that did not enlarge the state, such as that of finished jobs. It replays slowly, and
//   therefore has a lower bound.
// - Once most of a large backlog has drained, two snapshots replace the large ones, which frees their space.

import { limits } from "../../../protocol/limits.ts";

export interface PaceOptions {
  /** Journal bytes and batches after which a snapshot is made. */
  readonly everyBytes?: number | undefined;
  readonly everyBatches?: number | undefined;
  /** The growth in packed jobs after which one is made. */
  readonly everyPacked?: number | undefined;
}

export interface Backlog {
  /** The state's own estimate, which includes the jobs on disk. */
  readonly bytes: number;
  readonly packed: number;
}

/** The journal holds two spans between snapshots, and they must fit into the quota of etcd. */
const stretchMaxOnEtcd = 4;
/** Beyond that stretch, turnover is bounded by this share of the last snapshot. */
const turnoverShare = 1 / 8;
/** Replaying this many new jobs takes about two seconds, ten times as long as loading their rows. */
const packedGrowthMin = 100_000;
const drainedShare = 1 / 4;
/** A smaller snapshot is not worth replacing. */
const drainedBytesMin = 2 * limits.snapshotBytes;
/** The history's requests wait this many times as long as a large snapshot took. */
const restPerSnapshot = 10;

export class SnapshotPace {
  readonly #options: PaceOptions;
  readonly #stretchMax: number;
  #bytes = 0;
  #batches = 0;
  /** The backlog when the last snapshot was started or loaded. `packed` is its lowest value since then. */
  #base: Backlog = { bytes: 0, packed: 0 };
  /** The files of the two snapshots that are kept, newest first. */
  #kept: readonly { readonly fileBytes: number; readonly stateBytes: number }[] = [];
  /** The factors by which the intervals exceed those of a small state. */
  #stretch = { all: 1, turnover: 1 };
  #restsUntil = -Infinity;
  #isUnwritten = false;

  constructor(options: PaceOptions, engine: string) {
    this.#options = options;
    this.#stretchMax = engine === "etcd" ? stretchMaxOnEtcd : Infinity;
  }

  /** `olderBytes` is the size of the other snapshot on disk. */
  loaded(backlog: Backlog, fileBytes: number, olderBytes: number): void {
    this.#base = backlog;
    this.#stretchFor(fileBytes);
    this.#kept = [
      { fileBytes, stateBytes: backlog.bytes },
      { fileBytes: olderBytes, stateBytes: olderBytes },
    ];
  }

  begun(backlog: Backlog): void {
    [this.#bytes, this.#batches, this.#base] = [0, 0, backlog];
    this.#isUnwritten = true;
  }

  written(fileBytes: number, beganAt: number, now: number): void {
    this.#isUnwritten = false;
    this.#kept = [{ fileBytes, stateBytes: this.#base.bytes }, ...this.#kept.slice(0, 1)];
    this.#stretchFor(fileBytes);
    const isLarge = fileBytes > limits.snapshotBytes;
    this.#restsUntil = isLarge ? now + (now - beganAt) * restPerSnapshot : -Infinity;
  }

  #stretchFor(fileBytes: number): void {
    const units = fileBytes / limits.snapshotBytes;
    const all = Math.min(this.#stretchMax, Math.max(1, units / 2));
    const turnover = Math.min(all, Math.max(stretchMaxOnEtcd, units * turnoverShare));
    this.#stretch = { all, turnover };
  }

  /** A history that is smaller than the backlog would otherwise request one snapshot after another. */
  isResting(now: number): boolean {
    return now < this.#restsUntil;
  }

  /** Counts a batch, and returns whether a snapshot is due. */
  appended(bytes: number, backlog: Backlog): boolean {
    this.#bytes += bytes;
    this.#batches++;
    const { everyBytes = limits.snapshotBytes, everyBatches = limits.snapshotBatches } =
      this.#options;
    const turnover = this.#bytes - Math.max(0, backlog.bytes - this.#base.bytes);
    const share = Math.max(turnover / everyBytes, this.#batches / everyBatches);
    return share >= this.#stretch.turnover || this.isOutdated(backlog);
  }

  /** Whether the backlog has changed so much that a snapshot is due even if no further batch follows. */
  isOutdated({ bytes, packed }: Backlog): boolean {
    const { everyBytes = limits.snapshotBytes } = this.#options;
    if (this.#bytes >= everyBytes * this.#stretch.all) return true;
    if (packed < this.#base.packed) this.#base = { bytes: this.#base.bytes, packed };
    const least = this.#base.packed;
    if (packed - least >= (this.#options.everyPacked ?? Math.max(packedGrowthMin, least / 2)))
      return true;
    // A failed snapshot is retried on a timer.
    if (this.#isUnwritten) return false;
    for (const { fileBytes, stateBytes } of this.#kept)
      if (fileBytes >= drainedBytesMin && bytes < stateBytes * drainedShare) return true;
    return false;
  }
}
