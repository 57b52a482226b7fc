// The garbage collector for blobs. It decides which copies workers delete (B6), and when old results are evicted to
// free disk space (B9).
//
// - Deletions are decided only on durable state, because an in-flight batch that removes a name may still be lost.
// - A copy stops counting as soon as its `free` is sent. Otherwise two workers could each delete their copy on the
//   assumption that the other's remains.

import type { ResultsFreed } from "../../../core/entry.ts";
import { inBlocks, packHashes } from "../../../protocol/data/hash-block.ts";
import { limits } from "../../../protocol/limits.ts";
import { isSurplus } from "./copy-plan.ts";
import type { Holder } from "./holder.ts";
import type { LocationIndex } from "./location-index.ts";

/** Old results are freed until the disks are this much below the limit. */
const marginPercent = 5;
/** The wait after freeing old results, in which workers delete them and report their room. */
const afterFreedMs = 30_000;
const afterNothingMs = 600_000;

export class BlobCollector {
  readonly #locations: LocationIndex;
  #oldResultsAt = 0;

  constructor(locations: LocationIndex) {
    this.#locations = locations;
  }

  /** Responds to a worker that is low on space, by deciding which of the offered copies it may delete. */
  spare(holder: Holder, hashes: readonly string[], bytes: number): void {
    const { holders, membership } = this.#locations;
    this.#whenDurable(() => {
      const agreed: string[] = [];
      let left = bytes;
      for (const hash of new Set(hashes)) {
        if (left <= 0) break;
        if (!holders.of(hash).includes(holder) || !this.#maySpare(holder, hash)) continue;
        agreed.push(hash);
        left -= holders.sizeOf(hash) ?? 0;
      }
      holder.isLowOnSpace = agreed.length === 0 && membership.isReady;
      this.free(holder, agreed);
    });
  }

  #maySpare(holder: Holder, hash: string): boolean {
    const locations = this.#locations;
    // A worker that has not registered yet may have an unrecorded result with these bytes.
    const wanted = locations.membership.isReady ? locations.wanted(hash) : 2;
    const others = locations.firmCopies(hash).filter((copy) => copy !== holder);
    if (holder.standing === "off") return others.length >= wanted;
    return isSurplus(holder, others, wanted);
  }

  /** Deletes all copies of those blobs that the journal does not know and nobody has claimed. */
  freeUnused(hashes: readonly string[]): void {
    if (hashes.length === 0) return;
    this.#whenDurable(() => {
      const lists = new Map<Holder, string[]>();
      for (const hash of new Set(hashes)) {
        if (!this.isUnused(hash)) continue;
        for (const holder of this.#locations.holders.of(hash)) {
          const list = lists.get(holder) ?? [];
          lists.set(holder, list);
          list.push(hash);
        }
      }
      for (const [holder, list] of lists) {
        // Its registration may still be refused, for example because it has seen a newer journal.
        if (holder.link && !holder.hasVerdict) continue;
        for (const block of inBlocks(list)) this.free(holder, block);
      }
    });
  }

  isUnused(hash: string): boolean {
    const locations = this.#locations;
    return locations.membership.isReady && !locations.useOf(hash) && locations.wanted(hash) === 0;
  }

  free(holder: Holder, hashes: readonly string[]): void {
    const { holders, term } = this.#locations;
    for (const hash of hashes) holders.remove(holder, hash);
    if (!holder.link) return;
    holder.send({ kind: "free", term, n: holder.numberFree(hashes), hashes: packHashes(hashes) });
  }

  /** A read is answered between two batches, when the whole state is durable. */
  #whenDurable(decide: () => void): void {
    this.#locations.ports.loop.read(() => {}, decide);
  }

  /** Asks for old results to be freed if the disks are full and no full worker has a copy to spare. */
  checkRoom(): void {
    const { membership, ports } = this.#locations;
    const { takers } = membership;
    if (!membership.isReady || ports.clock.now() < this.#oldResultsAt || !this.areDisksFull) return;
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
    if (!jobs[0] || this.#locations.isOver) return;
    const [job, id] = jobs[0];
    this.#locations.ports.loop.request(
      { kind: "freeResults", job, id, why: "room" },
      256,
      (answer) => this.#freeInSlices(answer.ok && answer.more ? jobs : jobs.slice(1)),
    );
  }

  get areDisksFull(): boolean {
    const { takers } = this.#locations.membership;
    const total = takers.reduce((sum, { room }) => sum + room.percent, 0);
    if (takers.length === 0 || total / takers.length < limits.oldResultsPercent) return false;
    const full = takers.filter(({ room }) => room.percent >= limits.oldResultsPercent);
    return full.every(({ isLowOnSpace, stored }) => isLowOnSpace || stored.blobs === 0);
  }
}
