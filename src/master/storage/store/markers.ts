// Detects another cluster that uses the same bucket (O7). A copy of the database has the original's journal id and list
// of objects, so each cluster would delete what the other needs. Each leader writes a marker object, whose key encodes
// the leader's journal position and the marker's expiry. One listing therefore reads all markers.

import { containsPosition, positionOf } from "../../../core/masters/elections.ts";
import type { JournalPosition } from "../../../protocol/model/cluster.ts";
import { call, type Steps } from "./rounds.ts";
import type { LocationCalls, StorePorts, UpkeepOwner } from "./store-ports.ts";

const markEveryMs = 3_600_000;

export class Markers {
  readonly prefix: string;
  /** The wall-clock time at which another cluster's marker expires, if there is one. */
  sharedUntil: number | undefined;
  readonly #ports: StorePorts;
  readonly #bucket: LocationCalls;
  readonly #owner: UpkeepOwner;
  #dueAt = -Infinity;
  #ownIndex = 0;

  constructor(ports: StorePorts, bucket: LocationCalls, owner: UpkeepOwner) {
    this.#ports = ports;
    this.#bucket = bucket;
    this.#owner = owner;
    this.prefix = `${ports.loop.peek(({ journalId }) => journalId)}/markers/`;
  }

  /** Writes this leader's marker if it is due. Returns whether another cluster uses the bucket. */
  *isShared(): Steps<boolean> {
    const { clock, retentionClock, loop } = this.#ports;
    if (clock.now() >= this.#dueAt) yield* this.#mark();
    const keys = yield* call<ReadonlySet<string>>((done) => this.#bucket.list(this.prefix, done));
    const outdated: string[] = [];
    let sharedUntil: number | undefined;
    for (const key of keys) {
      const [, term, index, until, incarnation] = /\/(\d+)-(\d+)-(\d+)-([^/]+)$/.exec(key) ?? [];
      if (incarnation === undefined) continue;
      const position = { term: Number(term), index: Number(index), incarnation };
      if (loop.peek((state) => containsPosition(state, position))) {
        if (position.index < this.#ownIndex) outdated.push(key);
      } else if (Number(until) < retentionClock.wall()) outdated.push(key);
      else sharedUntil = Math.max(sharedUntil ?? 0, Number(until));
    }
    // A new copy of the cluster still mistakes this leader's last marker for its own.
    if (sharedUntil !== undefined && this.sharedUntil === undefined) this.#dueAt = -Infinity;
    this.sharedUntil = sharedUntil;
    if (outdated.length > 0) yield* call((done) => this.#bucket.delete(outdated, done));
    return sharedUntil !== undefined;
  }

  *#mark(): Steps {
    const { clock, loop } = this.#ports;
    const { graceMs } = this.#bucket;
    if (loop.peek(({ store }) => store.bucket === null)) {
      // The address is recorded permanently, so it must work. This marker is outdated from the start.
      yield* call((done) =>
        this.#bucket.touch(`${this.prefix}0-0-0-${this.#ports.random()}`, done),
      );
    }
    // Without a new entry, an idle cluster would stay at a position that its copy has too.
    yield* call((done) => this.#owner.change({ kind: "marked", place: "bucket" }, done));
    const at = yield* call<JournalPosition | null>((done) => loop.read(positionOf, done));
    if (!at) return;
    // A short grace must not let the marker lapse during a restart.
    const until = Math.ceil(clock.wall() + Math.max(graceMs, markEveryMs));
    const key = `${this.prefix}${at.term}-${at.index}-${until}-${at.incarnation}`;
    yield* call((done) => this.#bucket.touch(key, done));
    this.#ownIndex = at.index;
    this.#dueAt = clock.now() + Math.min(markEveryMs, graceMs / 4);
  }
}
