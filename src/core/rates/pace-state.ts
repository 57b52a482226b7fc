// What the state remembers of a rate: the moment from which the next start is free.

import type { Rate } from "../../protocol/model.ts";

export interface Pace {
  rate: Rate;
  /** The moment is `freeAt + rest / rate.count` in cluster time. The fraction keeps 7/1s from drifting. */
  freeAt: number;
  rest: number;
  /** Derived: the moment has not come, and a timer waits for it. */
  waits: boolean;
}

export interface KeyPace extends Pace {
  /** The unfinished jobs that name a rate for the key. */
  jobs: number;
}

/** A pace in a snapshot or a digest. A queue has no `jobs`. */
export type StoredPace = readonly [
  name: string,
  count: number,
  perMs: number,
  freeAt: number,
  rest: number,
  jobs?: number,
];

/** The next start of a queue or key is free, or the rate of a key can be forgotten. */
export interface RateTimer {
  readonly at: number;
  readonly kind: "rate";
  readonly of: "queue" | "key";
  readonly name: string;
}
