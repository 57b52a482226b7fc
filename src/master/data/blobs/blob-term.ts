// Handles blobs for one term of a leader: it takes the workers' messages and the journal's effects, and passes
// them to the parts that decide. Nothing here outlives the term.

import { Deadline, restTickMs } from "../../../lib/deadline.ts";
import type { BlobNews, WorkerHave, WorkerStock } from "../../../protocol/data/blob-messages.ts";
import { blockHashesMax, unpackHashes } from "../../../protocol/data/hash-block.ts";
import { limits } from "../../../protocol/limits.ts";
import type { WorkerLeaving } from "../../../protocol/messages.ts";
import type { BlobLink, BlobPorts, WorkerIncarnation } from "./blob-ports.ts";
import { Scan } from "./scan.ts";
import { CopyOrders } from "./copy-orders.ts";
import { Enrolment } from "./enrolment.ts";
import { BlobCollector } from "./blob-collector.ts";
import type { Holder } from "./holder.ts";
import { LastCopies } from "./last-copies.ts";
import { LocationIndex } from "./location-index.ts";
import { Repair } from "./repair.ts";
import { Replication } from "./replication.ts";
import { BlobTracker } from "./blob-tracker.ts";
import { BlobUploader } from "./blob-uploader.ts";

/** The period of the checks while blobs or workers are changing. */
const tickMs = 250;
/** An unexpected blob is kept for this long, because a master may be about to register it as an upload. */
const unexplainedMs = 60_000;

export class BlobTerm {
  readonly locations: LocationIndex;
  readonly enrolment: Enrolment;
  readonly orders: CopyOrders;
  readonly replication: Replication;
  readonly seeking: BlobTracker;
  readonly freeing: BlobCollector;
  readonly scan: Scan;
  readonly lastCopies: LastCopies;
  readonly repair: Repair;
  readonly storing: BlobUploader;
  readonly #onReady: () => void;
  readonly #checks: Deadline;
  #isReviewDue = false;
  #standbys = "";

  constructor(ports: BlobPorts, term: number, onReady: () => void) {
    this.#checks = new Deadline(ports.clock, () => this.#tick());
    const locations = new LocationIndex(ports, term);
    const orders = new CopyOrders(locations, (hash) => this.#orderEnded(hash));
    this.locations = locations;
    this.orders = orders;
    this.enrolment = new Enrolment(locations, (bound) => {
      if (bound) this.lastCopies.noteIfHolding(bound);
      this.#refresh();
    });
    const storing = new BlobUploader(locations, (hash) => {
      this.replication.check(hash);
      this.scan.blobsChanged();
    });
    this.storing = storing;
    this.replication = new Replication(locations, orders, storing, (maker) =>
      this.scan.judgeAgain(maker),
    );
    this.seeking = new BlobTracker(locations);
    this.freeing = new BlobCollector(locations);
    this.repair = new Repair(locations, orders);
    this.lastCopies = new LastCopies(locations);
    const { repair, freeing, lastCopies } = this;
    const onNews = () => this.#checks.byTick(tickMs);
    this.scan = new Scan({ locations, orders, repair, freeing, lastCopies, storing, onNews });
    this.#onReady = onReady;
    this.#checks.byTick(tickMs);
  }

  end(): void {
    this.#checks.stop();
    this.locations.end();
    this.replication.stop();
  }

  #tick(): void {
    this.enrolment.turnOnLate();
    this.#refresh();
    this.#watchStandbys();
    this.orders.check();
    this.replication.checkIdle();
    this.seeking.forgetOld();
    this.storing.forgetOld();
    this.locations.forgetOldUploads();
    this.scan.beginIfDue();
    this.repair.soon();
    this.freeing.checkRoom();
    this.#finishDrains();
    this.#checks.byTick(this.#isAtRest ? restTickMs : tickMs);
  }

