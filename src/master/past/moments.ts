// Rebuilds the state of a moment from a snapshot and the batches after it (X2). It keeps one state in memory.
// A later moment continues from that state, and an earlier one starts from a snapshot again.

import { join } from "node:path";
import type { Effect } from "../../core/effect.ts";
import type { Entry } from "../../core/entry.ts";
import { createState, type State } from "../../core/state.ts";
import { checkNext, headOf } from "../../journal/chain.ts";
import type { StoredBatch } from "../../journal/journal.ts";
import { SkeinError } from "../../protocol/errors.ts";
import type { AsOf, When } from "../../protocol/past/as-of.ts";
import { decodeEntries } from "../replica/codec.ts";
import { DigestWitness, foldBatch } from "../replica/replay.ts";
import { decodeSnapshot } from "../snapshots/snapshot-state.ts";
import { latestUsable, listSnapshots } from "../snapshots/snapshots.ts";
import { HistoryFiles } from "./history-files.ts";
import type { PastOwner, Present } from "./questions.ts";

export interface Moment {
  readonly state: State;
  /** Cluster time and clock time at the moment, which may be later than the state's last batch (X6). */
  readonly time: number;
  readonly wall: number;
  readonly asOf: AsOf;
}

export interface Visitor {
  begin?(moment: Moment): void;
  /** Called before the entry is applied. */
  entry?(state: State, entry: Entry, batch: StoredBatch): void;
  /** Called after the whole batch is applied. */
  batch?(state: State, batch: StoredBatch, effects: readonly Effect[]): void;
}

interface Held {
  readonly state: State;
  readonly witness: DigestWitness;
  /** The state's last batch, unless the state comes straight from a snapshot. */
  last: StoredBatch | undefined;
}

/** A client's clock may be ahead by this much, so that its "now" is not refused as the future. */
const aheadMs = 5_000;
/** A shorter silence before an election is an ordinary failover. */
const silenceMs = 10_000;
/** Applying this many batches is probably faster than loading a snapshot. */
const nearBatches = 2_000;

export class Moments {
  readonly #owner: PastOwner;
  readonly #files: HistoryFiles;
  #present: Present = { index: 0, wall: 0, isCurrent: true };
  #held: Held | undefined;

  constructor(owner: PastOwner) {
    this.#owner = owner;
    this.#files = new HistoryFiles(owner.dir);
  }

  get present(): Present {
    return this.#present;
  }

  /** Lists the files again. Each question begins with this. */
  async refresh(present: Present): Promise<void> {
    this.#present = present;
    await this.#files.list();
  }

  /** The caller must not change the state, which is valid until the next call. */
  async at(when: When): Promise<Moment> {
    const index = await this.#indexOf(when);
    const held = await this.#startFor(index);
    await this.#advance(held, index, {});
    return this.#momentOf(held, when);
  }

  /** Like `at`, but the caller may change the state. */
  async take(when: When): Promise<Moment> {
    const moment = await this.at(when);
    this.#held = undefined;
    return moment;
  }

