// Walks through all blobs, in slices that keep the loop responsive. The walk finds what must be copied or deleted,
// notifies draining workers when they may leave, and collects counts for `skein status` and last-copies.ts.

import type { CopyOrders, CopyRequest } from "./copy-orders.ts";
import { aimOf, spread, spreadOf } from "./copy-plan.ts";
import type { BlobCollector } from "./blob-collector.ts";
import type { Holder } from "./holder.ts";
import { UnderReplicatedBlobs, type LastCopies } from "./last-copies.ts";
import type { LocationIndex } from "./location-index.ts";
import type { Repair } from "./repair.ts";
import type { BlobUploader } from "./blob-uploader.ts";

/** The blobs that jobs and names use. Copies on a worker that may be restarting still count. */
export interface BlobCounts {
  blobs: number;
  bytes: number;
  /** Blobs that need two copies, and have one. Copies on one of several machines count as one. */
  single: number;
  /** Blobs that nobody can send now. It is 0 until all workers have sent their lists. */
  missing: number;
  /** Blobs that need two copies, and that would be lost with one more machine. */
  exposed: number;
  /** Blobs that only machines hold, without scratch data. It is 0 without a store. */
  unstored: number;
  /** Those of them that the store is going to take. The others are too large for it, or have no known copy. */
  storing: number;
  /** The first few hashes of the single and the missing blobs. */
  readonly singleHashes: string[];
  readonly missingHashes: string[];
}

export function noCounts(): BlobCounts {
  return {
    blobs: 0,
    bytes: 0,
    single: 0,
    missing: 0,
    exposed: 0,
    unstored: 0,
    storing: 0,
    singleHashes: [],
    missingHashes: [],
  };
}

interface Walk {
  readonly hashes: Iterator<string>;
  readonly counts: BlobCounts;
  /** The best spread that the workers and masters allow. */
  readonly ceiling: number;
  readonly owed: Map<Holder, Holder["owed"]>;
  readonly lacks: UnderReplicatedBlobs;
  readonly unused: string[];
  steps: number;
}

export interface ScanParts {
  readonly locations: LocationIndex;
  readonly orders: CopyOrders;
  readonly repair: Repair;
  readonly freeing: BlobCollector;
  readonly lastCopies: LastCopies;
  readonly storing: BlobUploader;
  /** Called when a walk becomes due sooner than the idle interval. */
  readonly onNews: () => void;
}

/** A slice takes a few milliseconds. */
const sliceHashes = 1_000;
const examplesMax = 100;
/** The pause between two walks grows with their length, so that they take a few percent of the time. */
const restMsPerHash = { workers: 0.005, blobs: 0.1, none: 0.1 };
/** If nothing has changed, a walk only finds expired uploads, and copies to retry. */
const idleRestMs = 5_000;

export class Scan {
  readonly #parts: ScanParts;
  #counts = noCounts();
  #walk: Walk | undefined;
  #last = { endedAt: 0, steps: 0 };
  #news: "none" | "blobs" | "workers" = "workers";
  #isCurrent = false;

  constructor(parts: ScanParts) {
    this.#parts = parts;
  }

  /** As of the last complete walk. */
  get counts(): Readonly<BlobCounts> {
    return this.#counts;
  }

  /** The last complete walk knew the lists of all workers, and no worker has changed since it began. */
  get isCurrent(): boolean {
    return this.#isCurrent;
  }

