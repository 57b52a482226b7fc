// What the leader knows about a blob: who needs it, which copies count, and how to reach them.

import type { PayloadUse } from "../../../core/state.ts";
import type { Peer } from "../../../protocol/data/blob-messages.ts";
import { limits } from "../../../protocol/limits.ts";
import type { BlobPorts, Reader } from "./blob-ports.ts";
import {
  isDurable,
  storeDomains,
  type FailureDomain,
  type ReplicationFactor,
} from "./copy-plan.ts";
import { Holders } from "./holders.ts";
import type { Holder } from "./holder.ts";
import { Membership } from "./membership.ts";

/** A standby counts only beside the leader's own copy, so it does not matter which other machine it is on. */
const farStandby: FailureDomain = { host: "another master's machine", isMaster: true };

export class LocationIndex {
  readonly ports: BlobPorts;
  readonly term: number;
  readonly membership: Membership;
  readonly holders = new Holders();
  /** Blobs that running tasks and unrecorded results need, and how many copies each worker asked for. */
  readonly #claims = new Map<string, Map<Holder, ReplicationFactor>>();
  /** The blobs on their way into the store. The state may list one already, in a batch that is not durable. */
  readonly uploading = new Set<string>();
  /**
   * The expiry time of each upload, oldest first. With a store, an upload may have no holder whose row would record this.
   */
  readonly #uploads = new Map<string, number>();
  #isOver = false;

  constructor(ports: BlobPorts, term: number) {
    this.ports = ports;
    this.term = term;
    this.membership = new Membership(ports);
  }

