// Cluster-wide types: journal positions, queue settings, roles and the facts of alerts.

import type { Rate } from "../model.ts";

/**
 * Uniquely identifies a batch. Two journals that forked from one copy of the data reuse indexes, but never
 * with the same leader incarnation.
 */
export interface JournalPosition {
  /** The term and incarnation of the leader that appended the batch. */
  readonly term: number;
  readonly incarnation: string;
  readonly index: number;
  /** When that leader was elected. It gives the time of lost commits that include the election. Since 0.10.0. */
  readonly electedWall?: number;
}

export interface QueueSettings {
  /** The queue's share of the cluster relative to other queues, in thousandths. A weight of 1 is stored as 1000. */
  readonly weight: number;
  /** The maximum number of concurrently assigned attempts. 0 means no limit. */
  readonly runningMax: number;
  /** Submits get 429 while this many tasks are waiting. The last accepted one may exceed it. 0 means no limit. */
  readonly queuedMax: number;
  /** How long finished jobs are retained. If it is absent, only the archive's limits apply. */
  readonly keepMs?: number | undefined;
  /** How long failed jobs are retained. Defaults to `keepMs`. */
  readonly keepFailedMs?: number | undefined;
  /** How long due work may go without progress before the status is bad. Defaults to ten minutes. */
  readonly stallAfterMs?: number | undefined;
  readonly rate?: Rate | undefined;
}

/** What the holder of a token may do. Each of the first four roles includes those before it. */
export const roles = [
  "viewer",
  "submitter",
  "operator",
  "admin",
  "worker",
  "gateway",
  "producer",
  "app",
] as const;
export type Role = (typeof roles)[number];

/** An invitation may also be for a master, which then uses the cluster's own token. */
export const tokenRoles = [...roles, "master"] as const;
export type TokenRole = (typeof tokenRoles)[number];

/** The name of the cluster's own token, as in a job's `by`. No other token can have it. */
export const ownTokenName = "token";

/** The owner of the jobs that were enqueued in SQL. No token's name can begin with a colon. */
export const outboxName = ":outbox";

const appOwnerPrefix = ":app:";

/** The name under which an app acts: with a token of the role `app`, or outside its attempts. */
export function appOwnerName(app: string): string {
  return appOwnerPrefix + app;
}

/** The inverse of `appOwnerName`. Undefined for any other owner. */
export function appOfOwner(owner: string): string | undefined {
  return owner.startsWith(appOwnerPrefix) ? owner.slice(appOwnerPrefix.length) : undefined;
}

/** The fields from which an alert's sentences were written. `FactsOf` in alerts.ts has their names. */
export type Facts = Readonly<Record<string, string | number | boolean>>;

/**
 * The feature levels that a master accepts. One that caps the level has a lower `max` than it `supports`. That is a
 * third element instead of a field, because journals store the array as it is.
 */
export type FeatureLevels = readonly [min: number, max: number, supports?: number];

/**
 * The values that distinguish the journal's storage from a copy of it. Each engine defines its own parts, and omits those
 * that it cannot read.
 */
export type StorageIdentity = Readonly<Record<string, string>>;
