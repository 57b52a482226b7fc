// Resolves a time or a batch index to a point in time (X8), and returns the state at that point, together with the time
// that had elapsed since the last batch (X6). Every point-in-time query gets its states from here.

import type { State } from "../../core/state.ts";
import type { StoredBatch } from "../../journal/journal.ts";
import { availableMemory } from "../../lib/capacity.ts";
import { isoTime } from "../../lib/clock.ts";
import { SkeinError } from "../../protocol/errors.ts";
import type { AsOf, When } from "../../protocol/point-in-time/as-of.ts";
import type { HistoryPoint } from "../storage/history/reach.ts";
import { decodeEntries } from "../deciding/state-machine/codec.ts";
import { HistoryFiles } from "./history-files.ts";
import { firstAfter, outOfReach, type Sources } from "./out-of-reach.ts";
import type { PointInTimeOwner, Present } from "./questions.ts";
import { Rebuilder, type BatchVisitor, type RebuiltState, type Machine } from "./rebuilder.ts";
import { ReplayBases } from "./starts.ts";

export interface HistoricalState {
  readonly state: State;
  /** Cluster time and clock time at the point in time, which may be later than the state's last batch (X6). */
  readonly time: number;
  readonly wall: number;
  readonly asOf: AsOf;
}

export interface Visitor extends BatchVisitor {
  begin?(historical: HistoricalState): void;
}

/** A client's clock may be ahead by this much, so that its "now" is not refused as the future. */
const aheadMs = 5_000;
/** A shorter silence before an election is an ordinary failover. */
const silenceMs = 10_000;

const thisMachine: Machine = {
  now: () => performance.now(),
  freeBytes: () => availableMemory() + process.memoryUsage.rss(),
};

export class HistoricalStates {
  readonly #owner: PointInTimeOwner;
  readonly #files: HistoryFiles;
  readonly #sources: Sources;
  readonly #rebuilder: Rebuilder;
  #present: Present = { index: 0, wall: 0, isCurrent: true };

  constructor(owner: PointInTimeOwner, machine = thisMachine) {
    this.#owner = owner;
    this.#files = new HistoryFiles(owner);
    this.#sources = { master: owner.master, files: this.#files, starts: new ReplayBases(owner) };
    this.#rebuilder = new Rebuilder(this.#sources, machine);
  }

  get present(): Present {
    return this.#present;
  }

  /** Lists the files again. Each question begins with this. */
  async refresh(present: Present): Promise<void> {
    this.#present = present;
    this.#rebuilder.refresh();
    this.#sources.starts.refresh();
    await this.#files.refresh();
  }

  /** The caller must not change the state, which is valid until the next call. */
  async at(when: When): Promise<HistoricalState> {
    return this.#momentOf(await this.#rebuilder.rebuild(await this.#indexOf(when)), when);
  }

  /** Like `at`, but the caller may change the state. */
  async take(when: When): Promise<HistoricalState> {
    const historical = await this.at(when);
    this.#rebuilder.release();
    return historical;
  }

  /** Rebuilds the state at `since`, and passes every batch up to `until` to the visitor. */
  async walk(since: When, until: When, visitor: Visitor): Promise<HistoricalState> {
    const [first, last] = [await this.#indexOf(since), await this.#indexOf(until)];
    if (last < first) {
      throw new SkeinError("bad_request", "The time range ends before it begins.", {
        hint: "Specify the earlier time first.",
      });
    }
    const held = await this.#rebuilder.rebuild(first);
    if (visitor.begin) visitor.begin(await this.#momentOf(held, since));
    await this.#rebuilder.advance(held, last, visitor);
    return this.#momentOf(held, until);
  }

  /** The first point in time that can be rebuilt. */
  async oldest(): Promise<HistoryPoint> {
    const first = await firstAfter(this.#sources, 0);
    if (first) return first;
    throw await outOfReach(this.#sources, 0);
  }

  async #indexOf(when: When): Promise<number> {
    const present = this.#present;
    if ("index" in when) {
      if (when.index <= present.index) return when.index;
      throw inFuture(`Batch ${when.index}`, `the newest batch is ${present.index}`);
    }
    if (when.wall > present.wall + aheadMs) {
      throw inFuture(
        isoTime(when.wall),
        `${this.#owner.master}'s clock shows ${isoTime(present.wall)}`,
      );
    }
    const index = await this.#files.indexAt(when.wall);
    if (index === undefined) throw await outOfReach(this.#sources, 0);
    if (index >= present.index) return present.index;
    // A missing batch may have been made before that time.
    if (this.#files.has(index + 1)) return index;
    throw await outOfReach(this.#sources, index + 1);
  }

  async #momentOf({ state, witness }: RebuiltState, when: When): Promise<HistoricalState> {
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
      time: isoTime(wall),
      batch: state.index,
      recorded: isoTime(state.wall),
      ...(isSilent &&
        silentUntil - state.wall > silenceMs && { silentUntil: isoTime(silentUntil) }),
      ...(differs && {
        contradiction: `The history on ${this.#owner.master} contradicts the journal at batch ${differs.index}.`,
      }),
    };
    return { state, time, wall, asOf };
  }
}

function isElection({ bytes, format }: StoredBatch): boolean {
  return decodeEntries(bytes, format).some(({ kind }) => kind === "elected");
}

function inFuture(what: string, present: string): SkeinError {
  return new SkeinError("bad_request", `${what} is in the future: ${present}.`, {
    hint: "Specify an earlier time, or omit it to see the current state.",
  });
}
