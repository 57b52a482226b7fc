// Checks the rules for blobs against the simulated disks and the journal. It never asks a leader where the
// copies are.

import type { Entry } from "../../../src/core/entry.ts";
import { exempt } from "../../exemptions.ts";
import type { SimWorker } from "../worker.ts";
import type { SimData } from "../world.ts";

/** A result that was secured, and is not recorded yet. */
interface Secured {
  readonly hash: string;
  readonly worker: SimWorker;
  readonly life: number;
  readonly copies: number;
}

export class BlobChecker {
  readonly #data: SimData;
  readonly #secured = new Set<Secured>();
  /** The copies that each blob in use had to have when an outcome named it. */
  readonly #promised = new Map<string, number>();

  constructor(data: SimData) {
    this.#data = data;
  }

  holders(hash: string): SimWorker[] {
    return this.#data.world.workers.filter(({ disk }) => disk.files.has(hash));
  }

  /** Returns a function to call when the worker hears that the result is recorded. */
  secured(worker: SimWorker, hash: string, scratch: boolean): () => void {
    const secured = { hash, worker, life: worker.lives, copies: this.#due(scratch) };
    this.#data.trace(`${worker.node} may report`, hash);
    if (!this.#isLost(worker)) {
      this.#demand(hash, secured.copies, `B3: ${worker.node} is told "secured"`);
      this.#secured.add(secured);
    }
    return () => void this.#secured.delete(secured);
  }

  /** Called after each entry is applied. */
  applied(entry: Entry): void {
    const { counts, world } = this.#data;
    for (const hash of this.#promised.keys())
      if (this.#used(hash) === 0) this.#promised.delete(hash);
    // The leader gives up the claims of a lost worker.
    for (const one of this.#secured) if (this.#isLost(one.worker)) this.#secured.delete(one);
    if (entry.kind === "nameSet") counts.names++;
    if (entry.kind === "resultsFreed") counts.freedJobs++;
    if (entry.kind !== "outcomes") return;
    const scratch = world.checker.shadow.jobs.get(entry.job)?.spec.scratch === true;
    for (const hash of entry.payloads ?? []) {
      const copies = this.#due(scratch);
      counts[scratch ? "scratchOutcomes" : "outcomes"]++;
      if (world.masters.filter(({ leads }) => leads).length > 1) counts.underTwoLeaders++;
      this.#demand(hash, copies, `B3: an outcome of job ${entry.job} is recorded`);
      this.#promised.set(hash, Math.max(copies, this.#promised.get(hash) ?? 0));
    }
  }

  deleted(worker: SimWorker, hash: string): void {
    const used = this.#used(hash);
    this.#data.trace(`${worker.node} deletes`, hash);
    this.#data.counts[used > 0 ? "sparedCopies" : "unusedCopies"]++;
    // A name or an input can ask for a second copy while an order to delete it is on its way.
    let copies = Math.min(used, this.#promised.get(hash) ?? 1);
    for (const one of this.#secured) {
      if (one.hash !== hash || one.life !== one.worker.lives) continue;
      this.#data.world.check(one.worker !== worker, `B6: ${worker.node} deletes its own result`);
      copies = Math.max(copies, one.copies);
    }
    this.#demand(hash, copies, `B6: ${worker.node} deletes a copy`);
  }

  wasRead({ disk, node }: SimWorker, hash: string): void {
    const isKept = disk.files.has(hash) || disk.destroyed.has(hash);
    this.#data.world.check(isKept, `B6: ${node} has deleted what a task was reading`);
  }

  /** The blobs in use that have one copy and need a second. */
  unrepaired(): string[] {
    const { world, withMasters, places } = this.#data;
    return [...world.checker.shadow.payloads.keys()].filter((hash) => {
      if (places) {
        const isAlone = places.hostsOf(hash).size === 1 && !withMasters.has(hash);
        return isAlone && this.#used(hash) === 2 && places.hasSecondPlace(hash);
      }
      const copies = this.holders(hash).length + Number(withMasters.has(hash));
      return copies === 1 && this.#used(hash) === 2;
    });
  }

  /** If the masters are full, there may be no second place, and then one copy is enough (B2). */
  #due(scratch: boolean): number {
    return scratch || exempt("one copy", !this.#data.knobs.mastersHaveRoom) ? 1 : 2;
  }

  #used(hash: string): number {
    const use = this.#data.world.checker.shadow.payloads.get(hash);
    return use && use.uses > 0 ? (use.copies ?? 0) : 0;
  }

  #isLost({ node }: SimWorker): boolean {
    const { workers, workerNumbers } = this.#data.world.checker.shadow;
    const state = workers.get(workerNumbers.get(node) ?? 0)?.state ?? "gone";
    return state === "lost" || state === "gone";
  }

  /** What the masters store is as safe as any payload of theirs (A1). */
  #demand(hash: string, least: number, when: string): void {
    const { world, withMasters, places } = this.#data;
    if (withMasters.has(hash) || places?.wasWithMasters(hash)) return;
    const destroyed = world.workers.filter(({ disk }) => disk.destroyed.has(hash));
    const copies = this.holders(hash).length + destroyed.length;
    world.check(
      copies >= least,
      `${when}, and ${hash.slice(0, 8)} has ${copies} of ${least} copies`,
    );
  }
}
