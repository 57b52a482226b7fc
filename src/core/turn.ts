// One turn of the leader. Requests are decided one at a time, and each entry is applied immediately, so every
// request sees the results of those before it (L1). The entries of a turn become one batch.

import type { BlobFacts } from "./data/blob-facts.ts";
import type { Effect } from "./effect.ts";
import type { Entry } from "./entry.ts";
import type { MasterMemory } from "./footprint.ts";
import { broken } from "./invariants.ts";
import { entryLevel } from "./masters/level-table.ts";
import type { Refusal } from "./refusal.ts";
import type { State, Worker } from "./state.ts";
import { noteWall } from "./wall-waits.ts";

export interface Turn {
  readonly state: State;
  readonly index: number;
  readonly term: number;
  /** The cluster time and wall-clock time of this turn's batch. */
  readonly time: number;
  readonly wall: number;
  /** The wall-clock time, ignoring forward jumps until they have persisted. Deletion by age uses this time (T4). */
  readonly believedWall: number;
  /**
   * The wall-clock time, ignoring backward jumps until they have persisted. The expiry of a name counts from this time.
   */
  readonly latestWall: number;
  /** A wait may end by the wall clock if that clock has gained at most this much on cluster time meanwhile (T1). */
  readonly wallGainMax: number;
  readonly blobs: BlobFacts;
  /** The memory of the leader and its standbys. */
  readonly memory: readonly MasterMemory[];
  /** Returns undefined while the journal, its disk and the database have room for new jobs. */
  readonly fullStorage?: (() => FullStorage | undefined) | undefined;
  /** The jobs in the state take space that the archive needs, so finished ones are retired early (A12). */
  readonly isArchiveCrowded?: boolean | undefined;
  /** Whether the worker has yet to report that its drain has stopped its app. */
  readonly runsApp?: ((worker: Worker) => boolean) | undefined;
  readonly entries: Entry[];
  readonly effects: Effect[];
  /** The work spent on sweeping stopped jobs in this turn, measured in tasks. */
  swept: number;
  /** The `apply` function. It is injected so that commands do not have to import it. */
  readonly fold: (state: State, entry: Entry, effects: Effect[]) => void;
}

export interface FullStorage {
  readonly refusal: Refusal;
  /** Whether queues with a small backlog still accept new jobs. */
  readonly hasReserve: boolean;
}

export interface BatchPosition {
  readonly index: number;
  readonly term: number;
  readonly time: number;
  readonly wall: number;
}

/** Advances the state to a batch, before the batch's entries are applied. */
export function openBatch(state: State, at: BatchPosition): void {
  noteWall(state, at);
  const ended = at.term > state.term && state.elections.at(-1);
  if (ended) ended.lastWall = state.wall;
  state.index = at.index;
  state.term = at.term;
  state.time = Math.max(state.time, at.time);
  state.wall = at.wall;
}

/** Adds an entry to the batch and applies it to the state. Every master must be able to read it (L11). */
export function emit(turn: Turn, entry: Entry): void {
  const needed = entryLevel(entry);
  const { featureLevel } = turn.state;
  if (needed > featureLevel) {
    broken(`${entry.kind} v${entry.v} needs feature level ${needed}, not ${featureLevel}`);
  }
  if (turn.entries.length === 0) openBatch(turn.state, turn);
  turn.entries.push(entry);
  turn.fold(turn.state, entry, turn.effects);
}
