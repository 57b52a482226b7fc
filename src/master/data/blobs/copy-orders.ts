// The copies that the leader has ordered: at most one at a time for each blob, with a deadline.

import { limits } from "../../../protocol/limits.ts";
import { bestLocations, lot, type FailureDomain, type ReplicationFactor } from "./copy-plan.ts";
import { Holder } from "./holder.ts";
import type { LocationIndex } from "./location-index.ts";

/** A worker, or this master together with its standbys. */
export type CopyHolder = Holder | "master";

export interface CopyRequest {
  readonly hash: string;
  readonly copies: readonly FailureDomain[];
  readonly wanted: ReplicationFactor;
}

interface Order {
  readonly to: CopyHolder;
  /** Only a repair names its source, because only repairs are throttled. */
  readonly from: CopyHolder | undefined;
  readonly size: number;
  bytes: number;
  progressAt: number;
}

/** After this many workers have failed to fetch a blob, the master is asked before the others. */
const failuresBeforeMaster = 3;
/** A worker checks the hash after the last byte. It is assumed to manage this many bytes per millisecond. */
const checkedBytesPerMs = 20_000;

export class CopyOrders {
  readonly #locations: LocationIndex;
  readonly #onEnd: (hash: string) => void;
  readonly #orders = new Map<string, Order>();
  readonly #failures = new Map<
    string,
    { readonly parties: Set<CopyHolder>; readonly at: number }
  >();
  readonly #sending = new Map<CopyHolder, number>();
  readonly #toMaster = { blobs: 0, bytes: 0 };

  constructor(locations: LocationIndex, onEnd: (hash: string) => void) {
    this.#locations = locations;
    this.#onEnd = onEnd;
  }

  get count(): number {
    return this.#orders.size;
  }

  get isIdle(): boolean {
    return this.#orders.size === 0;
  }

  has(hash: string): boolean {
    return this.#orders.has(hash);
  }

  isToMaster(hash: string): boolean {
    return this.#orders.get(hash)?.to === "master";
  }

  sentBy(party: CopyHolder): number {
    return this.#sending.get(party) ?? 0;
  }

  incomingOf(party: CopyHolder): { blobs: number; bytes: number } {
    return party === "master" ? this.#toMaster : party.incoming;
  }

  /** Whether any location could improve the spread, even one that has just failed. */
  canImprove(wish: CopyRequest): boolean {
    return this.#best(wish, undefined).length > 0;
  }

  /** Returns who should get the next copy. The master is chosen only if no worker is as good. */
  choose(wish: CopyRequest): CopyHolder | undefined {
    const { hash } = wish;
    const failed = this.#failures.get(hash)?.parties;
    const best = this.#best(wish, failed);
    const workers = best.filter((domain) => domain instanceof Holder);
    const isMastersTurn = workers.length === 0 || (failed?.size ?? 0) >= failuresBeforeMaster;
    if (isMastersTurn && best.length > workers.length) return "master";
    return workers.length === 0 ? undefined : workers.reduce((a, b) => better(hash, a, b));
  }

