// One master's disk: its archive and its snapshots. It stands in for snapshot-keeper.ts, but takes snapshots
// at any index up to the archive's watermark.

import { createState, type State } from "../../src/core/state.ts";
import {
  DigestWitness,
  foldBatch,
  type DigestCheck,
} from "../../src/master/deciding/state-machine/replay.ts";
import type { Refolded } from "../../src/master/masters/leading/disputes.ts";
import { decodeWhole, encodeSnapshot } from "../../src/master/storage/snapshots/snapshot-state.ts";
import { decodeSnapshot } from "../../src/master/storage/snapshots/snapshots.fixture.ts";
import { exempt } from "../exemptions.ts";
import { SimArchive } from "./archive.ts";
import { digestOf } from "./check-state.ts";
import { batchesAfter } from "./store.ts";
import type { World } from "./world.ts";

export interface SnapshotFile {
  readonly index: number;
  readonly digest: string;
  readonly bytes: Uint8Array;
}

export class SimDisk {
  readonly archive: SimArchive;
  /** The two newest, by index. */
  snapshots: readonly SnapshotFile[] = [];
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
    this.archive = new SimArchive(world);
  }

  get newest(): SnapshotFile | undefined {
    return this.snapshots.at(-1);
  }

  /** The state of the newest snapshot up to an index, or none. */
  load(indexMax: number): State | undefined {
    const file = this.snapshots.findLast(({ index }) => index <= indexMax);
    return file && decodeSnapshot(file);
  }

  /** Copies what catch-up.ts does: the snapshots, and the archive only if there is none. */
  copy(other: SimDisk): void {
    if (this.archive.added === 0) this.archive.copy(other.archive);
    this.snapshots = other.snapshots.filter(({ index }) => index <= other.archive.watermark);
  }

  /** Saves the disk's content, and returns a function that restores it. */
  copied(): () => void {
    const { snapshots } = this;
    const archive = this.archive.copied();
    return () => {
      this.snapshots = snapshots;
      archive();
    };
  }

  /** Folds, verifies and stores a snapshot. Returns undefined if there is nothing to fold. */
  makeSnapshot(): SnapshotFile | undefined {
    const { random, store, calm } = this.#world;
    const from = this.newest?.index ?? 0;
    const { watermark } = this.archive;
    if (watermark <= from + (calm ? 50 : 2) || from < store.trimmed) return undefined;
    const whole = random.disk.chance(0.5);
    const upTo = whole ? watermark : random.disk.between(from + 1, watermark);
    const state = this.load(Infinity) ?? createState(store.journalId);
    const witness = this.#witness();
    for (const batch of batchesAfter(store, store.journalId, from, upTo)) {
      foldBatch(state, batch, witness.check);
    }
    if (witness.last) return undefined;
    return this.#keep(state);
  }

  /** The digest in a batch, and that of the state before it (snapshot-keeper.ts). */
  refold(index: number): Refolded | Error {
    const { store } = this.#world;
    const state = this.load(index - 1) ?? createState(store.journalId);
    if (state.index < store.trimmed) return new Error("no snapshot reaches that batch");
    const witness = this.#witness();
    let found: Refolded | undefined;
    const check: DigestCheck = (at, batch, recorded) => {
      if (batch === index) found = { own: digestOf(at), recorded };
      else witness.check(at, batch, recorded);
    };
    for (const batch of batchesAfter(store, store.journalId, state.index, index)) {
      foldBatch(state, batch, check);
    }
    return found ?? new Error("there is no digest in that batch");
  }

  #witness(): DigestWitness {
    return new DigestWitness(({ index, own, recorded }) => {
      const excused = exempt("corrupt memory", this.#world.corruption !== undefined);
      this.#world.check(
        excused,
        `same state: a fold gives ${own} before batch ${index}, not ${recorded}`,
      );
    });
  }

  /** Stores a snapshot that was taken from a master's memory. */
  keepMemory(bytes: Uint8Array): SnapshotFile | undefined {
    const state = decodeWhole(bytes);
    if (!this.archive.flush(state.index)) return undefined;
    return this.#keep(state);
  }

  #keep(state: State): SnapshotFile {
    const world = this.#world;
    const own = digestOf(state);
    world.packer.pack(state);
    const file = { index: state.index, digest: own, bytes: encodeSnapshot(state) };
    const loaded = decodeSnapshot(file);
    world.replicas.stands(loaded, "a loaded snapshot");
    world.checker.sound(loaded, "a loaded snapshot");
    this.snapshots = [...this.snapshots.slice(-1), file];
    return file;
  }
}
