// The state of a service. Each version is an open job, and each replica is a task of that job, so the job's columns
// record where a replica runs. This file defines the remaining state.

import type { JobNumber, WorkerNumber } from "../../protocol/ids.ts";
import type {
  ReplicaEndpoint,
  ServedFunction,
  ServiceRoute,
} from "../../protocol/model/services.ts";

export interface Service {
  record: ServiceRecord;
  /** By `replicaKey`. A task has no record if it is unused, or if nothing has been reported about it. */
  readonly replicas: Map<string, ReplicaRecord>;
  /** Derived: when the leader of this term must reconcile the service again. */
  due: { readonly term: number; readonly time: number };
}

/** The desired state. A `serviceSet` entry replaces the entire record. */
export interface ServiceRecord {
  readonly name: string;
  readonly namespace: string;
  /** The owner, who created the service. */
  readonly by: string;
  /** Oldest first. */
  readonly versions: readonly Version[];
  /** The version that has proven itself, or 0. */
  readonly current: number;
  /** The version that is being deployed, or 0. */
  readonly next: number;
  /** The cluster time since which all replicas of `next` that fit have been ready, or -1. */
  readonly completeSince: number;
  /** How often replicas of `next` have exited unexpectedly. */
  readonly nextEnds: number;
  readonly replicas: { readonly min: number; readonly max: number; readonly wanted: number };
  readonly routes: readonly ServiceRoute[];
  /** How many sick replicas were replaced in a row, and the cluster time of the last. */
  readonly replaced: { readonly count: number; readonly time: number };
  /** The service is being removed. The record is deleted once its replicas have stopped. */
  readonly removed: boolean;
}

export interface Version {
  readonly number: number;
  readonly job: JobNumber;
  readonly by: string;
  /** Null until one of its replicas has been ready. */
  readonly functions: readonly ServedFunction[] | null;
  /** Whether it has ever been the current version. A rollback without a number goes only to such a version. */
  readonly wasCurrent: boolean;
  /** Since level 12: set by each deploy, so that the version also fails if it is exposed later (exposure.ts). */
  readonly loopbackOnly?: true;
  /** Why its last deploy did not make it the current version. */
  readonly failure: Failure | null;
}

/** `text` completes "v4 did not start: …". */
export interface Failure {
  readonly kind: "not_ready" | "ended" | "no_room" | "conflict" | "replaced" | "taken_back";
  readonly text: string;
}

/** What was last decided about a task of a version. It describes the task only while `attempt` runs. */
export interface ReplicaRecord {
  readonly job: JobNumber;
  readonly task: number;
  readonly attempt: number;
  readonly state: "ready" | "sick" | "replacing" | "leaving" | "stopping" | "ended";
  readonly worker: WorkerNumber;
  /** The cluster time and the batch of the last change of `state`. */
  readonly since: number;
  readonly index: number;
  /** The cluster time and the batch at which the attempt first became ready. Both are -1 if it never did. */
  readonly readyTime: number;
  readonly readyIndex: number;
  readonly place: ReplicaEndpoint | null;
  /** How many times in a row the replica has exited unexpectedly, and a description of the last reason. */
  readonly ends: number;
  readonly lastEnd: string;
}

/** Why a record changed. The timeline turns it into a sentence. */
export type ServiceChange =
  | { readonly kind: "deployed" | "rolledBack"; readonly version: number; readonly by: string }
  | { readonly kind: "promoted" | "failed"; readonly version: number }
  | { readonly kind: "set" | "removing"; readonly by: string }
  | { readonly kind: "scaled"; readonly from: number; readonly why: string }
  | { readonly kind: "replacing"; readonly version: number; readonly task: number }
  | { readonly kind: "removed" }
  /** Bookkeeping that does not appear in the timeline. */
  | { readonly kind: "noted" };

export function replicaKey(job: JobNumber, task: number): string {
  return `${job}/${task}`;
}
