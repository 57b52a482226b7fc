// One registration of a worker, as a location for blobs.
//
// Each registration starts with an empty list of blobs. The worker's previous holder remains in use until the new list is
// complete, and is then discarded. So neither a reconnect nor a lost worker requires iterating over a worker's blobs.

import type {
  BlobOrder,
  DataOffer,
  FetchProgress,
  FreeSpace,
} from "../../../protocol/data/blob-messages.ts";
import type { WorkerLeaving } from "../../../protocol/messages.ts";
import type { BlobLink, Endpoint, WorkerIncarnation } from "./blob-ports.ts";

/**
 * - `active`: its copies count, and it takes more.
 * - `cordoned`: its copies count.
 * - `draining`: its copies can be read, and are being replaced (B11).
 * - `away`: it is registering, silent, stopping with its blobs, or recently lost. Its copies are neither relied on nor replaced.
 * - `lost`: its copies are being replaced (B8).
 * - `off`: it keeps no blobs for the cluster.
 */
export type HolderStatus = "active" | "cordoned" | "draining" | "away" | "lost" | "off";

/**
 * How long a worker that drains itself waits for blobs that have another copy. It may only be restarting, so it must not
 * wait until its entire disk is copied. If it stays away, repair completes those copies.
 */
const secondCopiesMs = 5_000;

export class Holder {
  readonly id: string;
  readonly incarnation: string;
  /** Counts the registrations of this term. */
  readonly serial: number;
  readonly isLocal: boolean;
  link: BlobLink | undefined;
  /** The worker's number. It is 0 until the registration is decided. */
  number = 0;
  host = "";
  zone: string | undefined;
  standing: HolderStatus = "away";
  /** When the session ended, by the leader's clock. */
  closedAt: number | undefined;
  isSilent = false;
  isVoid = false;
  isListed = false;
  hasVerdict = false;
  /** Set if the worker drains itself, as after a signal. */
  leaving: { readonly handsOver: boolean | undefined; readonly hurriesAt: number } | undefined;
  /** It has exited and may not return, so repair does not wait for it (B8). */
  isGone = false;

  offer: DataOffer | undefined;
  endpoint: Endpoint | undefined;
  /** Why its port cannot be used. */
  problem: string | undefined;
  /** The worker was told that it keeps blobs. */
  isOn = false;

  room: FreeSpace = { bytes: 0, percent: 0 };
  fetching: ReadonlyMap<string, FetchProgress> = new Map();
  traffic = { sentBytes: 0, receivedBytes: 0 };
  readonly stored = { blobs: 0, bytes: 0 };
  /** The copies that it was ordered to fetch, and when it last received anything. */
  readonly incoming = { blobs: 0, bytes: 0, progressAt: 0 };
  /** What must be copied before it may leave. */
  owed = { blobs: 0, bytes: 0 };
  isRelieved = false;
  /** The leader allowed none of the deletions in the worker's last `spare` message. */
  isLowOnSpace = false;

  #frees = 0;
  /** The number of the `free` for each hash that the worker may not have deleted yet, in rising order. */
  readonly #freeing = new Map<string, number>();

  constructor({ id, incarnation }: WorkerIncarnation, link: BlobLink, serial: number) {
    this.id = id;
    this.incarnation = incarnation;
    this.link = link;
    this.serial = serial;
    this.isLocal = /^(127\.|\[::1\])/.test(link.remote);
  }

  /** Whether an outcome or a deletion may rely on its copies. */
  get counts(): boolean {
    return this.standing === "active" || this.standing === "cordoned";
  }

  get isTemporary(): boolean {
    return this.offer?.temporary === true;
  }

  /** Notes the worker's own drain. Half of its time is reserved for last copies. */
  leave({ deadlineMs, handsOverBlobs }: Omit<WorkerLeaving, "kind">, now: number): void {
    const hurriesAt = now + Math.min(secondCopiesMs, (deadlineMs || Infinity) / 2);
    this.leaving = { handsOver: handsOverBlobs, hurriesAt: this.leaving?.hurriesAt ?? hurriesAt };
  }

  get serves(): boolean {
    return this.isOn && this.link !== undefined && !this.isSilent;
  }

  get freeBytes(): number {
    return Math.max(0, this.room.bytes - this.incoming.bytes);
  }

  send(order: BlobOrder): void {
    this.link?.send([order]);
  }

  /** Returns the number for a `free` of these hashes. */
  numberFree(hashes: readonly string[]): number {
    const n = ++this.#frees;
    for (const hash of hashes) this.#freeing.set(hash, n);
    return n;
  }

  /** Whether the worker reported this blob before it had executed a pending `free` for it. */
  isStale(hash: string, seen: number): boolean {
    return seen < (this.#freeing.get(hash) ?? 0);
  }

  acknowledgeFrees(seen: number): void {
    for (const [hash, n] of this.#freeing) {
      if (n > seen) return;
      this.#freeing.delete(hash);
    }
  }
}