  /** This master no longer leads in this term, so it gives no more orders. */
  end(): void {
    this.#isOver = true;
    for (const holder of this.membership.all) this.membership.close(holder);
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  /** Sets a timer that ends with the term. */
  after(delayMs: number, fire: () => void): void {
    this.ports.clock.after(delayMs, () => (this.#isOver ? undefined : fire()));
  }

  // ── who needs it ───────────────────────────────────────────────────────────────────────

  claim(holder: Holder, hash: string, wanted: ReplicationFactor): void {
    const claims = this.#claims.get(hash) ?? new Map<Holder, ReplicationFactor>();
    this.#claims.set(hash, claims.set(holder, most(wanted, claims.get(holder) ?? 0)));
  }

  release(holder: Holder, hash: string): void {
    const claims = this.#claims.get(hash);
    if (claims?.delete(holder) && claims.size === 0) this.#claims.delete(hash);
  }

  /** A worker that comes back claims again what it still needs. */
  releaseLost(): void {
    for (const [hash, claims] of this.#claims) {
      for (const holder of claims.keys()) {
        if (!holder.link && holder.standing !== "away") this.release(holder, hash);
      }
    }
  }

  /** Keeps an upload for another hour. */
  keep(hash: string): void {
    const until = this.ports.clock.now() + limits.uploadKeptMs;
    this.holders.keepUntil(hash, until);
    this.#uploads.delete(hash);
    if (this.ports.store) this.#uploads.set(hash, until);
  }

  forgetOldUploads(): void {
    for (const [hash, until] of this.#uploads) {
      if (until > this.ports.clock.now()) return;
      this.#uploads.delete(hash);
    }
  }

  useOf(hash: string): Readonly<PayloadUse> | undefined {
    return this.ports.loop.peek((state) => state.payloads.get(hash));
  }

  /** The copies that jobs and names need on workers. */
  usedCopies(hash: string): ReplicationFactor {
    const use = this.useOf(hash);
    return use && use.uses > 0 ? (use.copies ?? 0) : 0;
  }

  /** The copies that no deletion may touch (B6). */
  wanted(hash: string): ReplicationFactor {
    if (this.holders.isKept(hash, this.ports.clock.now())) return 2;
    if (this.#uploads.has(hash)) return 2;
    let wanted = this.usedCopies(hash);
    for (const claimed of this.#claims.get(hash)?.values() ?? []) wanted = most(wanted, claimed);
    return wanted;
  }

  // ── where it is ────────────────────────────────────────────────────────────────────────

  sizeOf(hash: string): number | undefined {
    return this.ports.master.size(hash) ?? this.holders.sizeOf(hash) ?? this.#storedSize(hash);
  }

  #storedSize(hash: string): number | undefined {
    const { store, loop } = this.ports;
    return store && loop.peek((state) => state.store.objects.get(hash)?.size);
  }

  isStored(hash: string): boolean {
    return this.#storedSize(hash) !== undefined && !this.uploading.has(hash);
  }

  /** Whether the store lacks the blob, and takes one of its size. */
  isDueInStore(hash: string): boolean {
    const { store } = this.ports;
    const size = store && this.sizeOf(hash);
    if (!store || size === undefined || this.isStored(hash)) return false;
    if (store.takes(size)) return true;
    return this.#needsLastResort(size) && !this.likelyCopies(hash).some(isDurable);
  }

  #needsLastResort(size: number): boolean {
    if (this.ports.store?.takesAsLastResort?.(size) !== true) return false;
    return this.membership.isReady && !this.#hasDurableDisk(size);
  }

  /** Whether the store or a durable disk has room for a new blob of this size (B15). */
  hasDurableLocation(size: number): boolean {
    const { store } = this.ports;
    return store?.takes(size) || store?.takesAsLastResort?.(size) || this.#hasDurableDisk(size);
  }

  #hasDurableDisk(size: number): boolean {
    const { master } = this.ports;
    if (!master.isTemporary && master.hasRoom(size)) return true;
    return this.membership.takers.some((one) => isDurable(one) && one.room.bytes >= size);
  }

  /** Whether any durable location has the blob, even a worker that is draining or restarting. */
  hasDurableCopy(hash: string): boolean {
    const holders = this.holders.of(hash).filter(({ standing }) => standing !== "lost");
    return this.#withStore(hash, holders).some(isDurable);
  }

  /** The copies that an outcome, a deletion or the end of a drain may rely on. */
  firmCopies(hash: string): FailureDomain[] {
    const counting = this.holders.of(hash).filter(({ counts }) => counts);
    return this.#withStore(hash, counting);
  }

  /** The copies that need no replacement. They include those of workers that may be restarting. */
  likelyCopies(hash: string): FailureDomain[] {
    const all = this.holders
      .of(hash)
      .filter((one) => one.counts || (one.standing === "away" && !one.isGone));
    return this.#withStore(hash, all.every(({ counts }) => counts) ? all : onePerWorker(all));
  }

  #withStore(hash: string, copies: FailureDomain[]): FailureDomain[] {
    return this.#withMaster(hash, this.isStored(hash) ? [...copies, ...storeDomains] : copies);
  }

  #withMaster(hash: string, copies: FailureDomain[]): FailureDomain[] {
    const { master } = this.ports;
    if (master.size(hash) === undefined) return copies;
    return [...copies, ...this.#masters(master.isOnFarStandby(hash))];
  }

  /** Whether the blob would be lost, or left on temporary disks, if this draining worker took its copy away. */
  isLastCopy(
    holder: Holder,
    { copies, wanted }: { copies: readonly FailureDomain[]; wanted: ReplicationFactor },
  ): boolean {
    return copies.length === 0 || (wanted === 2 && isDurable(holder) && !copies.some(isDurable));
  }

  /** The locations that the masters offer. */
  masterLocations(): FailureDomain[] {
    return this.#masters(this.ports.master.farStandbys().length > 0);
  }

  #masters(withFarStandby: boolean): FailureDomain[] {
    const { host, isTemporary } = this.ports.master;
    const leader = { host, isMaster: true, isTemporary };
    return withFarStandby ? [leader, { ...farStandby, isTemporary }] : [leader];
  }

  /** Whether the blob is in all locations that the masters offer. */
  isWithMasters(hash: string): boolean {
    return this.#withMaster(hash, []).length >= this.masterLocations().length;
  }

  /** The workers that can send the blob now. */
  sources(hash: string): Holder[] {
    return this.holders.of(hash).filter(({ serves }) => serves);
  }

  isReachable(hash: string): boolean {
    const { master } = this.ports;
    if (this.isStored(hash)) return true;
    return this.sources(hash).length > 0 || master.size(hash) !== undefined || master.finds(hash);
  }

  peer(holder: Holder, reader: Reader, what: "data" | "store" = "data"): Peer {
    const { id, endpoint, offer } = holder;
    return {
      id,
      address: (reader.isLocal ? endpoint?.local : undefined) ?? endpoint?.address ?? "",
      ...(offer?.pin !== undefined && { pin: offer.pin }),
      grant: this.ports.grant(holder, reader.id, what),
    };
  }

  masterPeer({ isLocal }: Reader): Peer {
    const { master } = this.ports;
    return { id: master.id, address: master.address(isLocal), grant: "", master: true };
  }
}

export const most = (a: ReplicationFactor, b: ReplicationFactor): ReplicationFactor =>
  a > b ? a : b;

/** A worker has two holders while it sends a new list. The later one is returned. */
export function onePerWorker(holders: readonly Holder[]): Holder[] {
  return [...new Map(holders.map((holder) => [holder.id, holder])).values()];
}