  /** Rebuilds `since`, and shows the visitor every batch up to `until`. */
  async walk(since: When, until: When, visitor: Visitor): Promise<Moment> {
    const [first, last] = [await this.#indexOf(since), await this.#indexOf(until)];
    if (last < first) {
      throw new SkeinError("bad_request", "That span ends before it begins.", {
        hint: "Give the earlier moment first.",
      });
    }
    const held = await this.#startFor(first);
    await this.#advance(held, first, {});
    if (visitor.begin) visitor.begin(await this.#momentOf(held, since));
    await this.#advance(held, last, visitor);
    return this.#momentOf(held, until);
  }

  /** One batch as it is stored, or undefined if the history lacks it. */
  batch(index: number): Promise<StoredBatch | undefined> {
    return this.#files.batch(index);
  }

  /** The first moment that can be rebuilt. */
  async oldest(): Promise<{ readonly index: number; readonly wall: number }> {
    const snapshots = await listSnapshots(this.#snapshotsDir);
    for (const index of [1, ...snapshots.map((each) => each.index).toReversed()]) {
      const batch = await this.#files.batch(index);
      if (batch) return { index, wall: batch.wall };
    }
    throw this.#gone("has no moment that can be rebuilt");
  }

  get #snapshotsDir(): string {
    return join(this.#owner.dir, "snapshots");
  }

  async #indexOf(when: When): Promise<number> {
    const present = this.#present;
    if ("index" in when) {
      if (when.index <= present.index) return when.index;
      throw inFuture(`Batch ${when.index}`, `the newest batch is ${present.index}`);
    }
    if (when.wall > present.wall + aheadMs) {
      throw inFuture(
        iso(when.wall),
        `the clock of ${this.#owner.master} shows ${iso(present.wall)}`,
      );
    }
    const index = await this.#files.indexAt(when.wall);
    if (index === undefined) throw await this.#tooEarly();
    // A missing batch may have been made before that time.
    if (index < present.index && !this.#files.covers(index, index + 1))
      throw this.#lacks(index + 1);
    return Math.min(index, present.index);
  }

  async #startFor(index: number): Promise<Held> {
    const { journalId } = this.#owner;
    const from = this.#held?.state.index ?? Infinity;
    if (this.#held && from <= index && this.#files.covers(from + 1, index)) {
      if (index - from <= nearBatches) return this.#held;
      const snapshots = await listSnapshots(this.#snapshotsDir);
      if (!snapshots.some((each) => each.index > from && each.index <= index)) return this.#held;
    }
    // The old state must be gone before the new one needs the memory.
    this.#held = undefined;
    const { found } = await latestUsable(this.#snapshotsDir, { journalId, indexMax: index });
    if (!found && !this.#files.covers(1, 1)) throw await this.#tooEarly();
    const state = found ? decodeSnapshot(found.snapshot) : createState(journalId);
    return { state, witness: new DigestWitness(), last: undefined };
  }

  async #advance(held: Held, index: number, visitor: Visitor): Promise<void> {
    const { state, witness } = held;
    // If anything throws, the state may be in the middle of a batch.
    this.#held = undefined;
    for await (const run of this.#files.runs(state.index + 1, index)) {
      for (const batch of run) {
        if (held.last) checkNext(this.#owner.journalId, headOf(held.last), batch);
        const seen =
          visitor.batch && ((effects: readonly Effect[]) => visitor.batch?.(state, batch, effects));
        const before = visitor.entry && ((entry: Entry) => visitor.entry?.(state, entry, batch));
        foldBatch(state, batch, witness.check, seen, before);
        held.last = batch;
      }
    }
    if (state.index < index) throw this.#lacks(state.index + 1);
    this.#held = held;
  }

  async #momentOf({ state, witness }: Held, when: When): Promise<Moment> {
    const present = this.#present;
    const wall =
      "wall" in when ? Math.max(state.wall, Math.min(when.wall, present.wall)) : state.wall;
    const next = wall > state.wall ? await this.#files.batch(state.index + 1) : undefined;
    // Cluster time stands still while no master leads (T1), so the next batch bounds it.
    const time = Math.min(
      state.time + wall - state.wall,
      Math.max(state.time, next?.time ?? Infinity),
    );
    const isSilent = next ? isElection(next) : wall > state.wall && !present.isCurrent;
    const silentUntil = next?.wall ?? present.wall;
    const differs = witness.last;
    const asOf: AsOf = {
      time: iso(wall),
      batch: state.index,
      recorded: iso(state.wall),
      ...(isSilent && silentUntil - state.wall > silenceMs && { silentUntil: iso(silentUntil) }),
      ...(differs && {
        contradiction: `The history of ${this.#owner.master} contradicts the journal at batch ${differs.index}.`,
      }),
    };
    return { state, time, wall, asOf };
  }

  async #tooEarly(): Promise<SkeinError> {
    return this.#gone(`begins at ${iso((await this.oldest()).wall)}`);
  }

  #lacks(index: number): SkeinError {
    return this.#gone(`lacks batch ${index}`);
  }

  #gone(what: string): SkeinError {
    return new SkeinError("history_gone", `The history of ${this.#owner.master} ${what}.`, {
      hint: "Ask for a later moment, or ask another master with --url.",
    });
  }
}

function isElection({ bytes, format }: StoredBatch): boolean {
  return decodeEntries(bytes, format).some(({ kind }) => kind === "elected");
}

function inFuture(what: string, present: string): SkeinError {
  return new SkeinError("bad_request", `${what} is in the future: ${present}.`, {
    hint: "Ask for an earlier moment, or leave the moment out to see the present.",
  });
}

function iso(wall: number): string {
  return new Date(wall).toISOString();
}
