// Tells a replica that works from one that hangs (V9). With one thread, neither answers its checks. Only the
// gateways know whether it has a call.
//
// - A replica that has a call when its checks go unanswered gets the service's timeout. That time restarts
//   with each answer to a slow call, but not with a new call, so that callers cannot keep a hung replica alive.
// - A replica that is sick stays so until it passes a check.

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
  /** The result of the last poll, if its checks were unanswered then too. */
  readonly until: number | undefined;
}

/** Returns the time until which a replica with unanswered checks counts as busy. It is in the past for a sick one. */
export function busyUntil(state: State, replica: LateReplica, now: number): number {
  const { job, task, attempt, hasCalls, isProgressing, until } = replica;
  const serves = state.jobs.get(job)?.spec.serves;
  const record = state.services.get(serves?.service ?? "")?.replicas.get(replicaKey(job, task));
  const isSick = record?.attempt === attempt && record.state !== "ready";
  if (!serves || isSick) return -Infinity;
  if (isProgressing || (until === undefined && hasCalls)) return now + serves.timeoutMs;
  return until ?? -Infinity;
}
