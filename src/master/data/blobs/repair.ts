// Replaces the copies of lost and draining workers and of replaced masters, a few at a time (B8, B11). scan.ts
// finds the blobs.
//
// Each source has its own queue, so that a busy source does not delay the others. A blob is evaluated again when it is
// dequeued, so a stale entry is harmless.

import { limits } from "../../../protocol/limits.ts";
import type { CopyOrders, CopyHolder, CopyRequest } from "./copy-orders.ts";
import { lot, spreadOf } from "./copy-plan.ts";
import type { LocationIndex } from "./location-index.ts";

/** The blobs that one round looks at, multiplied by the workers that it compares for each. */
const roundWork = 4_000;

export class Repair {
  readonly #locations: LocationIndex;
  readonly #orders: CopyOrders;
  /** For each source, one list of hashes per level of spread. */
  readonly #queues = new Map<CopyHolder, string[][]>();
  #isDue = false;

  constructor(locations: LocationIndex, orders: CopyOrders) {
    this.#locations = locations;
    this.#orders = orders;
  }

  /** A drain also covers uploads that nothing names yet. */
  wishFor(hash: string): CopyRequest & { readonly isDrain: boolean } {
    const locations = this.#locations;
    return locations.holders.of(hash).some(({ standing }) => standing === "draining")
      ? { hash, copies: locations.firmCopies(hash), wanted: locations.wanted(hash), isDrain: true }
      : {
          hash,
          copies: locations.likelyCopies(hash),
          wanted: locations.usedCopies(hash),
          isDrain: false,
        };
  }

  add({ hash, copies, wanted }: CopyRequest): void {
    const sources = this.#orders.sourcesOf(hash);
    const source = sources[lot(hash, 0) % sources.length];
    if (source === undefined || wanted === 0) return;
    const queue = this.#queues.get(source) ?? [[], [], [], [], []];
    this.#queues.set(source, queue);
    queue[spreadOf(copies)]?.push(hash);
    this.soon();
  }

  clear(): void {
    this.#queues.clear();
  }

  soon(): void {
    if (this.#isDue || this.#queues.size === 0) return;
    this.#isDue = true;
    this.#locations.after(1, () => {
      this.#isDue = false;
      this.#round();
    });
  }

  #round(): void {
    const { membership } = this.#locations;
    if (!membership.isReady) return this.clear();
    let steps = Math.ceil(roundWork / (membership.takers.length + 4));
    let hasMoved = false;
    const urgency = (queue: string[][]) => queue.findIndex((list) => list.length > 0);
    const queues = [...this.#queues].toSorted(([, a], [, b]) => urgency(a) - urgency(b));
    for (const [source, queue] of queues) {
      // The source goes to the back, so that the next round begins with another.
      this.#queues.delete(source);
      for (; steps > 0 && this.#orders.sentBy(source) < limits.repairsMax; hasMoved = true) {
        steps--;
        const list = queue[urgency(queue)];
        const hash = list?.at(-1);
        if (hash === undefined || !this.#start(hash, source)) break;
        list?.pop();
      }
      if (urgency(queue) >= 0) this.#queues.set(source, queue);
      if (steps === 0) return hasMoved ? this.soon() : undefined;
    }
  }

  /** Returns false if the blob must wait for a receiver. */
  #start(hash: string, source: CopyHolder): boolean {
    const orders = this.#orders;
    if (orders.has(hash) || !orders.sourcesOf(hash).includes(source)) return true;
    const wish = this.wishFor(hash);
    const to = wish.isDrain || this.#mayRepair() ? orders.choose(wish) : undefined;
    if (to === undefined) return true;
    if (orders.incomingOf(to).blobs >= limits.repairsMax) return false;
    orders.order(hash, to, source);
    return true;
  }

  /** While the partition guard is on, the leader itself may be the one that is cut off (L8). */
  #mayRepair(): boolean {
    const { membership, ports } = this.#locations;
    return (
      membership.knowsAll && ports.loop.peek(({ brakeUntil }) => brakeUntil) <= ports.loop.time()
    );
  }
}
