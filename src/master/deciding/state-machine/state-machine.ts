// This master's copy of the state, along with the hash of its last batch, its digest cache and the cluster
// clock. The leader and every standby each have one.

import { dropStaleTimers } from "../../../core/arm-timers.ts";
import { levelRaise } from "../../../core/masters/feature-level.ts";
import { digest, digestAhead, renewDigestMemory, type DigestMemory } from "../../../core/digest.ts";
import type { Effect } from "../../../core/effect.ts";
import type { Entry, ProcessId } from "../../../core/entry.ts";
import type { State } from "../../../core/state.ts";
import type { BatchPosition } from "../../../core/turn.ts";
import { encodeBatch } from "../../../journal/batch.ts";
import { checkNext } from "../../../journal/chain.ts";
import type { EncodedBatch, StoredBatch } from "../../../journal/journal.ts";
import type { Clock } from "../../../lib/clock.ts";
import type { Log } from "../../../lib/log.ts";
import { limits } from "../../../protocol/limits.ts";
import type { FeatureLevels, StorageIdentity } from "../../../protocol/model/cluster.ts";
import { encodeAtLevel } from "./codec.ts";
import { entriesOfStorage } from "./lost-commits-alert.ts";
import { createDigestCheck, foldBatch, type DigestCheck } from "./replay.ts";

export interface MasterIdentity {
  readonly id: string;
  readonly incarnation: string;
  readonly addresses: readonly string[];
  /** The feature levels that this master can read and write. */
  readonly levels: FeatureLevels;
  readonly process?: ProcessId;
}

/** The state exactly as of a durable batch. */
export interface LoadedState {
  readonly state: State;
  readonly hash: string;
  /** Index of a batch whose digest differs from that of the rebuilt state, or 0. */
  readonly disputedIndex: number;
}

export class StateMachine {
  #state: State;
  #hash: string;
  #memory: DigestMemory;
  #check: DigestCheck;
  #disputedIndex: number;
  #differs = false;
  /** The term of the last rebuild. One per term is enough, because the leader would repeat its digest. */
  #foldedIn = -1;
  /** The term of the batch being folded. */
  #term = 0;
  #digestIndex = 0;
  #digestTime = 0;
  /** The number of timers when they were last rebuilt from the state. */
  #timers: number;
  /** Cluster time advances from this point by the monotonic clock (T1). */
  #timeBase: { readonly time: number; readonly at: number };
  readonly #clock: Clock;
  readonly #log: Log;

  constructor(loaded: LoadedState, clock: Clock, log: Log) {
    this.#clock = clock;
    this.#log = log;
    this.#state = loaded.state;
    this.#hash = loaded.hash;
    this.#disputedIndex = loaded.disputedIndex;
    this.#foldedIn = loaded.state.term;
    this.#memory = renewDigestMemory(loaded.state);
    this.#check = this.#checkDigests();
    this.#timers = loaded.state.timers.heap.length;
    this.#timeBase = { time: loaded.state.time, at: clock.now() };
  }

  get state(): State {
    return this.#state;
  }

  /** Index of a batch whose digest differs from this state's even after a rebuild, or 0. */
  get disputedIndex(): number {
    return this.#disputedIndex;
  }

  /** A digest in the journal differed from this state's, so the state must be rebuilt (L10). */
  get differs(): boolean {
    return this.#differs;
  }

  adopt(loaded: LoadedState): void {
    this.#state = loaded.state;
    this.#hash = loaded.hash;
    this.#disputedIndex = loaded.disputedIndex;
    this.#foldedIn = loaded.state.term;
    this.#memory = renewDigestMemory(loaded.state);
    this.#check = this.#checkDigests();
    this.#differs = false;
    this.#timers = loaded.state.timers.heap.length;
    this.proceed();
  }

  /** Cluster time now, in ms. */
  time(): number {
    const passed = Math.floor(this.#clock.now() - this.#timeBase.at);
    return Math.max(this.#state.time, this.#timeBase.time + passed);
  }

  /** Restarts cluster time from the last batch. The time since that batch does not count. */
  proceed(): void {
    this.#timeBase = { time: this.#state.time, at: this.#clock.now() };
  }

  /** Folds the next batch in. @throws JournalHalt when it is not the next one. */
  fold(batch: StoredBatch): readonly Effect[] {
    const { journalId, index, term } = this.#state;
    checkNext(journalId, { index, term, hash: this.#hash, batchId: "" }, batch);
    this.#term = batch.term;
    let effects: readonly Effect[] = [];
    foldBatch(this.#state, batch, this.#check, (seen) => {
      effects = seen;
    });
    this.#hash = batch.hash;
    this.#timers = dropStaleTimers(this.#state, this.#timers);
    this.digestAhead();
    this.proceed();
    return effects;
  }

  /** Records that the batch, which the state already contains, is now durable. */
  appended(batch: EncodedBatch): void {
    this.#hash = batch.hash;
  }

  encode(at: BatchPosition, entries: readonly Entry[], batchId: string): EncodedBatch {
    const { index, term, time, wall } = at;
    const { journalId, featureLevel } = this.#state;
    const { format, bytes } = encodeAtLevel(entries, featureLevel);
    return encodeBatch({
      journalId,
      index,
      term,
      batchId,
      previousHash: this.#hash,
      time,
      wall,
      format,
      bytes,
    });
  }

  /** Encodes this master's `elected` for the next term, as the next batch. */
  elected(
    identity: MasterIdentity,
    storage: StorageIdentity,
    wall: number,
    batchId: string,
  ): EncodedBatch {
    const { index, time } = this.#state;
    const term = this.#state.term + 1;
    const { id, incarnation, levels, process } = identity;
    const addresses = [...identity.addresses];
    const who = {
      id,
      incarnation,
      addresses,
      levels,
      ...(process === undefined ? {} : { process }),
    };
    const entry = { kind: "elected", v: 1, term, ...who, digest: this.digest() } as const;
    // A lone master receives no hello that would raise the feature level. Raising it in this batch costs no extra append.
    const raise = levelRaise(this.#state, identity);
    const raised = { ...this.#state, featureLevel: raise[0]?.level ?? this.#state.featureLevel };
    const entries = [entry, ...raise, ...entriesOfStorage(raised, storage, wall)];
    return this.encode({ index: index + 1, term, time, wall }, entries, batchId);
  }

  isLedBy({ id, incarnation }: MasterIdentity): boolean {
    const { leader } = this.#state;
    return leader?.id === id && leader.incarnation === incarnation;
  }

  digest(): string {
    return digest(this.#state, this.#memory);
  }

  /** Whether this batch should carry a digest. If so, the caller must emit one. */
  digestDue({ index, time }: Pick<BatchPosition, "index" | "time">): boolean {
    const batches = index - this.#digestIndex;
    const quiet = time - this.#digestTime < limits.digestMs;
    if (batches < limits.digestBatches && (quiet || batches < 2)) return false;
    this.#digestIndex = index;
    this.#digestTime = time;
    return true;
  }

  /** Computes part of the next digest early, so that it does not stall the loop. */
  digestAhead(): void {
    digestAhead(this.#state);
  }

  #checkDigests(): DigestCheck {
    const differs = (index: number, own: string, recorded: string) => {
      this.#log.error("state digest mismatch", { index, own, recorded });
      if (this.#disputedIndex > 0 && this.#foldedIn === this.#term) this.#disputedIndex = index;
      else this.#differs = true;
    };
    return createDigestCheck(differs, this.#memory, () => {
      if (this.#disputedIndex > 0) this.#log.info("state digest verified");
      this.#disputedIndex = 0;
    });
  }
}
