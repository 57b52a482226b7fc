// Decides which copies workers delete (B6), and when old results must make room (B9).
//
// - A deletion is decided on a durable state. A batch in flight may remove a name and then be lost.
// - A copy stops counting when its `free` is sent, so two workers cannot each rely on the other's.

import type { ResultsFreed } from "../../../core/entry.ts";
import { inBlocks, packHashes } from "../../../protocol/data/hash-block.ts";
import { limits } from "../../../protocol/limits.ts";
import { isSurplus } from "./copy-plan.ts";
import type { Keeper } from "./keeper.ts";
import type { Ledger } from "./ledger.ts";

/** Old results are freed until the disks are this much below the limit. */
const marginPercent = 5;
/** The wait after freeing old results, in which workers delete them and report their room. */
const afterFreedMs = 30_000;
const afterNothingMs = 600_000;

export class Freeing {
  readonly #ledger: Ledger;
  #oldResultsAt = 0;

  constructor(ledger: Ledger) {
    this.#ledger = ledger;
  }

  /** Answers a worker that needs room. */
  spare(keeper: Keeper, hashes: readonly string[], bytes = Infinity): void {
    const { holders, roster } = this.#ledger;
    this.#whenDurable(() => {
      const agreed: string[] = [];
      let left = bytes;
      for (const hash of new Set(hashes)) {
        if (left <= 0) break;
        if (!holders.of(hash).includes(keeper) || !this.#maySpare(keeper, hash)) continue;
        agreed.push(hash);
        left -= holders.sizeOf(hash) ?? 0;
      }
      keeper.isCramped = agreed.length === 0 && roster.isReady;
      this.free(keeper, agreed);
    });
  }

  #maySpare(keeper: Keeper, hash: string): boolean {
    const ledger = this.#ledger;
    // A worker that has not registered yet may have an unrecorded result with these bytes.
    const wanted = ledger.roster.isReady ? ledger.wanted(hash) : 2;
    const others = ledger.firmCopies(hash).filter((copy) => copy !== keeper);
    if (keeper.standing === "off") return others.length >= wanted;
    return isSurplus(keeper, others, wanted);
  }

  /** Deletes all copies of those blobs that the journal does not know and nobody has claimed. */
  freeUnused(hashes: readonly string[]): void {
    if (hashes.length === 0) return;
    this.#whenDurable(() => {
      const lists = new Map<Keeper, string[]>();
      for (const hash of new Set(hashes)) {
        if (!this.isUnused(hash)) continue;
        for (const keeper of this.#ledger.holders.of(hash)) {
          const list = lists.get(keeper) ?? [];
          lists.set(keeper, list);
          list.push(hash);
        }
      }
      for (const [keeper, list] of lists) {
        // Its registration may still be refused, for example because it has seen a newer journal.
        if (keeper.link && !keeper.hasVerdict) continue;
        for (const block of inBlocks(list)) this.free(keeper, block);
      }
    });
  }

  isUnused(hash: string): boolean {
    const ledger = this.#ledger;
    return ledger.roster.isReady && !ledger.useOf(hash) && ledger.wanted(hash) === 0;
  }

  free(keeper: Keeper, hashes: readonly string[]): void {
    const { holders, term } = this.#ledger;
    for (const hash of hashes) holders.remove(keeper, hash);
    if (!keeper.link) return;
    keeper.send({ kind: "free", term, n: keeper.numberFree(hashes), hashes: packHashes(hashes) });
  }

  /** A read is answered between two batches, when the whole state is durable. */
  #whenDurable(decide: () => void): void {
    this.#ledger.ports.loop.read(() => {}, decide);
  }

  /** Asks for old results to be freed if the disks are full and no full worker has a copy to spare. */
  checkRoom(): void {
    const { roster, ports } = this.#ledger;
    const { takers } = roster;
    if (!roster.isReady || ports.clock.now() < this.#oldResultsAt || !this.areDisksFull) return;
    const aim = limits.oldResultsPercent - marginPercent;
    // Other files may fill a disk too, so this can be too little. Then the next round frees more.
    const bytes = takers.reduce((sum, { room, stored }) => {
      return room.percent > aim ? sum + Math.ceil(stored.bytes * (1 - aim / room.percent)) : sum;
    }, 0);
    this.#oldResultsAt = ports.clock.now() + afterNothingMs;
    ports.loop.request({ kind: "freeOldResults", bytes }, 4_096, (answer) => {
      if (answer.ok && answer.jobs > 0) this.#oldResultsAt = ports.clock.now() + afterFreedMs;
      if (answer.ok && answer.rest) this.#freeInSlices(answer.rest);
    });
  }

  #freeInSlices(jobs: ResultsFreed["jobs"]): void {
    if (!jobs[0] || this.#ledger.isOver) return;
    const [job, id] = jobs[0];
    this.#ledger.ports.loop.request({ kind: "freeResults", job, id, why: "room" }, 256, (answer) =>
      this.#freeInSlices(answer.ok && answer.more ? jobs : jobs.slice(1)),
    );
  }

  get areDisksFull(): boolean {
    const { takers } = this.#ledger.roster;
    const total = takers.reduce((sum, { room }) => sum + room.percent, 0);
    if (takers.length === 0 || total / takers.length < limits.oldResultsPercent) return false;
    const full = takers.filter(({ room }) => room.percent >= limits.oldResultsPercent);
    return full.every(({ isCramped, stored }) => isCramped || stored.blobs === 0);
  }
}
