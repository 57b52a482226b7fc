// The store of one seed: its content, a user who uploads and names values, its faults, and its checks.

import type { Entry } from "../../../src/core/entry.ts";
import type { Request } from "../../../src/core/machine.ts";
import { isListed, storeLocations, type StoreLocation } from "../../../src/core/store/list.ts";
import { limits } from "../../../src/protocol/limits.ts";
import type { Parts } from "../master-parts.ts";
import { bundle } from "../plans.ts";
import type { Random } from "../random.ts";
import type { World } from "../world.ts";

const owner = { by: "sim", anyOwner: true, key: null };
const isMarker = (key: string) => key.includes("/markers/");

export class SimObjects {
  readonly world: World;
  readonly random: Random;
  readonly lateMs = 12_000;
  readonly held = { database: new Set<string>(), bucket: new Set<string>() };
  /** The keys of the two newest checkpoints. */
  readonly rows: string[] = [];
  /** The payloads that any master has on its disk. */
  readonly onMasters = new Set<string>();
  readonly counts = {
    names: 0,
    deletions: 0,
    refills: 0,
    lostDisks: 0,
    lostAnswers: 0,
    callsOfOldLeaders: 0,
    checkpoints: 0,
  };
  /** The payloads whose objects a fault has destroyed, until they are stored again. */
  readonly #destroyed = new Set<string>();
  /** The cluster time of the durable entry that first discarded each key. */
  readonly #discardedAt = new Map<string, number>();
  #calmTerm: number | undefined;

  constructor(world: World) {
    this.world = world;
    this.random = world.random.objects;
    this.#actLater();
  }

  graceMs(place: StoreLocation): number {
    return place === "database" ? limits.databaseTrashMs : limits.bucketTrashMs;
  }

  /** During the faults, a listing may omit keys. */
  list(place: StoreLocation, prefix: string): Set<string> {
    const isShown = () => this.world.calm || this.random.chance(0.95);
    return new Set([...this.held[place]].filter((key) => key.startsWith(prefix) && isShown()));
  }

  // ── the user and the faults ────────────────────────────────────────────────────────────

  #actLater(): void {
    const { world, random } = this;
    world.timeline.after(random.float() * 400, "store user", () => {
      if (world.calm) return;
      // Two masters may both believe that they lead.
      for (const { life, leads } of world.masters) {
        const parts = life?.parts;
        if (leads && parts) life.process.enter("store user", () => this.#act(parts));
      }
      if (random.chance(0.04)) this.#lose();
      this.#actLater();
    });
  }

