// A master's folder without a master. The real history and snapshot code write it from given batches.

import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { digestOf } from "../../src/core/digest.ts";
import { createState, type State } from "../../src/core/state.ts";
import type { StoredBatch } from "../../src/journal/journal.ts";
import { openHistory, type History } from "../../src/master/storage/history/history.ts";
import { HistoricalStates } from "../../src/master/point-in-time/historical-states.ts";
import type { Machine } from "../../src/master/point-in-time/rebuilder.ts";
import { foldBatch } from "../../src/master/deciding/state-machine/replay.ts";
import { encodeSnapshot } from "../../src/master/storage/snapshots/snapshot-state.ts";
import { recentSnapshots, writeSnapshot } from "../../src/master/storage/snapshots/snapshots.ts";

export interface Layout {
  readonly segmentBatches: number;
  /** A snapshot follows every so many segments. */
  readonly snapshotSegments: number;
  readonly bytesMax?: number;
}

export class MasterFolder implements Disposable {
  readonly dir = mkdtempSync(join(tmpdir(), "skein-past-"));
  readonly #state: State;

  constructor(journalId: string) {
    this.#state = createState(journalId);
  }

  static async of(batches: readonly StoredBatch[], layout: Layout): Promise<MasterFolder> {
    const folder = new MasterFolder(batches[0]?.journalId ?? "");
    await folder.append(batches, layout);
    return folder;
  }

  async append(batches: readonly StoredBatch[], layout: Layout): Promise<void> {
    const { segmentBatches, snapshotSegments, bytesMax = Infinity } = layout;
    const { journalId } = this.#state;
    let now = 0;
    await using history = await openHistory({
      dir: join(this.dir, "history"),
      journalId,
      retain: { ms: Infinity, bytes: bytesMax },
      snapshots: () => recentSnapshots(join(this.dir, "snapshots"), journalId),
      segmentMs: 1,
      clock: { now: () => now, wall: () => 0, after: () => () => {} },
    });
    for (let count = 1; (count - 1) * segmentBatches < batches.length; count++) {
      now++; // This makes the segment due.
      for (const batch of batches.slice((count - 1) * segmentBatches, count * segmentBatches)) {
        history.add(batch.index, batch.wall, batch.encoded);
        foldBatch(this.#state, batch, () => {});
      }
      await history.flush();
      if (count % snapshotSegments === 0) await this.#snapshot(history);
    }
  }

  async #snapshot(history: History): Promise<void> {
    const { journalId, index, term, time, wall } = this.#state;
    const header = { journalId, index, term, time, wall, digest: digestOf(this.#state) };
    const bytes = encodeSnapshot(this.#state);
    await writeSnapshot(join(this.dir, "snapshots"), { ...header, bytes });
    // Which snapshots are kept depends on the sealed segments, so wait for those.
    while (this.#names("history").filter((name) => name.endsWith(".plain")).length > 1) {
      await new Promise((resolve) => setTimeout(resolve, 1));
    }
    await history.prune();
    await history.keepSnapshots();
  }

  /** A reader as the point-in-time process has it at the beginning of a question. */
  async states(machine?: Machine): Promise<HistoricalStates> {
    const { journalId } = this.#state;
    const states = new HistoricalStates({ master: "m1", dir: this.dir, journalId }, machine);
    await this.refresh(states);
    return states;
  }

  refresh(states: HistoricalStates): Promise<void> {
    const { index, wall } = this.#state;
    return states.refresh({ index, wall, isCurrent: true });
  }

  /** The segment that begins with this batch. */
  segment(first: number): string {
    return this.#file("history", new RegExp(`^0+${first}[-.]`));
  }

  snapshot(index: number, folder: "history" | "snapshots" = "history"): string {
    return this.#file(folder, new RegExp(`^snapshot-0+${index}[-.]`));
  }

  #file(folder: string, pattern: RegExp): string {
    const name = this.#names(folder).find((each) => pattern.test(each));
    if (name !== undefined) return join(this.dir, folder, name);
    throw new Error(`no file matches ${pattern}: ${this.#names(folder).join(", ")}`);
  }

  #names(folder: string): string[] {
    return readdirSync(join(this.dir, folder));
  }

  [Symbol.dispose](): void {
    rmSync(this.dir, { recursive: true });
  }
}
