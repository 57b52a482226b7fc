// Replicates new results and uploads to a second location or to the store, and reports when they are secured (B2, B3).

import { packHashes } from "../../../protocol/data/hash-block.ts";
import { limits } from "../../../protocol/limits.ts";
import type { CopyOrders } from "./copy-orders.ts";
import { aimOf, spread, spreadOf, type ReplicationFactor } from "./copy-plan.ts";
import type { Holder } from "./holder.ts";
import { most, type LocationIndex } from "./location-index.ts";
import type { BlobUploader } from "./blob-uploader.ts";

/** The error is a `NoDurableLocation`, or says why the store has not taken the upload. */
export type UploadDone = (isSecured: boolean, error?: Error) => void;

/** A blob would exist only on temporary disks (B15). */
export class NoDurableLocation extends Error {
  override readonly name = "NoDurableLocation";
}

interface Wait {
  wanted: ReplicationFactor;
  /** The workers that wait, each with the number of its newest `made`. */
  readonly makers: Map<Holder, number>;
  readonly uploads: UploadDone[];
  /** The last time at which any source could send the blob. */
  seenAt: number;
  /** When all locations that could help had failed for the first time. */
  failingSince?: number;
  /** It was made before its worker registered, so an earlier leader may have had it copied. */
  isOld?: boolean;
}

/**
 * How long a new leader waits for all lists before it copies a blob from before the election, or takes a copy
 * itself. A worker may need 2 s to dial again, but a dead one must not hold up results until it is lost.
 */
const listsMs = 5_000;
/** After this many failures of the store, an uploader gets the error. A result keeps waiting. */
const uploadTries = 3;

export class Replication {
  readonly #locations: LocationIndex;
  readonly #orders: CopyOrders;
  readonly #storing: BlobUploader;
  readonly #waits = new Map<string, Wait>();
  readonly #ordersFrom: number;
  readonly #onLastCopy: (draining: Holder) => void;

  constructor(
    locations: LocationIndex,
    orders: CopyOrders,
    storing: BlobUploader,
    onLastCopy: (draining: Holder) => void,
  ) {
    this.#onLastCopy = onLastCopy;
    this.#locations = locations;
    this.#orders = orders;
    this.#storing = storing;
    this.#ordersFrom = locations.ports.clock.now() + listsMs;
  }

  made(holder: Holder, hash: string, wanted: ReplicationFactor, n: number): void {
    const wait = this.#waitFor(hash, wanted);
    wait.makers.set(holder, n);
    wait.isOld ??= !holder.hasVerdict;
    this.check(hash);
  }

  released(holder: Holder, hash: string): void {
    this.#waits.get(hash)?.makers.delete(holder);
    this.check(hash);
  }

  uploaded(hash: string, done: UploadDone): void {
    this.#waitFor(hash, 2).uploads.push(done);
    this.check(hash);
  }

  #waitFor(hash: string, wanted: ReplicationFactor): Wait {
    const seenAt = this.#locations.ports.clock.now();
    const wait: Wait = this.#waits.get(hash) ?? { wanted, makers: new Map(), uploads: [], seenAt };
    wait.wanted = most(wait.wanted, wanted);
    this.#waits.set(hash, wait);
    return wait;
  }

  /** Why the store has not taken a blob that this worker waits for. */
  errorFor(worker: number): Error | undefined {
    for (const [hash, { makers }] of this.#waits) {
      const error = this.#storing.errorOf(hash);
      if (error && [...makers.keys()].some(({ number }) => number === worker)) return error;
    }
    return undefined;
  }

  get isIdle(): boolean {
    return this.#waits.size === 0;
  }

  /** Checks the blobs for which no copy is in progress. */
  checkIdle(): void {
    for (const hash of this.#waits.keys()) if (!this.#orders.has(hash)) this.check(hash);
  }

  check(hash: string): void {
    const wait = this.#waits.get(hash);
    if (!wait) return;
    const { makers, uploads } = wait;
    const { ports, term } = this.#locations;
    const now = ports.clock.now();
    for (const maker of makers.keys()) if (!maker.link) makers.delete(maker);
    if (uploads.length > 0) this.#locations.keep(hash);
    if (makers.size + uploads.length === 0) return void this.#waits.delete(hash);
    if (this.#orders.sourcesOf(hash).length === 0 && !this.#locations.isStored(hash)) {
      if (now - wait.seenAt >= limits.copyStuckMs)
        for (const done of uploads.splice(0)) done(false);
      return;
    }
    wait.seenAt = now;
    if (!this.#advance(hash, wait, now)) return;
    const declined = this.#isOnlyTemporary(hash, wait);
    for (const [maker, n] of makers) {
      if (!maker.hasVerdict) continue;
      makers.delete(maker);
      const lastCopy = maker.standing === "draining" && this.#isLastCopy(maker, hash, wait);
      if (lastCopy) this.#onLastCopy(maker);
      const flags = { ...(lastCopy && { lastCopy }), ...(declined && { declined }) };
      maker.send({ kind: "secured", term, n, hashes: packHashes([hash]), ...flags });
    }
    if (makers.size === 0) this.#waits.delete(hash);
    for (const done of uploads.splice(0)) {
      if (declined) done(false, new NoDurableLocation());
      else done(true);
    }
  }

  #isLastCopy(holder: Holder, hash: string, { wanted }: Wait): boolean {
    return this.#locations.isLastCopy(holder, { copies: this.#locations.firmCopies(hash), wanted });
  }

  #isOnlyTemporary(hash: string, { wanted }: Wait): boolean {
    return wanted === 2 && !this.#locations.hasDurableCopy(hash);
  }

  /** Orders the next copy if one would help. Returns true once the blob is as safe as it can be. */
  #advance(hash: string, wait: Wait, now: number): boolean {
    const { membership, ports } = this.#locations;
    const { wanted } = wait;
    if (wanted === 2 && this.#locations.isDueInStore(hash)) {
      const { times = 0, error } = this.#storing.demand(hash) ?? {};
      if (times >= uploadTries) for (const done of wait.uploads.splice(0)) done(false, error);
      return false;
    }
    // The leader has the file before its standbys do, and they may be the second machine.
    if (this.#orders.isToMaster(hash)) return false;
    const copies = this.#locations.firmCopies(hash);
    if (spreadOf(copies) >= aimOf(wanted)) return true;
    if (this.#isOnlyTemporary(hash, wait)) {
      // Further temporary copies would not prevent the refusal. A durable worker may not have registered yet.
      const size = this.#locations.sizeOf(hash) ?? 0;
      if (!this.#orders.has(hash) && !this.#locations.hasDurableLocation(size))
        return membership.isReady;
      if (!membership.isReady && ports.master.isTemporary) return false;
    }
    const wish = { hash, copies, wanted };
    const to = this.#orders.choose(wish);
    if (to === undefined && spreadOf(copies) >= spread.machines) return true;
    if (this.#orders.has(hash)) return false;
    const isEarly = !membership.isReady && now < this.#ordersFrom;
    if (isEarly && (wait.isOld === true || to === "master" || to === undefined)) return false;
    if (to !== undefined) {
      this.#orders.order(hash, to);
      return false;
    }
    // A worker that has not registered yet may be the second location.
    if (!this.#orders.canImprove(wish)) return membership.isReady || copies.length >= wanted;
    wait.failingSince ??= now;
    if (now - wait.failingSince < limits.storePatienceMs) return false;
    ports.log.warn("failed to replicate a blob; it remains on one machine", { hash });
    return true;
  }

  stop(): void {
    for (const { uploads } of this.#waits.values()) for (const done of uploads) done(false);
    this.#waits.clear();
  }
}
