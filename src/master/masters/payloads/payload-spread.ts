// Tracks which standby has which payload, and requests copies until min(2, live masters) have each (A1). The
// leader does this before it answers a PUT or decides a request that names a payload.
//
// - A standby's `have` counts until an entry frees the hash. A `have` sent before the standby applied that
//   entry is ignored, because the entry will delete the bytes.
// - Only live standbys are asked and counted. Without any, one copy is enough.

import type { CancelTimer, Clock } from "../../../lib/clock.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import type { Standby } from "../peers/peer-ports.ts";
import type { Peers } from "../peers/peers.ts";

export interface PayloadSpreadOptions {
  readonly clock: Clock;
  readonly peers: Pick<Peers, "live" | "fetch">;
  /** Index of the last durable batch. */
  readonly index: () => number;
}

interface Waiting {
  hashes: readonly string[];
  readonly until: number;
  readonly done: (error?: Error) => void;
}

const pollMs = 100;
const askAgainMs = 1_000;
/** A caller that times out retries at once, so no timeout for this long means that nobody is waiting. */
const noWaiterMs = 3 * limits.payloadSpreadMs;

export class PayloadSpread {
  readonly #options: PayloadSpreadOptions;
  /** The hashes that each standby has, by incarnation. */
  readonly #known = new Map<string, Set<string>>();
  readonly #waiting = new Set<Waiting>();
  /** When each standby was last asked for each pending hash. */
  readonly #asked = new Map<string, number>();
  /** A standby that has not applied this index may still hold freed payloads. */
  #freedIndex: number;
  #cancelPoll: CancelTimer | null = null;
  /** When the last wait timed out, and for how many payloads. */
  #vain = { at: -Infinity, hashes: 0 };

  constructor(options: PayloadSpreadOptions) {
    this.#options = options;
    this.#freedIndex = options.index();
  }

  /** Resolves once enough live masters have all of them; rejects with `stalled` when that takes too long. */
  spread(hashes: readonly string[]): Promise<void> {
    const missing = this.#notSpread(hashes);
    if (missing.length === 0) return Promise.resolve();
    return new Promise((resolve, reject) => {
      const until = this.#options.clock.now() + limits.payloadSpreadMs;
      const done = (error?: Error) => (error ? reject(error) : resolve());
      this.#waiting.add({ hashes: missing, until, done });
      this.#poll();
    });
  }

  /** The number of payloads that recently timed out because no standby took them. Normally 0. */
  get unreplicatedCount(): number {
    return this.#options.clock.now() - this.#vain.at < noWaiterMs ? this.#vain.hashes : 0;
  }

  /** Checks only the standbys' copies, not this master's. */
  areSpread(hashes: readonly string[]): boolean {
    return this.#notSpread(hashes).length === 0;
  }

  standbysWith(hash: string): string[] {
    return this.#options.peers.live().flatMap((one) => (this.#has(one, hash) ? one.id : []));
  }

  /** `PeersPorts.onHave`. */
  had({ incarnation }: Standby, hashes: readonly string[], applied: number): void {
    if (applied < this.#freedIndex) {
      for (const hash of hashes) this.#asked.delete(`${incarnation} ${hash}`); // ask again
      return this.#soon();
    }
    const known = this.#known.get(incarnation) ?? new Set();
    this.#known.set(incarnation, known);
    for (const hash of hashes) known.add(hash);
    this.#soon();
  }

  /** The batch at `index` freed these payloads, so every master deletes them. */
  freed(index: number, hashes: readonly string[]): void {
    this.#freedIndex = Math.max(this.#freedIndex, index);
    for (const known of this.#known.values()) for (const hash of hashes) known.delete(hash);
  }

  /** A new leader forgets what the standbys had, because it may have been freed since. */
  reset(): void {
    this.#known.clear();
    this.#asked.clear();
    this.#freedIndex = this.#options.index();
  }

  stop(): void {
    this.#cancelPoll?.();
    for (const { done } of this.#waiting) done(stalled(0));
    this.#waiting.clear();
  }

  /** The hashes that no live standby has. Empty if there is no live standby. */
  #notSpread(hashes: readonly string[]): readonly string[] {
    if (hashes.length === 0) return hashes;
    const live = this.#options.peers.live();
    if (live.length === 0) return [];
    return hashes.filter((hash) => !live.some((standby) => this.#has(standby, hash)));
  }

  #has({ incarnation }: Standby, hash: string): boolean {
    return this.#known.get(incarnation)?.has(hash) ?? false;
  }

  /** Checks again after the messages that have just arrived are handled. */
  #soon(): void {
    if (this.#waiting.size > 0) this.#pollIn(0);
  }

  #pollIn(ms: number): void {
    this.#cancelPoll?.();
    this.#cancelPoll = this.#options.clock.after(ms, () => this.#poll());
  }

  #poll(): void {
    const now = this.#options.clock.now();
    for (const waiting of this.#waiting) {
      waiting.hashes = this.#notSpread(waiting.hashes);
      const { hashes, until, done } = waiting;
      if (hashes.length > 0 && now < until) continue;
      this.#waiting.delete(waiting);
      if (hashes.length > 0) this.#vain = { at: now, hashes: hashes.length };
      done(hashes.length > 0 ? stalled(hashes.length) : undefined);
    }
    if (this.#waiting.size === 0) return this.#forget();
    this.#ask(now);
    this.#pollIn(pollMs);
  }

  /** Asks every standby. All will need the payload, and the first copy ends the wait. */
  #ask(now: number): void {
    const { peers } = this.#options;
    const wanted = new Set([...this.#waiting].flatMap(({ hashes }) => hashes));
    for (const standby of peers.live()) {
      const due = [...wanted].filter((hash) => {
        const asked = this.#asked.get(`${standby.incarnation} ${hash}`) ?? -Infinity;
        return !this.#has(standby, hash) && now - asked >= askAgainMs;
      });
      if (due.length === 0) continue;
      for (const hash of due) this.#asked.set(`${standby.incarnation} ${hash}`, now);
      peers.fetch(standby.id, due, this.#freedIndex);
    }
  }

  /** With no waits left, drops the request times and the records of departed standbys. */
  #forget(): void {
    this.#asked.clear();
    const live = new Set(this.#options.peers.live().map(({ incarnation }) => incarnation));
    for (const incarnation of this.#known.keys()) {
      if (!live.has(incarnation)) this.#known.delete(incarnation);
    }
  }
}

function stalled(count: number): SkeinError {
  const what =
    count === 0 ? "This master is shutting down." : `${count} payloads are on this master only.`;
  return new SkeinError("stalled", `${what} They must be replicated to a second master first.`, {
    hint: "Retry, and check the standbys' disks.",
    retryAfter: 1,
  });
}