  #best(
    { hash, copies, wanted }: CopyRequest,
    without: Set<CopyHolder> | undefined,
  ): FailureDomain[] {
    const { membership, ports } = this.#locations;
    const { master } = ports;
    const size = this.#locations.sizeOf(hash) ?? 0;
    const holders = new Set(copies.map((copy) => (copy instanceof Holder ? copy.id : "")));
    const domains: FailureDomain[] = membership.takers.filter((holder) => {
      const hasRoom = holder.freeBytes >= size || holder.fetching.has(hash);
      return hasRoom && !holders.has(holder.id) && !without?.has(holder);
    });
    const hasRoom = master.size(hash) !== undefined || master.hasRoom(size + this.#toMaster.bytes);
    if (hasRoom && !without?.has("master") && !this.#locations.isWithMasters(hash)) {
      domains.push(...this.#locations.masterLocations().slice(-1));
    }
    return bestLocations(copies, wanted, domains);
  }

  order(hash: string, to: CopyHolder, from?: CopyHolder): void {
    const locations = this.#locations;
    const size = locations.sizeOf(hash) ?? 0;
    const order = { to, from, size, bytes: 0, progressAt: locations.ports.clock.now() };
    this.#orders.set(hash, order);
    this.#count(order, 1);
    if (to === "master") {
      return locations.ports.master.take(hash, size, (isStored) =>
        this.ended(hash, to, isStored && locations.isWithMasters(hash)),
      );
    }
    // After a failure, the named source may be the damaged one.
    const sources = from && !this.#failures.has(hash) ? [from] : this.sourcesOf(hash);
    const peers = sources
      .slice(0, limits.blobPeersMax)
      .map((source) =>
        source === "master" ? locations.masterPeer(to) : locations.peer(source, to),
      );
    to.send({ kind: "fetch", term: locations.term, hash, size, peers, copy: true });
  }

  /** The master sends a blob only if no worker can. */
  sourcesOf(hash: string): readonly CopyHolder[] {
    const workers = this.#locations.sources(hash);
    const isWithMaster = this.#locations.ports.master.size(hash) !== undefined;
    return workers.length === 0 && isWithMaster ? ["master"] : workers;
  }

  /** `by` has the blob now, or has given up. This does nothing unless it had the order. */
  ended(hash: string, by: CopyHolder, isStored: boolean): void {
    const order = this.#orders.get(hash);
    if (order?.to !== by || this.#locations.isOver) return;
    this.#orders.delete(hash);
    this.#count(order, -1);
    const at = this.#locations.ports.clock.now();
    if (!isStored) {
      const parties = this.#failures.get(hash)?.parties ?? new Set();
      this.#failures.set(hash, { parties: parties.add(by), at });
    } else if (by !== "master") by.incoming.progressAt = at;
    this.#onEnd(hash);
  }

  #count({ to, from, size }: Order, change: 1 | -1): void {
    const incoming = this.incomingOf(to);
    incoming.blobs += change;
    incoming.bytes += change * size;
    if (from === undefined) return;
    this.#sending.set(from, this.sentBy(from) + change);
    if (this.sentBy(from) === 0) this.#sending.delete(from);
  }

  /** Ends the orders that make no progress, and lets those who failed a while ago try again. */
  check(): void {
    const now = this.#locations.ports.clock.now();
    for (const [hash, order] of [...this.#orders]) {
      const { to } = order;
      if (to !== "master" && (!to.counts || isStuck(hash, order, to, now))) {
        this.ended(hash, to, false);
      }
    }
    for (const [hash, { at }] of this.#failures) {
      if (now - at >= limits.copyStuckMs && !this.has(hash)) this.#failures.delete(hash);
    }
  }
}

/** A worker that fetches the blob anyway comes first. Then the load decides, and then the room. */
function better(hash: string, a: Holder, b: Holder): Holder {
  const order =
    Number(b.fetching.has(hash)) - Number(a.fetching.has(hash)) ||
    a.incoming.blobs - b.incoming.blobs ||
    Math.floor(a.room.percent / 20) - Math.floor(b.room.percent / 20) ||
    lot(hash, a.serial) - lot(hash, b.serial);
  return order <= 0 ? a : b;
}

function isStuck(hash: string, order: Order, to: Holder, now: number): boolean {
  const bytes = to.fetching.get(hash)?.bytes ?? order.bytes;
  if (bytes !== order.bytes) [order.bytes, order.progressAt] = [bytes, now];
  // An order that has not begun may be waiting behind the worker's other transfers.
  const since = bytes === 0 ? Math.max(order.progressAt, to.incoming.progressAt) : order.progressAt;
  const checkMs = bytes >= order.size ? order.size / checkedBytesPerMs : 0;
  return now - since >= limits.copyStuckMs + checkMs;
}
