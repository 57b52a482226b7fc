// Reconciles one object store with the journal, for one term. It compares the store's contents with the journal's
// list of objects (O5), and deletes the objects that have been in the trash for the entire grace period (O4).
//
// A deposed leader that has not noticed yet does no harm. It deletes only objects that are durably in the trash, and
// the journal rejects its entries.

import type { State } from "../../../core/state.ts";
import { isListed, type StoreLocation } from "../../../core/store/list.ts";
import { Markers } from "./markers.ts";
import { call, repeat, type Steps } from "./rounds.ts";
import type { LocationCalls, StorePorts, UpkeepOwner } from "./store-ports.ts";

const roundMs = { min: 100, max: 60_000 };
const listEveryMs = 24 * 3_600_000;
const keysAtOnce = 1_000;

export class StoreReconciler {
  readonly markers: Markers | undefined;
  readonly stop: () => void;
  hasListed = false;
  readonly #ports: StorePorts;
  readonly #place: StoreLocation;
  readonly #calls: LocationCalls;
  readonly #owner: UpkeepOwner;
  #listAt = -Infinity;
  #failedAt = -Infinity;

  constructor(ports: StorePorts, place: StoreLocation, calls: LocationCalls, owner: UpkeepOwner) {
    this.#ports = ports;
    this.#place = place;
    this.#calls = calls;
    this.#owner = owner;
    this.markers = place === "bucket" ? new Markers(ports, calls, owner) : undefined;
    const everyMs = Math.max(roundMs.min, Math.min(roundMs.max, calls.graceMs / 4));
    this.stop = repeat(ports, everyMs, () => this.#round());
  }

  /**
   * Schedules an early listing to find what the upload left behind. An entry per failure would fill the trash during an
   * outage.
   */
  uploadFailed(): void {
    this.#failedAt = this.#ports.clock.now();
    this.#listAt = Math.min(this.#listAt, this.#failedAt + this.#calls.graceMs / 2);
  }

  *#round(): Steps {
    const now = this.#ports.clock.now();
    if (now >= this.#listAt) {
      yield* this.#compare();
      this.hasListed = true;
      this.#listAt = now + listEveryMs;
      if (this.#failedAt >= now) this.uploadFailed();
    }
    while (!(yield* this.#isShared()) && (yield* this.#deleteSome()));
  }

  *#isShared(): Steps<boolean> {
    return this.markers !== undefined && (yield* this.markers.isShared());
  }

  *#compare(): Steps {
    const { loop } = this.#ports;
    const place = this.#place;
    const isShared = yield* this.#isShared();
    const recorded = loop.peek(({ store }) => [...store.objects.values()]);
    const prefix = loop.peek(({ journalId }) => `${journalId}/`);
    const found = yield* call<ReadonlySet<string>>((done) => this.#calls.list(prefix, done));
    const missing: string[] = [];
    for (const { key } of recorded.filter((one) => one.place === place && !found.has(one.key))) {
      // A listing may be stale, so confirm that the object is missing. A mistake could lose the last copy.
      if (!(yield* call<boolean>((done) => this.#calls.exists(key, done)))) missing.push(key);
    }
    yield* this.#record("missing", missing);
    if (isShared) return;
    // The rows are read last, because a checkpoint's keys stop being work in progress once its row exists.
    const unknown = loop.peek((state) => [...found].filter((key) => !this.#isKnown(state, key)));
    if (unknown.length === 0) return;
    const named = yield* this.#checkpointKeys();
    const leftovers = unknown.filter((key) => !named.has(key));
    yield* this.#record("discarded", leftovers);
  }

  #isKnown({ store }: State, key: string): boolean {
    if (this.markers && key.startsWith(this.markers.prefix)) return true;
    if (this.#owner.working.has(key)) return true;
    return isListed(store, key) || store.trash[this.#place].has(key);
  }

  /** Returns whether more keys may be due. */
  *#deleteSome(): Steps<boolean> {
    const { loop } = this.#ports;
    const due = yield* call<string[]>((done) => loop.read(this.#due, done));
    if (due.length === 0) return false;
    const named = yield* this.#checkpointKeys();
    const keys = due.filter((key) => !named.has(key));
    if (keys.length > 0) yield* call((done) => this.#calls.delete(keys, done));
    yield* this.#record("deleted", keys);
    // Keys that a checkpoint names get another grace period, so that they do not block the keys behind them.
    const spared = due.filter((key) => named.has(key));
    yield* this.#record("discarded", spared);
    return keys.length === keysAtOnce;
  }

  readonly #due = ({ store }: State, time: number): string[] => {
    const due: string[] = [];
    for (const [key, since] of store.trash[this.#place]) {
      if (time < since + this.#calls.graceMs || due.push(key) === keysAtOnce) break;
    }
    return due;
  };

  *#checkpointKeys(): Steps<Set<string>> {
    return new Set(yield* call<Iterable<string>>((done) => this.#ports.checkpointKeys(done)));
  }

  *#record(kind: "missing" | "discarded" | "deleted", all: readonly string[]): Steps {
    for (let at = 0; at < all.length; at += keysAtOnce) {
      const keys = all.slice(at, at + keysAtOnce);
      yield* call((done) => this.#owner.change({ kind, place: this.#place, keys }, done));
    }
  }
}
