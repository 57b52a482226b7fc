// Reads the replicas of a service from the columns of its jobs and from its records.

import { taskState, type Serves } from "../../protocol/model.ts";
import type { ReplicaState } from "../../protocol/model/services.ts";
import { attemptOf, sinceOf, stateOf, workerOf } from "../columns.ts";
import { runningRecord } from "./service-record.ts";
import { isDraining, shownState } from "../workers/worker.ts";
import { present } from "../invariants.ts";
import { replicaKey, type ReplicaRecord, type Service, type Version } from "./service.ts";
import type { Job, State, Worker } from "../state.ts";
import { isCurrent } from "../tasks.ts";

export interface Replica {
  readonly version: number;
  readonly job: Job;
  readonly task: number;
  /** The latest attempt, or 0. */
  readonly attempt: number;
  readonly state: ReplicaState;
  /** Undefined while it is `waiting`. */
  readonly worker: Worker | undefined;
  /** While it is `waiting` or `starting`, this is about an earlier attempt. */
  readonly record: ReplicaRecord | undefined;
  /** The cluster time since which it is in this state. While it waits for a restart: the time of the restart. */
  readonly since: number;
}

/** All tasks of the service's versions that are not free, oldest version first. */
export function replicasOf(state: State, service: Service): Replica[] {
  const replicas: Replica[] = [];
  for (const version of service.record.versions) {
    const job = jobOf(state, version);
    if (job.tasks.counts[taskState.waiting] === job.tasks.count) continue;
    for (let task = 0; task < job.tasks.count; task++) {
      const byte = stateOf(job.tasks, task);
      if (byte === taskState.waiting) continue;
      const runs = byte === taskState.assigned;
      const now = runningRecord(service, job, task);
      replicas.push({
        version: version.number,
        job,
        task,
        attempt: attemptOf(job.tasks, task),
        state: now && now.state !== "ended" ? now.state : runs ? "starting" : "waiting",
        worker: runs ? state.workers.get(workerOf(job.tasks, task)) : undefined,
        record: service.replicas.get(replicaKey(job.number, task)),
        since: now?.since ?? sinceOf(job, task),
      });
    }
  }
  return replicas;
}

/**
 * Replicas that were accepting calls when their worker was lost. They may still be serving, although the leader cannot
 * reach them (G1).
 */
export function lastResortsOf(state: State, service: Service): ReplicaRecord[] {
  return [...service.replicas.values()].filter((record) => {
    const job = state.jobs.get(record.job);
    if (!job || isCurrent(job, record.task, record.attempt, record.worker)) return false;
    // A worker that is back has been told to kill them.
    return takesCalls(record) && state.workers.get(record.worker)?.state === "lost";
  });
}

export function versionOf(service: Service, number: number): Version | undefined {
  return service.record.versions.find((version) => version.number === number);
}

/** The version that should have all replicas in the end. A service whose first version failed has none. */
export function targetOf(service: Service): Version | undefined {
  const { next, current, removed } = service.record;
  return removed ? undefined : versionOf(service, next || current);
}

export function jobOf(state: State, version: Version): Job {
  return present(state.jobs.get(version.job), `job of version ${version.number}`);
}

export function servesOf(job: Job): Serves {
  return present(job.spec.serves, `service of job ${job.id}`);
}

export function takesCalls({ state }: Replica | ReplicaRecord): boolean {
  return state === "ready" || state === "sick" || state === "replacing";
}

export function isHealthy({ state, worker }: Replica): boolean {
  return state === "ready" && worker?.state !== "suspect";
}

export function isLeaving({ state }: Replica): boolean {
  return state === "leaving" || state === "stopping";
}

/** Whether the replica counts toward the wanted number (V4). A cordoned worker keeps its replicas. */
export function stays(replica: Replica): boolean {
  if (isLeaving(replica) || replica.state === "replacing") return false;
  const { worker } = replica;
  return !worker || !isDraining(worker) || shownState(worker) === "cordoned";
}

/** Whether it could start now, and has no worker yet. */
export function needsRoom({ job, task }: Replica): boolean {
  return stateOf(job.tasks, task) === taskState.ready;
}

export function zoneOf(worker: Worker | undefined): string {
  return worker?.info.labels["zone"] ?? "";
}