  get #isAtRest(): boolean {
    const { scan, orders, replication, locations } = this;
    const isSteady = locations.membership.isSteady;
    return isSteady && scan.isIdleFor(restTickMs) && orders.isIdle && replication.isIdle;
  }

  /** A standby is a location for copies, as a worker is. */
  #watchStandbys(): void {
    const before = this.#standbys;
    this.#standbys = this.locations.ports.master.farStandbys().join();
    if (this.#standbys !== before) this.scan.workersChanged();
  }

  /** Wakes the loop if a drain can finish. Only a turn ends a drain, and an idle leader takes no turns. */
  #finishDrains(): void {
    const { membership, ports } = this.locations;
    const isDue = ports.loop.peek(({ workers }) =>
      [...workers.values()].some(
        (one) => one.state === "draining" && !membership.handsOver(one.number),
      ),
    );
    if (isDue) ports.loop.poke();
  }

  #refresh(): void {
    const { membership, isOver } = this.locations;
    if (isOver || !membership.refresh()) return;
    this.scan.workersChanged();
    if (membership.isReady) this.#onReady();
    if (this.#isReviewDue) return;
    // After an election, hundreds of workers change at the same time, so their changes share one review.
    this.#isReviewDue = true;
    this.locations.after(1, () => {
      this.#isReviewDue = false;
      this.locations.releaseLost();
      this.orders.check();
      this.replication.checkIdle();
      this.seeking.workersChanged();
      this.locations.ports.master.workersChanged();
    });
  }

  #orderEnded(hash: string): void {
    this.replication.check(hash);
    this.recheck(hash);
    this.repair.soon();
  }

  /** The blob has lost a copy, or needs more than before. */
  recheck(hash: string): void {
    this.scan.recheck(hash);
    this.storing.offer(hash);
    this.repair.add(this.repair.wishFor(hash));
  }

  /** An entry has freed these payloads. The scan takes over those that would make this turn long. */
  freed(hashes: readonly string[]): void {
    this.freeing.freeUnused(hashes.slice(0, limits.sliceTasksMax));
    this.scan.blobsChanged();
  }

  // ── sessions ───────────────────────────────────────────────────────────────────────────

  closed(link: BlobLink): void {
    const holder = this.locations.membership.on(link);
    if (!holder) return;
    this.locations.membership.close(holder);
    this.#refresh();
  }

  leaves(link: BlobLink, leaving: Omit<WorkerLeaving, "kind">): void {
    const holder = this.locations.membership.on(link);
    if (!holder) return;
    holder.leave(leaving, this.locations.ports.clock.now());
    this.drainSent(holder.number);
  }

  /** The worker was sent `drain`, which makes it wait for `relieved` again. */
  drainSent(worker: number): void {
    const holder = this.locations.membership.latest.get(worker);
    this.#checks.byTick(tickMs);
    this.#refresh();
    if (holder?.standing !== "draining") return;
    this.scan.judgeAgain(holder);
    this.scan.beginIfDue();
  }

  received(link: BlobLink, life: WorkerIncarnation, news: BlobNews): void {
    const { locations } = this;
    if (news.term !== locations.term) return;
    const holder = locations.membership.on(link) ?? locations.membership.open(link, life);
    switch (news.kind) {
      case "have":
        return this.#have(holder, news);
      case "made": {
        const wanted = news.scratch === true ? 1 : 2;
        locations.claim(holder, news.hash, wanted);
        this.#add(holder, news, 0);
        return this.replication.made(holder, news.hash, wanted, news.n);
      }
      case "release":
        return this.#release(holder, unpackHashes(news.hashes));
      case "seek":
        return this.seeking.seek(holder, news.hash, news.slice === true);
      case "spare":
        if (!holder.hasVerdict) return this.freeing.free(holder, []);
        return this.freeing.spare(holder, unpackHashes(news.hashes), news.bytes);
      case "stock":
        return this.#stock(holder, news);
    }
  }

  #have(holder: Holder, { seen, hashes, sizes, gone, last }: WorkerHave): void {
    for (const hash of unpackHashes(gone)) {
      this.locations.holders.remove(holder, hash);
      this.seeking.ended(holder, hash);
      this.orders.ended(hash, holder, false);
      this.recheck(hash);
    }
    // An unknown blob in a list may be an upload to the previous leader, or be newer than a restored journal.
    const keptMs = holder.isListed ? unexplainedMs : limits.uploadKeptMs;
    for (const [i, hash] of unpackHashes(hashes).entries()) {
      this.#add(holder, { hash, size: sizes[i] ?? 0, seen }, keptMs);
      this.replication.check(hash);
    }
    holder.acknowledgeFrees(seen);
    if (last !== true || holder.isListed) return;
    holder.isListed = true;
    this.scan.workersChanged();
    this.#refresh();
  }

  #add(holder: Holder, { hash, size, seen }: ReportedBlob, keptMs: number): void {
    if (holder.isStale(hash, seen)) return;
    const { holders, ports } = this.locations;
    const isNew = holders.sizeOf(hash) === undefined;
    const isUnknown = isNew && !this.locations.useOf(hash) && this.locations.wanted(hash) === 0;
    const isCounted = holders.add(holder, hash, size);
    if (holder.stored.blobs === 1) this.lastCopies.noteIfHolding(holder);
    if (isUnknown && keptMs > 0) holders.keepUntil(hash, ports.clock.now() + keptMs);
    this.scan.blobsChanged();
    this.seeking.ended(holder, hash);
    this.orders.ended(hash, holder, isCounted);
  }

  #release(holder: Holder, hashes: readonly string[]): void {
    for (const hash of hashes) {
      this.locations.release(holder, hash);
      this.replication.released(holder, hash);
    }
    this.freeing.freeUnused(hashes);
  }

  #stock(holder: Holder, { room, fetching, sentBytes, receivedBytes }: WorkerStock): void {
    if (receivedBytes > holder.traffic.receivedBytes) {
      holder.incoming.progressAt = this.locations.ports.clock.now();
    }
    holder.room = room;
    holder.isLowOnSpace &&= room.percent >= limits.oldResultsPercent;
    holder.traffic = { sentBytes, receivedBytes };
    holder.fetching = new Map(fetching.slice(0, blockHashesMax).map((one) => [one.hash, one]));
  }
}

interface ReportedBlob {
  readonly hash: string;
  readonly size: number;
  readonly seen: number;
}
