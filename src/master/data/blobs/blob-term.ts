// Handles blobs for one term of a leader: it takes the workers' messages and the journal's effects, and passes
// them to the parts that decide. Nothing here outlives the term.

import type { BlobNews, WorkerHave, WorkerStock } from "../../../protocol/data/blob-messages.ts";
import { blockHashesMax, unpackHashes } from "../../../protocol/data/hash-block.ts";
import { limits } from "../../../protocol/limits.ts";
import type { BlobLink, BlobPorts, Life } from "./blob-ports.ts";
import { Census } from "./census.ts";
import { CopyOrders } from "./copy-orders.ts";
import { Enrolment } from "./enrolment.ts";
import { Freeing } from "./freeing.ts";
import type { Keeper } from "./keeper.ts";
import { LastCopies } from "./last-copies.ts";
import { Ledger } from "./ledger.ts";
import { Repair } from "./repair.ts";
import { Securing } from "./securing.ts";
import { Seeking } from "./seeking.ts";

const tickMs = 250;
/** A blob that appears by itself stays this long, because a master may be about to call it an upload. */
const unexplainedMs = 60_000;

export class BlobTerm {
  readonly ledger: Ledger;
  readonly enrolment: Enrolment;
  readonly orders: CopyOrders;
  readonly securing: Securing;
  readonly seeking: Seeking;
  readonly freeing: Freeing;
  readonly census: Census;
  readonly lastCopies: LastCopies;
  readonly repair: Repair;
  readonly #onReady: () => void;
  #isReviewDue = false;
  #standbys = "";

  constructor(ports: BlobPorts, term: number, onReady: () => void) {
    const ledger = new Ledger(ports, term);
    const orders = new CopyOrders(ledger, (hash) => this.#orderEnded(hash));
    this.ledger = ledger;
    this.orders = orders;
    this.enrolment = new Enrolment(ledger, (bound) => {
      if (bound) this.lastCopies.noteIfHolding(bound);
      this.#refresh();
    });
    this.securing = new Securing(ledger, orders);
    this.seeking = new Seeking(ledger);
    this.freeing = new Freeing(ledger);
    this.repair = new Repair(ledger, orders);
    this.lastCopies = new LastCopies(ledger);
    const { repair, freeing, lastCopies } = this;
    this.census = new Census({ ledger, orders, repair, freeing, lastCopies });
    this.#onReady = onReady;
    ledger.after(tickMs, () => this.#tick());
  }

  end(): void {
    this.ledger.end();
    this.securing.stop();
  }

  #tick(): void {
    this.enrolment.turnOnLate();
    this.#refresh();
    this.#watchStandbys();
    this.orders.check();
    this.securing.checkIdle();
    this.seeking.forgetOld();
    this.census.beginIfDue();
    this.repair.soon();
    this.freeing.checkRoom();
    this.#finishDrains();
    this.ledger.after(tickMs, () => this.#tick());
  }

  /** A standby is a place for copies, as a worker is. */
  #watchStandbys(): void {
    const before = this.#standbys;
    this.#standbys = this.ledger.ports.master.farStandbys().join();
    if (this.#standbys !== before) this.census.workersChanged();
  }

  /** Only a turn ends a drain, and an idle leader has none. */
  #finishDrains(): void {
    const { roster, ports } = this.ledger;
    const isDue = ports.loop.peek(({ workers }) =>
      [...workers.values()].some(
        (one) => one.state === "draining" && !roster.handsOver(one.number),
      ),
    );
    if (isDue) ports.loop.poke();
  }

  #refresh(): void {
    const { roster, isOver } = this.ledger;
    if (isOver || !roster.refresh()) return;
    this.census.workersChanged();
    if (roster.isReady) this.#onReady();
    if (this.#isReviewDue) return;
    // After an election, hundreds of workers change in one moment.
    this.#isReviewDue = true;
    this.ledger.after(1, () => {
      this.#isReviewDue = false;
      this.ledger.releaseLost();
      this.orders.check();
      this.securing.checkIdle();
      this.seeking.workersChanged();
    });
  }

  #orderEnded(hash: string): void {
    this.securing.check(hash);
    this.recheck(hash);
    this.repair.soon();
  }

  /** The blob has lost a copy, or needs more than before. */
  recheck(hash: string): void {
    this.census.recheck(hash);
    this.repair.add(this.repair.wishFor(hash));
  }

