// Rebuilds the state after a batch, from a snapshot and the batches after it (X2). It keeps one state in memory.
// A later batch continues from that state, and an earlier one starts from a snapshot again.
//
// - A state is exact or refused. Batches must form one hash chain, and a snapshot must agree with its own batch.
// - If a snapshot is unusable, an older one serves, as long as no batch between them is missing.
// - A state may take a share of the free memory. That is checked before it is loaded, and while it grows.

import type { Effect } from "../../core/effect.ts";
import type { Entry } from "../../core/entry.ts";
import { bytesOfState } from "../../core/footprint.ts";
import type { State } from "../../core/state.ts";
import type { StoredBatch } from "../../journal/journal.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { pastLimits } from "../../protocol/limits/past.ts";
import { count, sizeText } from "../../text/format.ts";
import { DigestWitness, foldBatch } from "../deciding/state-machine/replay.ts";
import { closeState, objectBytesDefault } from "../storage/spill/disk-spill.ts";
import { outOfReach, type Sources } from "./out-of-reach.ts";
import type { Start } from "./starts.ts";

export interface BatchVisitor {
  /** Called before the entry is applied. */
  entry?(state: State, entry: Entry, batch: StoredBatch): void;
  /** Called after the whole batch is applied. */
  batch?(state: State, batch: StoredBatch, effects: readonly Effect[]): void;
}

export interface RebuiltState {
  readonly state: State;
  readonly witness: DigestWitness;
  /** The hash of the state's last batch, if the history has that batch. */
  hash: string | undefined;
}

export interface Machine {
  /** A monotonic clock, in ms. */
  now(): number;
  /** The memory that would be free without this process. */
  freeBytes(): number;
}

/** Applying this many batches is probably faster than loading a snapshot. */
const nearBatches = 2_000;
/** The least memory per byte of a snapshot, up to the size from which waiting jobs stay on disk. */
const loadFactor = 2;
/** After this share of a question's time, a rebuild pauses, so that the master does not end the process. */
const pauseShare = 0.75;

export class Rebuilder {
  readonly #sources: Sources;
  readonly #machine: Machine;
  #held: RebuiltState | undefined;
  #freeBytes = Infinity;
  #pauseAt = Infinity;

  constructor(sources: Sources, machine: Machine) {
    this.#sources = sources;
    this.#machine = machine;
  }

  /** Each question begins with this. */
  refresh(): void {
    this.#freeBytes = this.#machine.freeBytes();
    this.#pauseAt = this.#machine.now() + pastLimits.pastAnswerMs * pauseShare;
  }

  /** Hands ownership of the state to its last user, who may then change it. */
  release(): void {
    this.#held = undefined;
  }

  async rebuild(index: number): Promise<RebuiltState> {
    // Each round that fails has found a file or a batch to be unusable, which the next round avoids.
    for (;;) {
      const held = await this.#startFor(index);
      if (!held) continue;
      await this.#apply(held, index, undefined);
      if (held.state.index === index) return held;
    }
  }

  /** Continues from the state that `rebuild` has just returned, and passes every batch to the visitor. */
  async advance(held: RebuiltState, index: number, visitor: BatchVisitor): Promise<void> {
    const { files } = this.#sources;
    if (files.reach(held.state.index) >= index) await this.#apply(held, index, visitor);
    if (held.state.index === index) return;
    throw await outOfReach(this.#sources, files.reach(held.state.index) + 1);
  }

  /** Undefined if the best start has turned out to be unusable. */
  async #startFor(index: number): Promise<RebuiltState | undefined> {
    const { files, starts } = this.#sources;
    // A snapshot whose own batch is missing is not a valid point in time: after a restore, the cluster never had that
    // state.
    const leads = (from: number) => from <= index && files.reach(from) >= index && files.has(index);
    const from = this.#held && leads(this.#held.state.index) ? this.#held.state.index : -Infinity;
    if (index - from <= nearBatches) return this.#held;
    const start = (await starts.all()).findLast((each) => each.index <= index);
    if (start && from >= start.index) return this.#held;
    // An older start would need the same batches, and more.
    if (!start || !leads(start.index)) throw await outOfReach(this.#sources, index);
    // The old state must be gone before the new one needs the memory.
    if (this.#held) closeState(this.#held.state);
    this.#held = undefined;
    return this.#load(start);
  }

  async #load(start: Start): Promise<RebuiltState | undefined> {
    const { files, starts } = this.#sources;
    this.#checkMemory(Math.min(start.size, objectBytesDefault) * loadFactor);
    // The file's size does not show how much of it is waiting jobs, so measure the memory.
    const before = process.memoryUsage.rss();
    const state = await starts.load(start, () =>
      this.#checkMemory(process.memoryUsage.rss() - before),
    );
    if (!state) return undefined;
    this.#checkMemory(bytesOfState(state));
    const own = await files.batch(start.index);
    if (!own || own.wall === state.wall) {
      return { state, witness: new DigestWitness(), hash: own?.hash };
    }
    // The snapshot is left over from batches that were rolled back.
    closeState(state);
    starts.leaveOut(start);
    return undefined;
  }

  /** Applies batches up to `index`, or up to the first that is missing or does not fit. */
  async #apply(
    held: RebuiltState,
    index: number,
    visitor: BatchVisitor | undefined,
  ): Promise<void> {
    const { files } = this.#sources;
    const { state } = held;
    const from = state.index;
    // If anything throws, the state may be in the middle of a batch.
    this.#held = undefined;
    for await (const run of files.runs(from + 1, index)) {
      if (!this.#applyRun(held, run, visitor)) {
        files.breakAt(state.index + 1);
        break;
      }
      if (visitor || state.index === index || this.#machine.now() < this.#pauseAt) continue;
      this.#held = held;
      throw this.#paused(index - state.index);
    }
    this.#held = held;
  }

  /** Returns false at a batch that does not continue the state. */
  #applyRun(
    held: RebuiltState,
    run: Iterable<StoredBatch>,
    visitor: BatchVisitor | undefined,
  ): boolean {
    const { state, witness } = held;
    for (const batch of run) {
      const isNext = batch.index === state.index + 1 && batch.journalId === state.journalId;
      if (!isNext || batch.previousHash !== (held.hash ?? batch.previousHash)) return false;
      const seen =
        visitor?.batch && ((effects: readonly Effect[]) => visitor.batch?.(state, batch, effects));
      const before = visitor?.entry && ((entry: Entry) => visitor.entry?.(state, entry, batch));
      foldBatch(state, batch, witness.check, seen, before);
      held.hash = batch.hash;
      this.#checkMemory(bytesOfState(state));
    }
    return true;
  }

  #checkMemory(bytes: number): void {
    if (bytes <= this.#freeBytes * pastLimits.pastMemoryShare) return;
    const has = `${this.#sources.master} may use only half of its ${sizeText(this.#freeBytes)} of free memory`;
    throw new SkeinError("too_large", `That state needs at least ${sizeText(bytes)}, and ${has}.`, {
      hint: "Query another master with --url.",
    });
  }

  #paused(batchesLeft: number): SkeinError {
    const left = `${count(batchesLeft)} batches remain`;
    const message = `Master ${this.#sources.master} is still rebuilding that state: ${left}.`;
    return new SkeinError("overloaded", message, {
      hint: "Retry within a minute to resume the rebuild.",
      retryAfter: 1,
    });
  }
}
