// Tells workers where to fetch a blob or a bundle. Those who fetch the same one are told of each other, so
// that they pass its chunks on and the source sends about one copy.

import type { Peer } from "../../../protocol/data/blob-messages.ts";
import { limits } from "../../../protocol/limits.ts";
import { lot } from "./copy-plan.ts";
import type { Keeper } from "./keeper.ts";
import type { Ledger } from "./ledger.ts";

interface Seeker {
  readonly firstAt: number;
  readonly askedAt: number;
  readonly isSlice: boolean;
  /** It first asked a while ago, so its peers have not been enough. */
  readonly isRepeat: boolean;
  /** How many workers had the blob, or parts of it, at the last answer. */
  known: number;
  hadSource: boolean;
}

/** A worker that has not repeated its `seek` for this long has given up. */
const forgottenMs = 12_000;
/** A worker also asks several times in a row: for the size, and for each slice. */
const repeatMs = 3_000;
/** News for earlier seekers waits this long, because seekers come in bursts. */
const burstMs = 20;
/** Complete copies get this many places among the peers, and more if there are few other seekers. */
const completeMin = 3;
/** This many workers load a new bundle from the master. The others get it from them. */
const masterReaders = 3;

export class Seeking {
  readonly #ledger: Ledger;
  readonly #swarms = new Map<string, Map<Keeper, Seeker>>();
  readonly #changed = new Set<string>();
  /** Since when nobody could send each blob that somebody has asked for. */
  readonly #awaySince = new Map<string, number>();

  constructor(ledger: Ledger) {
    this.#ledger = ledger;
  }

  seek(keeper: Keeper, hash: string, isSlice: boolean): void {
    const swarm = this.#swarms.get(hash) ?? new Map<Keeper, Seeker>();
    const askedAt = this.#ledger.ports.clock.now();
    const firstAt = swarm.get(keeper)?.firstAt ?? askedAt;
    const isRepeat = askedAt - firstAt >= repeatMs;
    const seeker = { firstAt, askedAt, isSlice, isRepeat, known: 0, hadSource: false };
    this.#swarms.set(hash, swarm.set(keeper, seeker));
    this.awayMs(hash);
    this.#answer(keeper, seeker, hash, this.#offersOf(hash));
    if (swarm.size > 1) this.#tellSoon(hash);
  }

  /** The worker has the blob now, or has given up. */
  ended(keeper: Keeper, hash: string): void {
    const swarm = this.#swarms.get(hash);
    if (!swarm) return;
    swarm.delete(keeper);
    if (swarm.size === 0) this.#swarms.delete(hash);
    else this.#tellSoon(hash);
  }

  workersChanged(): void {
    for (const hash of this.#swarms.keys()) this.#tellSoon(hash);
  }

  /** How long nobody could send the blob (B10), counted from the first question about it. */
  awayMs(hash: string): number {
    const ledger = this.#ledger;
    if (!ledger.roster.isReady || ledger.isReachable(hash)) return 0;
    const now = ledger.ports.clock.now();
    const since = this.#awaySince.get(hash) ?? now;
    this.#awaySince.set(hash, since);
    return now - since;
  }

  forgetOld(): void {
    const ledger = this.#ledger;
    const now = ledger.ports.clock.now();
    for (const [hash, swarm] of this.#swarms) {
      for (const [keeper, { askedAt }] of swarm) {
        if (!keeper.link || now - askedAt > forgottenMs) this.ended(keeper, hash);
      }
    }
    for (const [hash, since] of this.#awaySince) {
      const isOld = now - since > 2 * limits.inputGoneMs && !ledger.useOf(hash);
      if (isOld || ledger.isReachable(hash)) this.#awaySince.delete(hash);
    }
  }

  #tellSoon(hash: string): void {
    if (this.#changed.size === 0) this.#ledger.after(burstMs, () => this.#tell());
    this.#changed.add(hash);
  }

  /** A seeker with a full list is told again only when the swarm has doubled. */
  #tell(): void {
    for (const hash of this.#changed) {
      const offers = this.#offersOf(hash);
      const size = offers.complete.length + offers.partial.length;
      for (const [keeper, seeker] of this.#swarms.get(hash) ?? []) {
        const { known, hadSource, isSlice } = seeker;
        const hasGrown = size > known && (known <= limits.blobPeersMax || size >= 2 * known);
        const hasNews = (hasGrown && !isSlice) || (!hadSource && offers.complete.length > 0);
        if (hasNews) this.#answer(keeper, seeker, hash, offers);
      }
    }
    this.#changed.clear();
  }

  #offersOf(hash: string): Offers {
    const complete = this.#ledger.sources(hash);
    const known = new Set(complete);
    const partial: Keeper[] = [];
    for (const [keeper, { isSlice }] of this.#swarms.get(hash) ?? []) {
      if (keeper.serves && !isSlice && !known.has(keeper)) partial.push(keeper);
    }
    return { complete, partial };
  }

  #answer(keeper: Keeper, seeker: Seeker, hash: string, offers: Offers): void {
    const ledger = this.#ledger;
    const complete = drawn(offers.complete, keeper, hash);
    const partial = seeker.isSlice ? [] : drawn(offers.partial, keeper, hash);
    const peers: Peer[] = this.#needsMaster(keeper, seeker, hash, offers)
      ? [ledger.masterPeer(keeper)]
      : [];
    const places = limits.blobPeersMax - peers.length;
    for (const one of complete.slice(0, Math.max(completeMin, places - partial.length))) {
      peers.push(ledger.peer(one, keeper));
    }
    for (const one of partial.slice(0, limits.blobPeersMax - peers.length)) {
      peers.push({ ...ledger.peer(one, keeper), partial: true });
    }
    seeker.known = offers.complete.length + offers.partial.length;
    seeker.hadSource = complete.length > 0;
    keeper.send({ kind: "fetch", term: ledger.term, hash, size: ledger.sizeOf(hash) ?? 0, peers });
  }

  /** The master also passes on what other masters have, and what this worker cannot reach by itself. */
  #needsMaster(keeper: Keeper, seeker: Seeker, hash: string, offers: Offers): boolean {
    if (offers.complete.some((one) => one !== keeper)) {
      const isStuck = seeker.isRepeat && keeper.fetching.get(hash)?.bytes === 0;
      return !keeper.isOn || isStuck;
    }
    return seeker.isRepeat || offers.partial.indexOf(keeper) < masterReaders;
  }
}

interface Offers {
  readonly complete: readonly Keeper[];
  /** The seekers that pass chunks on, in the order in which they came. */
  readonly partial: readonly Keeper[];
}

/** Each reader gets its own order, which is the same in every answer. */
function drawn(keepers: readonly Keeper[], reader: Keeper, hash: string): Keeper[] {
  const others = keepers.filter((keeper) => keeper !== reader);
  const lots = others.map((keeper) => {
    return { keeper, rank: lot(hash, reader.serial * 65_537 + keeper.serial) };
  });
  return lots.toSorted((a, b) => a.rank - b.rank).map(({ keeper }) => keeper);
}
