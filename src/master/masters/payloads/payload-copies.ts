// Access to payloads on any master's disk (A1), for the API, the sessions and the peers. payload-spread.ts
// replicates the leader's payloads, and payload-pull.ts fetches missing ones. On PostgreSQL, stored-payloads.ts
// does both with the store.

import type { CancelTimer, Clock } from "../../../lib/clock.ts";
import type { Log } from "../../../lib/log.ts";
import type { PayloadRange, PayloadRead, PayloadStore } from "../../../payloads/payload-store.ts";
import { limits } from "../../../protocol/limits.ts";
import type { Standby } from "../peers/peer-ports.ts";
import type { Peers } from "../peers/peers.ts";
import { pullBlobs, type BlobPullOptions } from "./blob-pull.ts";
import { PayloadPull, type PullOptions } from "./payload-pull.ts";
import { PayloadSpread } from "./payload-spread.ts";
import type { PeerAccess } from "../peers/peer-http.ts";
import type { StoredPayloads } from "./stored-payloads.ts";

export interface PayloadCopiesOptions extends PeerAccess {
  readonly clock: Clock;
  readonly log: Log;
  readonly payloads: PayloadStore;
  readonly peers: Pick<Peers, "live" | "fetch">;
  /** The masters to ask, in general or for one payload, the leader first. */
  readonly others: (hash?: string) => readonly string[];
  /** Index of the last durable batch. */
  readonly index: () => number;
  /** The hashes that the state names, with undefined for each blob. They may change during iteration. */
  readonly named: () => Iterable<string | undefined>;
  readonly blobs: BlobPullOptions["blobs"];
  readonly stored?: StoredPayloads | undefined;
}

/** The other masters' lists of blobs may be long, so only one poll in this many asks for them. */
const pollsPerList = 12;

export class PayloadCopies {
  readonly #options: PayloadCopiesOptions;
  readonly #spread: PayloadSpread;
  readonly #pull: PayloadPull;
  /** When each payload was last requested by a caller that may be about to name it in an entry. */
  readonly #wanted = new Map<string, number>();
  #cancelPoll: CancelTimer;
  #missing = 0;
  #pollsUntilList = 0;
  #pullingBlobs: Promise<number> | undefined;

  constructor(options: PayloadCopiesOptions) {
    this.#options = options;
    this.#spread = new PayloadSpread(options);
    this.#pull = new PayloadPull(options);
    this.#cancelPoll = options.clock.after(limits.payloadLookMs, () => this.#poll());
  }

  stop(): void {
    this.#cancelPoll();
    this.#spread.stop();
    this.#pull.stop();
  }

  // ── the leader ─────────────────────────────────────────────────────────────────────────