  /** An entry has freed these payloads. The census takes over those that would make this turn long. */
  freed(hashes: readonly string[]): void {
    this.freeing.freeUnused(hashes.slice(0, limits.sliceTasksMax));
    this.census.blobsChanged();
  }

  // ── sessions ───────────────────────────────────────────────────────────────────────────

  closed(link: BlobLink): void {
    const keeper = this.ledger.roster.on(link);
    if (!keeper) return;
    this.ledger.roster.close(keeper);
    this.#refresh();
  }

  leaves(link: BlobLink): void {
    const keeper = this.ledger.roster.on(link);
    if (keeper) keeper.isLeaving = true;
    this.#refresh();
  }

  /** The worker was sent `drain`, which makes it wait for `relieved` again. */
  drainSent(worker: number): void {
    const keeper = this.ledger.roster.latest.get(worker);
    this.#refresh();
    if (keeper?.standing !== "draining") return;
    keeper.isRelieved = false;
    this.census.workersChanged();
    this.census.beginIfDue();
  }

  received(link: BlobLink, life: Life, news: BlobNews): void {
    const { ledger } = this;
    if (news.term !== ledger.term) return;
    const keeper = ledger.roster.on(link) ?? ledger.roster.open(link, life);
    switch (news.kind) {
      case "have":
        return this.#have(keeper, news);
      case "made": {
        const wanted = news.scratch === true ? 1 : 2;
        ledger.claim(keeper, news.hash, wanted);
        this.#add(keeper, news, 0);
        return this.securing.made(keeper, news.hash, wanted, news.n ?? 0);
      }
      case "release":
        return this.#release(keeper, unpackHashes(news.hashes));
      case "seek":
        return this.seeking.seek(keeper, news.hash, news.slice === true);
      case "spare":
        if (!keeper.hasVerdict) return this.freeing.free(keeper, []);
        return this.freeing.spare(keeper, unpackHashes(news.hashes), news.bytes);
      case "stock":
        return this.#stock(keeper, news);
    }
  }

  #have(keeper: Keeper, { seen, hashes, sizes, gone, last }: WorkerHave): void {
    for (const hash of unpackHashes(gone)) {
      this.ledger.holders.remove(keeper, hash);
      this.seeking.ended(keeper, hash);
      this.orders.ended(hash, keeper, false);
      this.recheck(hash);
    }
    // An unknown blob in a list may be an upload to the previous leader, or be newer than a restored journal.
    const keptMs = keeper.isListed ? unexplainedMs : limits.uploadKeptMs;
    for (const [i, hash] of unpackHashes(hashes).entries()) {
      this.#add(keeper, { hash, size: sizes[i] ?? 0, seen }, keptMs);
      this.securing.check(hash);
    }
    keeper.carriedOut(seen);
    if (last !== true || keeper.isListed) return;
    keeper.isListed = true;
    this.census.workersChanged();
    this.#refresh();
  }

  #add(keeper: Keeper, { hash, size, seen }: Said, keptMs: number): void {
    if (keeper.isStale(hash, seen)) return;
    const { holders, ports } = this.ledger;
    const isNew = holders.sizeOf(hash) === undefined;
    const isUnknown = isNew && !this.ledger.useOf(hash) && this.ledger.wanted(hash) === 0;
    const isCounted = holders.add(keeper, hash, size);
    if (keeper.stored.blobs === 1) this.lastCopies.noteIfHolding(keeper);
    if (isUnknown && keptMs > 0) holders.keepUntil(hash, ports.clock.now() + keptMs);
    this.census.blobsChanged();
    this.seeking.ended(keeper, hash);
    this.orders.ended(hash, keeper, isCounted);
  }

  #release(keeper: Keeper, hashes: readonly string[]): void {
    for (const hash of hashes) {
      this.ledger.release(keeper, hash);
      this.securing.released(keeper, hash);
    }
    this.freeing.freeUnused(hashes);
  }

  #stock(keeper: Keeper, { room, fetching, sentBytes, receivedBytes }: WorkerStock): void {
    if (receivedBytes > keeper.traffic.receivedBytes) {
      keeper.incoming.progressAt = this.ledger.ports.clock.now();
    }
    keeper.room = room;
    keeper.isCramped &&= room.percent >= limits.oldResultsPercent;
    keeper.traffic = { sentBytes, receivedBytes };
    keeper.fetching = new Map(fetching.slice(0, blockHashesMax).map((one) => [one.hash, one]));
  }
}

interface Said {
  readonly hash: string;
  readonly size: number;
  readonly seen: number;
}
