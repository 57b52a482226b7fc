// What the state remembers of a rate, which is the moment from which the next start is free, and of a key's limits.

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

/** What one task asks of a concurrency key. */
export interface KeyClaim {
  readonly task: string;
  /** Its unfinished jobs with the key. */
  jobs: number;
  readonly limit: number;
  rate?: Rate;
  /** The key or template of the definition that declares this key. The claim follows it for as long as that stays. */
  declaredKey?: string;
  /** The newest job has asked for less than that definition allowed. */
  isLowered?: true;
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
