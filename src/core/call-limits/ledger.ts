// The state of call limits (S19).
//
// The ledger is journaled, and it alone enforces the limits: nothing runs without a charge in it. The order of the
// waiting calls is derived (`Waiters`), so a new leader rebuilds it. A mistake there can delay a call, but never exceed a
// limit.

import type { StoredField } from "../../protocol/apps/input-keys.ts";
import type { LimitDeclaration } from "../../protocol/model/call-limits.ts";
import type { Heap } from "../placement/heap.ts";

export interface Ledger {
  readonly limits: Map<string, Declared>;
  /** By `bucketId`. A bucket exists only while it differs from a new one. */
  readonly buckets: Map<string, Bucket>;
  /** `taskKey` → the name of a step, or "" for the task itself → what the running attempt has taken. */
  readonly holds: Map<string, Map<string, Hold>>;
  /** The number of waits that steps have begun. It orders them. */
  waitsBegun: number;
  /** Derived: the sum of the buckets' hashes, and the number of their calls and spans. */
  sum: number;
  items: number;
}

export interface Offer {
  readonly limit: LimitDeclaration;
  readonly source: Source;
}

/** The declaration in effect. */
export interface Declared extends Offer {
  /** Set if several apps use the limit: the declaration of each. `limit` is then within all of them. */
  readonly offers?: readonly Offer[];
}

/** The code that has declared a limit. A bundle has no app, and the `time` of its job. */
export interface Source {
  readonly app: string;
  readonly version: string;
  readonly time: number;
  /** For a step's limit, which no manifest has: the worker, and when it registered. */
  readonly worker: number;
  readonly workerTime: number;
}

/** The use of one limit, by the cluster, a tenant or a key. */
export interface Bucket {
  readonly limit: string;
  active: number;
  /** The cost of the calls that may not have been sent yet. */
  unsent: number;
  /** The cost of the calls that have been sent, oldest first, in at most about a hundred time spans. */
  readonly spent: Spent[];
  /** How far the calls were ahead of an even pace at `aheadAt`, in thousandths of a cost. */
  ahead: number;
  aheadAt: number;
  pausedUntil: number;
  /** The id of the job that was told to retry later. */
  pausedBy: string;
  /** Derived: a timer will check whether it can be forgotten. */
  isWatched: boolean;
}

export type Spent = [at: number, cost: number];

/** What one call takes from one bucket. */
export interface Charge {
  readonly limit: string;
  readonly per?: LimitDeclaration["per"];
  /** The tenant or the key. Otherwise it is empty. */
  readonly key: string;
  readonly cost: number;
}

export interface Hold {
  charges: readonly Charge[];
  /** The cluster time from which its costs count for one more period, or -1. */
  sentAt: number;
}

/** The wait of a step, as its task's steps hold it. */
export interface LimitWait {
  /** Its position in its lane. It is unique in the cluster. */
  readonly ticket: number;
  readonly charges: readonly Charge[];
}

export function bucketId({ limit, key }: Pick<Charge, "limit" | "key">): string {
  return `${limit}\t${key}`;
}

/** A name has no tab. */
export function splitBucketId(id: string): Pick<Charge, "limit" | "key"> {
  const at = id.indexOf("\t");
  return { limit: id.slice(0, at), key: id.slice(at + 1) };
}

export function taskKey(job: number, task: number): string {
  return `${job}/${task}`;
}

/** The ids of the buckets in which an attempt has a call, of its task or of a step. */
export function bucketsHeldBy({ holds }: Ledger, job: number, task: number): string[] {
  const own = holds.size > 0 ? holds.get(taskKey(job, task)) : undefined;
  return own ? [...own.values()].flatMap(({ charges }) => charges.map(bucketId)) : [];
}

export function createLedger(): Ledger {
  return {
    limits: new Map(),
    buckets: new Map(),
    holds: new Map(),
    waitsBegun: 0,
    sum: 0,
    items: 0,
  };
}

// ── entries ──────────────────────────────────────────────────────────────────────────────

export type LimitEntry =
  | LimitDeclared
  | LimitsTaken
  | HoldChanged
  | LimitPaused
  | BucketForgotten
  | InputFieldsRead;

export interface LimitDeclared extends Declared {
  readonly kind: "limitDeclared";
  readonly v: 1;
  /** An unused limit that makes room for this one, or "". */
  readonly forgets: string;
}

/** The task's attempt, which is assigned or terminating. */
export interface Holder {
  readonly job: number;
  readonly task: number;
  readonly name: string;
}

export interface LimitsTaken extends Holder {
  readonly kind: "limitsTaken";
  readonly v: 1;
  readonly charges: readonly Charge[];
}

export interface HoldChanged extends Holder {
  readonly kind: "holdChanged";
  readonly v: 1;
  readonly change: "sent" | "release" | Pick<Charge, "limit" | "cost">;
}

