// The stored state of rate limits, which is the earliest time of the next start, and of the limits of concurrency keys.

import type { Rate } from "../../protocol/model.ts";

export interface Pace {
  rate: Rate;
  /**
   * The next start is allowed at the cluster time `freeAt + rest / rate.count`. The fraction keeps 7/1s from drifting.
   */
  freeAt: number;
  rest: number;
  /** Derived: the next start is not allowed yet, and a timer is set for that time. */
  waits: boolean;
}

export interface KeyPace extends Pace {
  /** The unfinished jobs that name a rate for the key. */
  jobs: number;
}

/** The limit and the rate that one task requests for a concurrency key. */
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

/** Fires when a queue or key may start its next task, or when the rate of a key can be forgotten. */
export interface RateTimer {
  readonly at: number;
  readonly kind: "rate";
  readonly of: "queue" | "key";
  readonly name: string;
}