  /** Whether no walk that could find anything is under way, or due within `ms`. */
  isIdleFor(ms: number): boolean {
    if (this.#news !== "none" || this.#walk) return false;
    return this.#last.steps === 0 || this.#parts.locations.ports.clock.now() + ms < this.#dueAt;
  }

  get #dueAt(): number {
    const { endedAt, steps } = this.#last;
    return endedAt + steps * restMsPerHash[this.#news] + (this.#news === "none" ? idleRestMs : 0);
  }

  blobsChanged(): void {
    if (this.#news !== "none") return;
    this.#news = "blobs";
    this.#parts.onNews();
  }

  /** Shortens the pause before the next walk considerably. */
  workersChanged(): void {
    this.#news = "workers";
    this.#isCurrent = false;
    this.#parts.lastCopies.workersChanged();
    this.#parts.onNews();
  }

  /** The draining worker waits for `relieved` again, which only a later walk may send. */
  judgeAgain(holder: Holder): void {
    holder.isRelieved = false;
    this.workersChanged();
  }

  /** The blob has lost a copy, or needs more than before. The walk may have passed it. */
  recheck(hash: string): void {
    this.blobsChanged();
    this.#walk?.lacks.add(this.#parts.locations, hash, true);
    this.#parts.lastCopies.recheck(hash);
  }

  beginIfDue(): void {
    const { locations, repair } = this.#parts;
    if (this.#walk || locations.ports.clock.now() < this.#dueAt) return;
    this.#news = "none";
    const holders = [...locations.membership.all];
    const domains = holders.filter(({ counts, standing }) => counts || standing === "away");
    const draining = holders.filter((one) => one.standing === "draining" && one.isListed);
    repair.clear();
    this.#walk = {
      hashes: this.#hashes(),
      counts: noCounts(),
      ceiling: spreadOf([...domains, ...locations.masterLocations()]),
      owed: new Map(draining.map((holder) => [holder, { blobs: 0, bytes: 0 }])),
      lacks: new UnderReplicatedBlobs(),
      unused: [],
      steps: 0,
    };
    this.#slice(this.#walk);
  }

  /** Yields "" for a payload that need not be checked, so that a slice ends in time. */
  *#hashes(): Generator<string> {
    const { holders, ports } = this.#parts.locations;
    yield* holders.hashes();
    const named = ports.loop.peek((state) => (state.copiesWanted > 0 ? state.payloads : []));
    for (const [hash, { copies }] of named) {
      yield copies !== undefined && holders.sizeOf(hash) === undefined ? hash : "";
    }
  }

  #slice(walk: Walk): void {
    const { locations, freeing } = this.#parts;
    // For the blobs of a draining worker, all other workers are compared.
    const cost = walk.owed.size > 0 ? 1 + locations.membership.takers.length / 16 : 1;
    let isDone = false;
    for (let work = 0; work < sliceHashes && !isDone; work += cost, walk.steps++) {
      const next = walk.hashes.next();
      if (next.done === true) isDone = true;
      else if (next.value !== "") this.#visit(walk, next.value);
    }
    freeing.freeUnused(walk.unused.splice(0));
    if (isDone) this.#finish(walk);
    else locations.after(1, () => this.#slice(walk));
  }

  #visit(walk: Walk, hash: string): void {
    const { locations, repair, freeing } = this.#parts;
    const holders = locations.holders.of(hash);
    // The second half of the walk comes to this blob again if the journal knows it.
    if (holders.length === 0 && locations.holders.sizeOf(hash) !== undefined) {
      return locations.holders.tidy(hash);
    }
    walk.lacks.add(locations, hash);
    const wish = repair.wishFor(hash);
    if (wish.wanted === 0) return void (freeing.isUnused(hash) && walk.unused.push(hash));
    this.#count(walk, wish);
    this.#parts.storing.offer(hash);
    const aim = Math.min(aimOf(wish.wanted), walk.ceiling);
    const isShort = wish.copies.length === 0 || spreadOf(wish.copies) < aim;
    if (isShort) repair.add(wish);
    if (!wish.isDrain) return;
    for (const holder of holders) {
      const owed = walk.owed.get(holder);
      if (!owed) continue;
      // A worker with the last copy stays until its deadline, even if there is no other location.
      if (!locations.isLastCopy(holder, wish) && !(isShort && this.#awaitsCopy(holder, wish)))
        continue;
      owed.blobs++;
      owed.bytes += locations.sizeOf(hash) ?? 0;
    }
  }

  /** Whether a draining worker waits for a further copy of a blob that already has one elsewhere. */
  #awaitsCopy({ leaving }: Holder, wish: CopyRequest): boolean {
    const { orders, locations } = this.#parts;
    if (leaving && locations.ports.clock.now() >= leaving.hurriesAt) return false;
    return orders.has(wish.hash) || orders.canImprove(wish);
  }

  #count({ counts, ceiling }: Walk, { hash, copies }: CopyRequest): void {
    const { locations } = this.#parts;
    const used = locations.usedCopies(hash);
    if (used === 0) return;
    counts.blobs++;
    counts.bytes += locations.sizeOf(hash) ?? 0;
    if (used === 2 && locations.ports.store && !locations.isStored(hash)) {
      counts.unstored++;
      if (locations.isDueInStore(hash)) counts.storing++;
    }
    if (!locations.membership.isReady) return;
    const enough = ceiling >= spread.machines ? spread.machines : spread.oneMachine;
    if (!locations.isReachable(hash)) {
      if (counts.missing++ < examplesMax) counts.missingHashes.push(hash);
    } else if (used === 2) {
      if (spreadOf(locations.firmCopies(hash)) < spread.machines) counts.exposed++;
      if (spreadOf(copies) < enough && counts.single++ < examplesMax)
        counts.singleHashes.push(hash);
    }
  }

  #finish({ counts, owed, lacks, steps }: Walk): void {
    const { ports, term, membership } = this.#parts.locations;
    this.#walk = undefined;
    this.#counts = counts;
    this.#last = { endedAt: ports.clock.now(), steps };
    // If a worker has changed meanwhile, the walk may have relied on its copies.
    this.#isCurrent = this.#news !== "workers" && membership.isReady;
    if (this.#isCurrent) this.#parts.lastCopies.counted(lacks);
    for (const [holder, left] of owed) {
      holder.owed = left;
      // The worker's grace period may be shorter than the pause between two idle walks.
      if (holder.leaving && left.blobs > 0) this.blobsChanged();
      const isFree = holder.stored.blobs === 0 || (this.#isCurrent && left.blobs === 0);
      if (!isFree || holder.isRelieved || holder.standing !== "draining") continue;
      holder.isRelieved = true;
      holder.send({ kind: "relieved", term });
    }
  }
}
