// What the leader's work on the store needs from the outside. The calls take callbacks, so that the simulator can
// run the real code. store.ts makes them from an `ObjectStore`.

import type { StoreChange } from "../../../core/store/change.ts";
import type { StoreLocation } from "../../../core/store/list.ts";
import type { Clock } from "../../../lib/clock.ts";
import type { Log } from "../../../lib/log.ts";
import type { Loop } from "../../deciding/loop/loop.ts";

export type Done<T = void> = (result: T | Error) => void;

export interface LocationCalls {
  readonly address: string;
  /** How long a key stays in the trash. */
  readonly graceMs: number;
  /** Stores an object whose content does not matter. */
  touch(key: string, done: Done): void;
  exists(key: string, done: Done<boolean>): void;
  list(prefix: string, done: Done<ReadonlySet<string>>): void;
  delete(keys: readonly string[], done: Done): void;
}

export interface StorePorts {
  readonly clock: Clock;
  readonly retentionClock: Pick<Clock, "wall">;
  readonly log: Log;
  readonly loop: Pick<Loop, "peek" | "read" | "request">;
  readonly locations: { readonly [Name in StoreLocation]?: LocationCalls };
  /** Returns hex digits that never repeat. */
  random(): string;
  /** Reads the keys that the rows of checkpoints name now. */
  checkpointKeys(done: Done<Iterable<string>>): void;
  /** Uploads a payload other than a blob from any master's copy, if there is one. */
  refill(hash: string, done: Done): void;
  /** Called when a payload turns out to be missing from the store. */
  struck(hash: string): void;
}

/** The parts of the leader's term that the maintenance of one store location needs. */
export interface UpkeepOwner {
  /** The keys of uploads that nothing names yet. */
  readonly working: ReadonlySet<string>;
  change(change: StoreChange, done: Done): void;
}