  /**
   * Prepares payloads to be named in an entry: fetches the missing ones, then waits until min(2, live
   * masters) have each, or the store has. A payload that no master has stays missing, and the decision deals
   * with it. Rejects with `stalled`, and on PostgreSQL also with `not_leading`.
   */
  async secure(
    hashes: readonly string[],
    options?: PullOptions & { readonly bundle?: string | undefined },
  ): Promise<void> {
    const { payloads, clock, stored } = this.#options;
    for (const hash of hashes) this.#wanted.set(hash, clock.now());
    const missing = hashes.filter((hash) => !this.has(hash));
    if (missing.length > 0)
      await Promise.all(missing.map((hash) => this.#pull.pull(hash, options)));
    const toStore = new Set(stored && hashes.filter((hash) => stored.wants(hash, options?.bundle)));
    if (stored) await Promise.all([...toStore].map((hash) => stored.secure(hash)));
    await this.#spread.spread(hashes.filter((hash) => payloads.has(hash) && !toStore.has(hash)));
  }

  /** Whether this master can read the payload without another machine of the cluster. */
  has(hash: string): boolean {
    const { payloads, stored } = this.#options;
    return payloads.has(hash) || stored?.has(hash) === true;
  }

  /** The number of payloads that recently timed out waiting for a second copy. */
  get unreplicatedCount(): number {
    return this.#spread.unreplicatedCount;
  }

  /** Whether `secure` would have nothing to do. */
  areSecure(hashes: readonly string[]): boolean {
    const { payloads, stored } = this.#options;
    if (stored?.keepsAll) return hashes.every((hash) => stored.has(hash));
    return hashes.every((hash) => payloads.has(hash)) && this.#spread.areSpread(hashes);
  }

  /** The standbys that have confirmed a copy to this leader. Others may have one too. */
  standbysWith(hash: string): string[] {
    return this.#spread.standbysWith(hash);
  }

  /** `PeersPorts.onHave`. */
  had(standby: Standby, hashes: readonly string[], applied: number): void {
    this.#spread.had(standby, hashes, applied);
  }

  /** Called when this master starts to lead. */
  elected(): void {
    this.#spread.reset();
    this.#pollsUntilList = 0;
  }

  // ── every master ───────────────────────────────────────────────────────────────────────

  /** Reads a payload, fetching it if needed. Undefined if neither the store nor a master has it. */
  async read(hash: string, range?: Partial<PayloadRange>): Promise<PayloadRead | undefined> {
    const here = await this.#options.payloads.read(hash, range);
    if (here) return here;
    await this.#options.stored?.fetch(hash);
    return (await this.#pull.pull(hash)) ? this.#options.payloads.read(hash, range) : undefined;
  }

  /** Returns a payload's size, fetching it if needed. */
  async size(hash: string, options?: PullOptions): Promise<number | undefined> {
    this.#wanted.set(hash, this.#options.clock.now());
    await this.#options.stored?.fetch(hash);
    await this.#pull.pull(hash, options);
    return this.#options.payloads.size(hash);
  }

  /** Whether the payload was requested since `at`. A result may wait long for the entry that names it. */
  wantedSince(hash: string, at: number): boolean {
    return (this.#wanted.get(hash) ?? -Infinity) >= at;
  }

  forgetWanted(before: number): void {
    for (const [hash, at] of this.#wanted) if (at < before) this.#wanted.delete(hash);
  }

  /** `PeersPorts.fetch`. */
  fetch(hash: string, from: string, done: (ok: boolean) => void): void {
    // Check again at the end, because the payload may have been freed during the copy.
    const settle = () => done(this.#options.payloads.has(hash));
    void this.#pull.pull(hash, { first: from }).then(settle);
  }

  /** Performs the `payloadsFreed` effect. Standbys delete all of the hashes, and this master the `unneeded` ones. */
  async freed(index: number, hashes: readonly string[], unneeded = hashes): Promise<void> {
    this.#spread.freed(index, hashes);
    await this.#options.payloads.delete(unneeded);
  }

  /** Fetches the payloads that the state names and this master lacks. Returns how many are still missing. */
  pullNamed(): Promise<number> {
    return this.#pull.pullNamed(this.#options.named());
  }

  /** Fetches the blobs that other masters keep. Returns how many are still missing. */
  pullBlobs(): Promise<number> {
    const end = () => (this.#pullingBlobs = undefined);
    return (this.#pullingBlobs ??= pullBlobs(this.#options, this.#pull).finally(end));
  }

  #poll(): void {
    const { clock, log, others, stored } = this.#options;
    stored
      ?.evict(this.#wanted)
      .catch((error: unknown) => log.warn("failed to delete cached payloads", { error }));
    const again = (delayMs: number) => {
      this.#cancelPoll = clock.after(delayMs, () => this.#poll());
    };
    if (others().length === 0) return again(limits.payloadLookMs);
    if (this.#pollsUntilList-- <= 0) {
      this.#pollsUntilList = pollsPerList;
      // Large blobs take long, and must not hold up the next poll.
      this.pullBlobs().catch((error: unknown) => log.warn("failed to copy blobs", { error }));
    }
    this.pullNamed().then(
      (missing) => {
        const before = this.#missing;
        this.#missing = missing;
        if (missing > 0 && missing !== before)
          log.warn("payloads are missing on this master", { missing });
        // Back off if no master has them.
        again(missing > 0 && missing === before ? 12 * limits.payloadLookMs : limits.payloadLookMs);
      },
      (error: unknown) => {
        log.warn("failed to copy payloads", { error });
        again(limits.payloadLookMs);
      },
    );
  }
}
