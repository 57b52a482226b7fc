// One master's connection to the journal, less reliable than any real engine's. It can be slow, stalled for
// up to a minute, or cut in either direction. An append can be refused or duplicated, or lose its response
// and be stored now, later or never. Tails can see an old head, and notifications can be lost, late or
// spurious.
//
// Only the engines' promises hold: the fence, the meaning of `refused`, and that `read` and `head` see every
// acknowledged batch.

import { headWentBack, trimmedAway } from "../../src/journal/chain.ts";
import { JournalHalt } from "../../src/journal/halt.ts";
import type { AppendResult, EncodedBatch, Head, StoredBatch } from "../../src/journal/journal.ts";
import { EngineUnavailable } from "../../src/journal/unavailable.ts";
import type { Process } from "./process.ts";
import { batchAt, batchesAfter, type SimStore, type View } from "./store.ts";
import type { World } from "./world.ts";

/** The link between a master's machine and the engine. It outlives the master's process. */
export class EngineLink {
  /** The engine does nothing for this master until then. */
  stalledUntil = 0;
  /** Requests, or answers, do not arrive until then. */
  readonly blockedUntil = { request: 0, answer: 0 };
  /** A tail sees the journal as it was this long ago. */
  lagMs = 0;
  /** The content that this master sees: the store, or a damaged view of it. */
  view: View;
  /** Requests and answers that wait for the fault to end. */
  readonly waiting = new Set<() => void>();

  constructor(view: View) {
    this.view = view;
  }

  /** Whether the master and the engine can reach each other now. */
  isSound(now: number, store: SimStore): boolean {
    const { request, answer } = this.blockedUntil;
    return Math.max(store.stalledUntil, this.stalledUntil, request, answer) <= now;
  }

  heal(): void {
    this.stalledUntil = this.blockedUntil.request = this.blockedUntil.answer = 0;
    this.lagMs = 0;
    for (const go of [...this.waiting]) go();
  }
}

type Done<T> = (answer: T | Error) => void;

/** The connection of one master incarnation. */
export class SimJournal {
  /** The highest head that a read of the tail has found. */
  highestHead = 0;
  readonly journalId: string;
  readonly #world: World;
  readonly #link: EngineLink;
  readonly #process: Process;
  readonly #by: string;
  /** The answer to the last append was lost. */
  #lostLast = false;
  /** The highest index this connection has seen. */
  #seen = 0;

  /** `by` identifies the writer. */
  constructor(world: World, link: EngineLink, process: Process, by: string) {
    this.#world = world;
    this.#by = by;
    this.#link = link;
    this.#process = process;
    this.journalId = world.store.journalId;
  }

  append(expected: number, batch: EncodedBatch, done: Done<AppendResult>): void {
    const { random, knobs, calm } = this.#world;
    const chance = random.journal;
    const { lostThenNever, lostThenLate, lostButStored, refused, duplicated } = knobs.journal;
    this.#world.check(batch.index === expected + 1, `next index: ${batch.index} after ${expected}`);
    const answer = (result: AppendResult | Error): void => {
      const late = result instanceof EngineUnavailable;
      done(late ? { kind: "unknown", cause: result } : result);
    };
    const { store } = this.#world;
    const { era } = store;
    const store_ = (): AppendResult => {
      if (store.era !== era) return lost();
      const result = this.#link.view.append(batch, this.#by);
      if (result.kind === "appended") this.#seen = batch.index;
      return result;
    };
    // A late append has no caller left to report a halt to.
    const late_ = () => {
      try {
        store_();
      } catch (error) {
        if (!(error instanceof JournalHalt)) throw error;
      }
    };
    let draw = calm ? 1 : chance.float();
    const hits = (odds: number) => (draw -= odds) < 0;
    if (hits(lostThenNever)) return this.#ask("append", lost, answer, 200);
    if (hits(lostThenLate)) {
      this.#lostLast = true;
      this.#later(1 + chance.float() * knobs.lateMs, late_);
      return this.#ask("append", lost, answer);
    }
    if (hits(lostButStored)) {
      const both = () => {
        store_();
        return lost();
      };
      return this.#ask("append", both, answer, 100);
    }
    // A refusal is more likely right after a lost response.
    const wasLost = this.#lostLast;
    this.#lostLast = false;
    if (hits(wasLost && refused > 0 ? 0.3 : refused))
      return this.#ask("append", () => this.#refusal(), answer);
    if (!calm && chance.chance(duplicated)) this.#later(chance.float() * 2_000, late_);
    this.#ask("append", store_, answer);
  }

  /** Sees every acknowledged batch, as J3 requires, but may fail. */
  read(index: number, done: Done<StoredBatch | undefined | "trimmed">): void {
    const { view } = this.#link;
    const observe = () => (index <= view.trimmed ? ("trimmed" as const) : batchAt(view, index));
    this.#ask("read", () => this.#failing(observe), done);
  }

  /** Sees every acknowledged batch, as strong reads require. */
  head(done: Done<Head>): void {
    const observe = () => {
      const { head } = this.#link.view;
      if (head.index < this.#seen) throw headWentBack(head.index, this.#seen);
      this.#seen = head.index;
      return head;
    };
    this.#ask("head", () => this.#failing(observe), done);
  }

  /** May lag behind the head. With `unchecked`, the engine does not detect damage. */
  readAfter(index: number, done: Done<StoredBatch[]>, unchecked = false): void {
    this.#ask("tail", () => this.#failing(() => this.#tail(index, unchecked)), done);
  }

  trim(below: number): void {
    this.#ask(
      "trim",
      () => this.#world.store.trim(below),
      () => {},
    );
  }

