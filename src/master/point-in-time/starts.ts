// The states from which a point in time can be rebuilt: the empty one, the kept snapshots, and the master's two newest
// snapshots. One that turns out to be damaged, foreign or deleted is left out until the next question.

import { join } from "node:path";
import type { State } from "../../core/state.ts";
import { isNoSpace } from "../../lib/files/no-space.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { checkRoom } from "../storage/free-space.ts";
import { listKept } from "../storage/history/kept-snapshots.ts";
import { decodeOpen } from "../storage/snapshots/snapshot-state.ts";
import { listSnapshots, openSnapshot, openZipped } from "../storage/snapshots/snapshots.ts";
import { closeState, emptyState } from "../storage/spill/disk-spill.ts";
import { diskError } from "../storage/store-error.ts";
import type { PointInTimeOwner } from "./questions.ts";

export interface Start {
  readonly kind: "empty" | "kept" | "recent";
  readonly file: string;
  readonly index: number;
  /** The size of the encoded state. */
  readonly size: number;
}

/** A smaller snapshot may use the disk's reserve, because a full disk is a reason to run a point-in-time query. */
const uncheckedBytesMax = 16 * 2 ** 20;
const chunksPerCheck = 64;

const empty: Start = { kind: "empty", file: "", index: 0, size: 0 };

export class ReplayBases {
  readonly #owner: PointInTimeOwner;
  readonly #unusable = new Set<string>();
  #all: readonly Start[] | undefined;

  constructor(owner: PointInTimeOwner) {
    this.#owner = owner;
  }

  refresh(): void {
    this.#unusable.clear();
    this.#all = undefined;
  }

  /** Oldest first. Of two with one index, the one that is not compressed comes last. */
  async all(): Promise<readonly Start[]> {
    if (this.#all) return this.#all;
    const { dir } = this.#owner;
    // A snapshot is kept before it is deleted, so this order misses none.
    const recent = await listSnapshots(join(dir, "snapshots"));
    const kept = await listKept(join(dir, "history"));
    const all: Start[] = [
      empty,
      ...kept.map((each) => ({ kind: "kept" as const, ...each })),
      ...recent.map((each) => ({ kind: "recent" as const, ...each })),
    ];
    const usable = all.filter(({ file }) => !this.#unusable.has(file));
    return (this.#all = usable.sort((a, b) => a.index - b.index));
  }

  /**
   * Undefined if the file does not hold the state that its name promises. It is then left out.
   * `checkMemory` is called as the state grows, and may refuse it with `too_large`.
   */
  async load(start: Start, checkMemory: () => void): Promise<State | undefined> {
    const { dir, journalId } = this.#owner;
    if (start.kind === "empty") return emptyState(journalId, { dir });
    if (start.kind === "kept" && start.size > uncheckedBytesMax)
      await checkRoom(dir, start.size, "that state");
    const state = await decode(start, dir, checkMemory).catch((error: unknown) => {
      if (error instanceof SkeinError && error.code === "too_large") throw error;
      if (isNoSpace(error)) throw diskError(error, "That state cannot be unpacked");
    });
    if (state && state.journalId === journalId && state.index === start.index) return state;
    if (state) closeState(state);
    this.leaveOut(start);
    return undefined;
  }

  leaveOut({ file }: Start): void {
    this.#unusable.add(file);
    // The master may have deleted the file for a newer one.
    this.#all = undefined;
  }
}

async function decode({ kind, file }: Start, dir: string, checkMemory: () => void): Promise<State> {
  await using snapshot = await (kind === "kept" ? openZipped(file, dir) : openSnapshot(file));
  function* chunks() {
    let count = 0;
    for (const chunk of snapshot.chunks()) {
      if (++count % chunksPerCheck === 0) checkMemory();
      yield chunk;
    }
  }
  return decodeOpen({ ...snapshot, chunks }, { dir });
}
