// Directs workers to the sources of a blob or a bundle, like a BitTorrent tracker. Workers that fetch the same blob are
// introduced to each other, so that they exchange its chunks and the source sends only about one copy.

import type { Peer } from "../../../protocol/data/blob-messages.ts";
import { limits } from "../../../protocol/limits.ts";
import { lot } from "./copy-plan.ts";
import type { Holder } from "./holder.ts";
import type { LocationIndex } from "./location-index.ts";

interface Downloader {
  readonly firstAt: number;
  readonly askedAt: number;
  readonly isSlice: boolean;
  /** The worker first asked a while ago, so the peers that it got have not been sufficient. */
  readonly isRepeat: boolean;
  /** How many workers had the blob, or parts of it, at the last answer. */
  known: number;
  hadSource: boolean;
}

/** A worker that has not repeated its `seek` for this long has given up. */
const forgottenMs = 12_000;
/** A worker also asks several times in a row: for the size, and for each slice. */
const repeatMs = 3_000;
/** Updates for earlier seekers are delayed by this long, because seekers arrive in bursts. */
const burstMs = 20;
/** A list of peers reserves this many entries for complete copies, and more if there are few other seekers. */
const completeMin = 3;
/** This many workers load a new bundle from the master. The others get it from them. */
const masterReaders = 3;

export class BlobTracker {
  readonly #locations: LocationIndex;
  readonly #swarms = new Map<string, Map<Holder, Downloader>>();
  readonly #changed = new Set<string>();
  /** For each requested blob, the time since which no source has been able to send it. */
  readonly #awaySince = new Map<string, number>();

  constructor(locations: LocationIndex) {
    this.#locations = locations;
  }

  seek(holder: Holder, hash: string, isSlice: boolean): void {
    const swarm = this.#swarms.get(hash) ?? new Map<Holder, Downloader>();
    const askedAt = this.#locations.ports.clock.now();
    const firstAt = swarm.get(holder)?.firstAt ?? askedAt;
    const isRepeat = askedAt - firstAt >= repeatMs;
    const seeker = { firstAt, askedAt, isSlice, isRepeat, known: 0, hadSource: false };
    this.#swarms.set(hash, swarm.set(holder, seeker));
    this.awayMs(hash);
    this.#answer(holder, seeker, hash, this.#offersOf(hash));
    if (swarm.size > 1) this.#notifySoon(hash);
  }

  /** The worker has the blob now, or has given up. */
  ended(holder: Holder, hash: string): void {
    const swarm = this.#swarms.get(hash);
    if (!swarm) return;
    swarm.delete(holder);
    if (swarm.size === 0) this.#swarms.delete(hash);
    else this.#notifySoon(hash);
  }

  workersChanged(): void {
    for (const hash of this.#swarms.keys()) this.#notifySoon(hash);
  }

  /** How long nobody could send the blob (B10), counted from the first question about it. */
  awayMs(hash: string): number {
    const locations = this.#locations;
    if (!locations.membership.isReady || locations.isReachable(hash)) return 0;
    const now = locations.ports.clock.now();
    const since = this.#awaySince.get(hash) ?? now;
    this.#awaySince.set(hash, since);
    return now - since;
  }

  forgetOld(): void {
    const locations = this.#locations;
    const now = locations.ports.clock.now();
    for (const [hash, swarm] of this.#swarms) {
      for (const [holder, { askedAt }] of swarm) {
        if (!holder.link || now - askedAt > forgottenMs) this.ended(holder, hash);
      }
    }
    for (const [hash, since] of this.#awaySince) {
      const isOld = now - since > 2 * limits.inputGoneMs && !locations.useOf(hash);
      if (isOld || locations.isReachable(hash)) this.#awaySince.delete(hash);
    }
  }

  #notifySoon(hash: string): void {
    if (this.#changed.size === 0) this.#locations.after(burstMs, () => this.#notify());
    this.#changed.add(hash);
  }

  /** A seeker with a full list of peers gets an update only when the swarm has doubled. */
  #notify(): void {
    for (const hash of this.#changed) {
      const offers = this.#offersOf(hash);
      const size = offers.complete.length + offers.partial.length;
      for (const [holder, seeker] of this.#swarms.get(hash) ?? []) {
        const { known, hadSource, isSlice } = seeker;
        const hasGrown = size > known && (known <= limits.blobPeersMax || size >= 2 * known);
        const hasNews = (hasGrown && !isSlice) || (!hadSource && offers.complete.length > 0);
        if (hasNews) this.#answer(holder, seeker, hash, offers);
      }
    }
    this.#changed.clear();
  }

  #offersOf(hash: string): Offers {
    const complete = this.#locations.sources(hash);
    const known = new Set(complete);
    const partial: Holder[] = [];
    for (const [holder, { isSlice }] of this.#swarms.get(hash) ?? []) {
      if (holder.serves && !isSlice && !known.has(holder)) partial.push(holder);
    }
    return { complete, partial };
  }

  #answer(holder: Holder, seeker: Downloader, hash: string, offers: Offers): void {
    const locations = this.#locations;
    const complete = drawn(offers.complete, holder, hash);
    const partial = seeker.isSlice ? [] : drawn(offers.partial, holder, hash);
    const peers: Peer[] = this.#needsMaster(holder, seeker, hash, offers)
      ? [locations.masterPeer(holder)]
      : [];
    const room = limits.blobPeersMax - peers.length;
    for (const one of complete.slice(0, Math.max(completeMin, room - partial.length))) {
      peers.push(locations.peer(one, holder));
    }
    for (const one of partial.slice(0, limits.blobPeersMax - peers.length)) {
      peers.push({ ...locations.peer(one, holder), partial: true });
    }
    seeker.known = offers.complete.length + offers.partial.length;
    seeker.hadSource = complete.length > 0;
    holder.send({
      kind: "fetch",
      term: locations.term,
      hash,
      size: locations.sizeOf(hash) ?? 0,
      peers,
    });
  }

  /** The master also passes on what other masters have, and what this worker cannot reach by itself. */
  #needsMaster(holder: Holder, seeker: Downloader, hash: string, offers: Offers): boolean {
    if (offers.complete.some((one) => one !== holder)) {
      const isStuck = seeker.isRepeat && holder.fetching.get(hash)?.bytes === 0;
      return !holder.isOn || isStuck;
    }
    return seeker.isRepeat || offers.partial.indexOf(holder) < masterReaders;
  }
}

interface Offers {
  readonly complete: readonly Holder[];
  /** The seekers that pass chunks on, in the order in which they came. */
  readonly partial: readonly Holder[];
}

/** Each reader gets its own order, which is the same in every answer. */
function drawn(holders: readonly Holder[], reader: Holder, hash: string): Holder[] {
  const others = holders.filter((holder) => holder !== reader);
  const lots = others.map((holder) => {
    return { holder, rank: lot(hash, reader.serial * 65_537 + holder.serial) };
  });
  return lots.toSorted((a, b) => a.rank - b.rank).map(({ holder }) => holder);
}