export interface LimitPaused extends Pick<Charge, "limit" | "key"> {
  readonly kind: "limitPaused";
  readonly v: 1;
  readonly until: number;
  readonly by: string;
}

export interface BucketForgotten {
  readonly kind: "bucketForgotten";
  readonly v: 1;
  readonly id: string;
}

/** Keeps the costs and keys of stored inputs, which the core cannot read. */
export interface InputFieldsRead {
  readonly kind: "inputFieldsRead";
  readonly v: 1;
  readonly job: number;
  readonly fields: readonly StoredField[];
}

// ── who waits ────────────────────────────────────────────────────────────────────────────

/** `Jobs` is `WaitQueue`, which this file cannot import. */
export interface Waiters<Jobs> {
  readonly lanes: Map<string, Lane<Jobs>>;
  /** The lane of each job that is set aside, and by its ticket that of each step's wait. */
  readonly jobs: Map<number, Lane<Jobs>>;
  readonly steps: Map<number, Lane<Jobs>>;
  /** The task of such a job or wait, unless it is the first. */
  readonly taskOfJob: Map<number, number>;
  readonly taskOfStep: Map<number, number>;
  /** The number of waiting steps, by the name of a limit. */
  readonly stepCounts: Map<string, number>;
  /** By `bucketId`. */
  readonly waitQueues: Map<string, LimitWaitQueue<Jobs>>;
  /** The lanes that are in no wait queue, and the wait queues whose first lane may be able to move. */
  readonly dueLanes: Set<Lane<Jobs>>;
  readonly dueWaitQueues: Set<LimitWaitQueue<Jobs>>;
  /** The lanes that wait for a concurrency key, and the invited jobs under each key. */
  readonly behindKeys: Map<string, Set<Lane<Jobs>>>;
  readonly invitedUnder: Map<string, number>;
  /** By the key of a class in which an invited job has found no worker: since when, and the lanes that wait for one. */
  readonly stalled: Map<string, { readonly since: number; readonly lanes: Set<Lane<Jobs>> }>;
  /** Oldest first, and by `taskKey`. A start has the task -1. */
  readonly invitations: Set<Invitation>;
  readonly invited: Map<string, readonly Invitation[]>;
  /** The time of the earliest timer for invitations and stalled classes. */
  checkAt: number;
  /** An app or a worker has changed, and the declarations may have too. */
  needsReview: boolean;
  arrivals: number;
}

/**
 * A queue of the starts of one class, or the steps of one task, that have the same tenant and limits. Only its first
 * member is ever examined.
 */
export interface Lane<Jobs> {
  readonly id: string;
  /** Empty for a lane of steps. */
  readonly classKey: string;
  readonly tenant: string;
  readonly priority: number;
  /** Its members also have the same keys. An unkeyed lane moves a member to a keyed lane when that member's key is full. */
  readonly isKeyed: boolean;
  readonly members: Jobs;
  position: Position<Jobs> | undefined;
  /** The set in `behindKeys` or `stalled` that it is in. */
  restsIn: Set<Lane<Jobs>> | undefined;
  /**
   * How often its first member reached the front of a wait queue but had to move on to another limit, and what it has
   * reserved since.
   */
  moves: number;
  reserved: readonly Charge[];
}

/** The lanes that wait for one bucket, and what is reserved in it. */
export interface LimitWaitQueue<Jobs> {
  readonly id: string;
  /** A position is stale unless its lane still has it. */
  positions: Heap<Position<Jobs>> | undefined;
  size: number;
  /** The turn that was served last, and the last turn of each tenant beyond it. */
  serving: number;
  turns: Map<string, number> | undefined;
  /** Its lanes that have reserved other limits, oldest first. */
  reserving: Set<Lane<Jobs>> | undefined;
  reservedCalls: number;
  reservedCost: number;
  timerAt: number;
}

export interface Position<Jobs> {
  readonly lane: Lane<Jobs>;
  readonly waitQueue: LimitWaitQueue<Jobs>;
  /** The tenant's previous turn, and this one. */
  readonly after: number;
  readonly turn: number;
  readonly arrival: number;
}

/** Reserves capacity for the call that is next, until that call takes the capacity or the invitation expires. */
export interface Invitation extends Holder {
  readonly charges: readonly Charge[];
  /** The concurrency key of a start. */
  readonly key: string | undefined;
  readonly since: number;
  until: number;
}

export function createWaiters<Jobs>(): Waiters<Jobs> {
  return {
    lanes: new Map(),
    jobs: new Map(),
    steps: new Map(),
    taskOfJob: new Map(),
    taskOfStep: new Map(),
    stepCounts: new Map(),
    waitQueues: new Map(),
    dueLanes: new Set(),
    dueWaitQueues: new Set(),
    behindKeys: new Map(),
    invitedUnder: new Map(),
    stalled: new Map(),
    invitations: new Set(),
    invited: new Map(),
    checkAt: Infinity,
    needsReview: false,
    arrivals: 0,
  };
}