  #act(parts: Parts): void {
    const { random } = this;
    const { loop, store } = parts;
    const ask = (request: Request) => loop.request(request, 256, () => {});
    const [name, hash] = [`name${random.between(1, 4)}`, `value${random.between(1, 12)}`];
    const what = random.between(0, 9);
    if (what <= 1) return ask({ kind: "removeName", name, ...owner });
    if (what === 2) return ask({ kind: "freePayloads", hashes: [hash] });
    if (what === 3) return this.#checkpoint(parts);
    this.onMasters.add(hash);
    // The user names the value even after a failed upload, so only admission stands in the way.
    store?.term?.secure(store.upload(hash, random.pick(storeLocations)), () => {
      const kept = { name, namespace: "default", value: "1", payloads: [hash], forMs: 0 };
      if (what > 4) ask({ kind: "keep", ...kept, ...owner });
    });
  }

  /** An insert of unknown fate discards its key, so the trash may have keys that a row names. */
  #checkpoint({ store, loop }: Parts): void {
    const term = store?.term;
    if (!store || !term) return;
    const begun = loop.peek((state) => state.term);
    term.upload(store.upload("checkpoint", "database"), (key) => {
      if (key instanceof Error) return;
      let isGivenUp = false;
      const insert = () => {
        if (isGivenUp || this.world.store.head.term !== begun) return [key];
        this.counts.checkpoints++;
        this.rows.unshift(key);
        this.#checkRows();
        return this.rows.splice(2);
      };
      store.call(insert, (dropped) => {
        isGivenUp = true;
        term.working.delete(key);
        const keys = dropped instanceof Error ? [key] : dropped;
        term.change({ kind: "discarded", place: "database", keys }, () => {});
      });
    });
  }

  /** Either all masters lose their payloads or the store loses an object, but never both copies of a value. */
  #lose(): void {
    if (this.onMasters.size > 0 && this.random.chance(0.5)) {
      return this.#destroy(this.random.pick([...this.onMasters]));
    }
    this.counts.lostDisks++;
    for (const hash of this.onMasters) if (!this.#destroyed.has(hash)) this.onMasters.delete(hash);
  }

  #destroy(hash: string): void {
    const object = this.world.checker.shadow.store.objects.get(hash);
    if (object && this.held[object.place].delete(object.key)) this.#destroyed.add(hash);
  }

  // ── the checks ─────────────────────────────────────────────────────────────────────────

  /** Called after each entry that the journal has stored. */
  applied(entry: Entry): void {
    const { world } = this;
    const { store } = world.checker.shadow;
    if (entry.kind === "nameSet") this.counts.names++;
    if (entry.kind === "objectStored") {
      this.#destroyed.delete(entry.hash);
      const isThere = this.held[entry.place].has(entry.key) && !this.#discardedAt.has(entry.key);
      world.check(isThere, `O2: ${entry.key} is recorded, but it is missing or was discarded`);
    }
    for (const [key, time] of [...store.trash.database, ...store.trash.bucket]) {
      if (!this.#discardedAt.has(key)) this.#discardedAt.set(key, time);
    }
    const lacking = this.#lacking().filter((hash) => !this.#destroyed.has(hash));
    world.check(lacking.length === 0, `O2: the store lacks ${lacking.join()} after ${entry.kind}`);
  }

  /** `time` is the highest cluster time that the caller had seen when it made the call. */
  delete(place: StoreLocation, keys: readonly string[], time: number): void {
    const { world } = this;
    for (const key of keys) {
      this.held[place].delete(key);
      if (isMarker(key)) continue;
      this.counts.deletions++;
      const isDue = time >= (this.#discardedAt.get(key) ?? Infinity) + this.graceMs(place);
      world.check(isDue, `O4: ${key} is deleted before its grace in the durable trash has ended`);
      world.check(!isListed(world.checker.shadow.store, key), `O4: ${key} is listed and deleted`);
    }
    this.#checkRows();
  }

  #checkRows(): void {
    const areWhole = this.rows.every((key) => this.held.database.has(key));
    this.world.check(areWhole, "O4: an object of a checkpoint was deleted");
  }

  /** The jobs of the other simulated clients name a bundle that nobody uploads. */
  #lacking(): string[] {
    const { payloads, store } = this.world.checker.shadow;
    return [...payloads.keys()].filter((hash) => {
      const object = store.objects.get(hash);
      return hash !== bundle && !(object && this.held[object.place].has(object.key));
    });
  }

  /** Says what has not settled. One more election, after the last late call, stands in for the daily listing. */
  settle(): string {
    const { leader, checker, timeline, knobs } = this.world;
    const { store, term } = checker.shadow;
    if (timeline.now < knobs.faultsMs + 2 * this.lateMs) return "calls may be under way";
    if (term === (this.#calmTerm ??= term)) {
      for (const hash of this.onMasters) this.#destroy(hash);
      leader?.crash();
      return "no new leader has listed the store";
    }
    const isNamed = (key: string) => isListed(store, key) || this.rows.includes(key);
    const keys = storeLocations.flatMap((place) => [
      ...this.held[place],
      ...store.trash[place].keys(),
    ]);
    const left = keys.filter((key) => !isMarker(key) && !isNamed(key));
    if (left.length > 0) return `O5: leftovers stay: ${left.join()}`;
    if (keys.filter(isMarker).length > 2) return "O7: old markers stay";
    return this.#lacking().length > 0 ? `O6: the store lacks ${this.#lacking().join()}` : "";
  }
}
