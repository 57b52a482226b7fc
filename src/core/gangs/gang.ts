// The state and the entries of gangs. A gang is a job whose tasks start together and restart together. Such a
// common start is a round, and its number is the attempt number of all members.
//
//   waiting ─▶ ready ─▶ assigned ─▶ waiting ─▶ one outcome each, or ready or backoff for the next round
//   └──── all at once ────┘     one by one    all at once

import type { JobNumber, PayloadHash, WorkerNumber } from "../../protocol/ids.ts";
import type { AttemptFacts, OutcomeItem } from "../../protocol/outcome-block.ts";

export interface Gang {
  /** The latest round, or 0 before the first. */
  round: number;
  /** When the gang was first ready, or -1. A restart does not send it to the back of the wait queue. */
  since: number;
  /** For each rank of the round that runs, the host at which the other members reach it. */
  hosts: readonly string[];
  /** How the members of that round have ended so far, in the order in which they were recorded. */
  ends: MemberEnd[];
  /** A member did not succeed, so the others have been told to stop. */
  isBroken: boolean;
  /** The number of consecutive short rounds that were not charged to any member. The backoff grows with it. */
  setbacks: number;
  /** The workers that are kept free for the gang. Null unless it is the one gang that reserves (R2). */
  reserved: readonly WorkerNumber[] | null;
}

export interface MemberEnd extends OutcomeItem {
  readonly worker: WorkerNumber;
  /** The wall-clock time of the assignment. */
  readonly started: number;
  /** All stored payloads that the value is or names. The job uses them until the round is over. */
  readonly payloads: readonly PayloadHash[];
}

/** Derived from the jobs, and never stored. */
export interface Gangs {
  /** The keys of the classes that have ready gangs. */
  readonly classes: Set<string>;
  /** The gang that reserves, or 0. */
  reserving: JobNumber;
  /** A gang has just given up its workers, so classes that have waited longer may reserve them first. */
  justFreed: boolean;
}

/** The `assigned` entries of all members follow in the same batch. */
export interface RoundStarted {
  readonly kind: "roundStarted";
  readonly v: 1;
  readonly job: JobNumber;
  readonly round: number;
  readonly hosts: readonly string[];
}

/** The attempt of a member is over. It is not an outcome yet, because the round may still fail (R5). */
export interface MemberEnded {
  readonly kind: "memberEnded";
  readonly v: 1 | 2;
  readonly job: JobNumber;
  readonly task: number;
  /** An end reason's code, with the bit of a stored value as in an outcome block. */
  readonly code: number;
  readonly micros: number;
  readonly logBytes: number;
  readonly value: Uint8Array;
  readonly payloads: readonly PayloadHash[];
  /** Those of the payloads that workers keep. */
  readonly blobs: readonly PayloadHash[];
  /** The payload that the attempt lacked, or "" if the worker did not say which. */
  readonly lacked?: PayloadHash;
  /** Version 2. */
  readonly facts?: AttemptFacts;
}

/** No member runs any more. The results are in the state already, so this entry is small for any gang. */
export interface RoundEnded {
  readonly kind: "roundEnded";
  readonly v: 1;
  readonly job: JobNumber;
  readonly verdict: RoundVerdict;
}

export type RoundVerdict =
  | { readonly kind: "succeeded" }
  /** `rank` fails for `reason`. The other members are cancelled with `error`, which names that rank. */
  | {
      readonly kind: "failed";
      readonly rank: number;
      readonly reason: number;
      readonly error: Uint8Array;
    }
  /** All tasks are ready again at `until`. `blamed` is the rank whose failure is charged to the gang. */
  | {
      readonly kind: "again";
      readonly until: number;
      readonly blamed: number | null;
      readonly setbacks: number;
    };

/** Replaces the one reservation of gangs. Job 0 gives it up. */
export interface GangReserved {
  readonly kind: "gangReserved";
  readonly v: 1;
  readonly job: JobNumber;
  readonly workers: readonly WorkerNumber[];
}

export type GangEntry = RoundStarted | MemberEnded | RoundEnded | GangReserved;

export function createGang(): Gang {
  return { round: 0, since: -1, hosts: [], ends: [], isBroken: false, setbacks: 0, reserved: null };
}

export function createGangs(): Gangs {
  return { classes: new Set(), reserving: 0, justFreed: false };
}

/** Widens a range to the entire job if it is a gang, whose tasks always wake or end together. */
export function wholeIfGang(
  job: { readonly gang?: Gang; readonly tasks: { readonly count: number } },
  first: number,
  count: number,
): { readonly first: number; readonly count: number } {
  return job.gang ? { first: 0, count: job.tasks.count } : { first, count };
}

/** The part of a job's digest that its gang adds. Values are copied verbatim, so only their lengths count. */
export function describeGang(gang: Gang): unknown {
  const ends = gang.ends.map(({ task, code, worker, value }) => [task, code, worker, value.length]);
  return [gang.round, gang.since, gang.hosts, ends, gang.isBroken, gang.setbacks, gang.reserved];
}
