// Distinguishes a busy replica from a hung one (V9). If it is single-threaded, it responds to health checks in neither
// case. Only the gateways know whether it is handling a call.
//
// - A replica that has a call when its checks go unanswered gets the service's timeout. That time restarts
//   with each answer to a slow call, but not with a new call, so that callers cannot keep a hung replica alive.
// - An unhealthy replica stays unhealthy until it passes a check.

import { replicaKey } from "../../core/services/service.ts";
import type { ReplicaAttempt } from "../../core/services/serving.ts";
import type { State } from "../../core/state.ts";

/** What the gateways say about one replica. */
export interface ReplicaWork {
  readonly hasCalls: boolean;
  /** A slow call has made progress in the last moments. */
  readonly isProgressing: boolean;
}

export interface LateReplica extends ReplicaAttempt, ReplicaWork {
  /** The result of the last poll, if the replica's checks were unanswered then too. */
  readonly until: number | undefined;
}

/**
 * Returns the time until which a replica with unanswered checks counts as busy. For an unhealthy replica, it is in the
 * past.
 */
export function busyUntil(state: State, replica: LateReplica, now: number): number {
  const { job, task, attempt, hasCalls, isProgressing, until } = replica;
  const serves = state.jobs.get(job)?.spec.serves;
  const record = state.services.get(serves?.service ?? "")?.replicas.get(replicaKey(job, task));
  const isSick = record?.attempt === attempt && record.state !== "ready";
  if (!serves || isSick) return -Infinity;
  if (isProgressing || (until === undefined && hasCalls)) return now + serves.timeoutMs;
  return until ?? -Infinity;
}