  /** Calls `ring` after appends. A notification may be late or lost. */
  follow(ring: () => void): () => void {
    const { random, knobs, calm } = this.#world;
    return this.#world.store.follow(() => {
      if (!this.#process.alive) return;
      const chance = random.journal;
      const { ringLost, ringLate } = knobs.journal;
      if (!calm && chance.chance(ringLost)) return;
      const late = !calm && chance.chance(ringLate) ? chance.float() * 2_000 : 0;
      const blocked = Math.max(0, this.#link.blockedUntil.answer - this.#world.timeline.now);
      this.#process.later(chance.float() * knobs.appendMs + late + blocked, "ring", ring);
    });
  }

  #tail(index: number, unchecked: boolean): StoredBatch[] {
    const { store, random, calm, knobs } = this.#world;
    const { view, lagMs } = this.#link;
    const ahead = view === store && view.head.index < index;
    this.#world.check(!ahead, `P1: a master reads behind ${index} of ${view.head.index}`);
    this.highestHead = Math.max(this.highestHead, view.head.index);
    const last = calm || lagMs === 0 ? view.head.index : Math.max(index, store.indexBefore(lagMs));
    const most = random.journal.chance(0.3) ? random.journal.between(1, 5) : knobs.readBatches;
    const end = Math.min(view.head.index, last, index + most);
    if (view === store || !unchecked) return [...batchesAfter(view, this.journalId, index, end)];
    if (index < view.trimmed) throw trimmedAway(index + 1, view.trimmed);
    const found = Array.from({ length: Math.max(0, end - index) }, (_, i) => index + 1 + i);
    return found.flatMap((at) => (view.bytes(at) ? [batchAt(view, at)] : [])).filter(isBatch);
  }

  #failing<T>(work: () => T): T {
    const { random, knobs, calm } = this.#world;
    const fails = !calm && random.journal.chance(knobs.journal.readFails);
    if (fails) throw new EngineUnavailable("the journal cannot be read now");
    return work();
  }

  #refusal(): AppendResult {
    const code = this.#world.random.journal.chance(0.3) ? "too_large" : "no_space";
    return { kind: "refused", code, why: "a test wants it" };
  }

  /** The earliest time at which the engine handles a request made now. */
  get #openAt(): number {
    const { stalledUntil, blockedUntil } = this.#link;
    return Math.max(this.#world.store.stalledUntil, stalledUntil, blockedUntil.request);
  }

  /** Calls `go` at that time, or as soon as all fault is over. */
  #at(time: number, label: string, go: () => void): void {
    const { timeline } = this.#world;
    const { waiting } = this.#link;
    if (time <= timeline.now) return go();
    const once = () => {
      if (waiting.delete(once)) go();
    };
    waiting.add(once);
    timeline.after(time - timeline.now, label, once);
  }

  /** Runs a late or duplicate append. */
  #later(ms: number, work: () => void): void {
    const label = "journal append, late";
    this.#at(this.#openAt, label, () => this.#world.timeline.after(ms, label, work));
  }

  /** `work` is done at the engine, once, late or never; `done` is called once unless the process dies. */
  #ask<T>(label: string, work: () => T, done: Done<T>, moreMs = 0): void {
    const { timeline, random, knobs, store } = this.#world;
    const { era } = store;
    const name = `journal ${label}`;
    const began = timeline.now;
    let over = false;
    const notify = (answer: T | Error) => {
      if (over) return;
      over = true;
      done(answer);
    };
    const giveUp = () => {
      const ms = Math.max(0, began + knobs.engineTimeoutMs - timeline.now);
      this.#process.later(ms, `${name} timeout`, () => {
        notify(new EngineUnavailable(`${label}: no answer`));
      });
    };
    const requestMs = knobs.appendMs * (0.5 + random.journal.float());
    const openAt = this.#openAt;
    if (openAt - began + requestMs > knobs.engineTimeoutMs) {
      giveUp();
      // A request buffered in a socket may still arrive after its timeout.
      if (random.journal.chance(0.5)) return;
    }
    const answer = (given: T | Error) => {
      const blockedUntil = this.#link.blockedUntil.answer;
      const answerMs = moreMs + random.journal.float();
      const late = Math.max(blockedUntil, timeline.now) + answerMs - began;
      if (late > knobs.engineTimeoutMs) return giveUp();
      const tells = () => this.#process.later(answerMs, `${name} answer`, () => notify(given));
      this.#at(blockedUntil, name, tells);
    };
    this.#at(openAt, name, () => {
      timeline.after(requestMs, name, () => {
        if (store.era === era) answer(attempt(work));
      });
    });
  }
}

function isBatch(batch: StoredBatch | undefined): batch is StoredBatch {
  return batch !== undefined;
}

function lost(): AppendResult {
  return { kind: "unknown", cause: new Error("the answer was lost") };
}

function attempt<T>(work: () => T): T | Error {
  try {
    return work();
  } catch (error) {
    // Failures of the simulation itself must not be taken for the engine's.
    if (error instanceof JournalHalt || error instanceof EngineUnavailable) return error;
    throw error;
  }
}
