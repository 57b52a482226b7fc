// Writes and applies the two entries of services: `serviceSet` and `replicaChanged`.

import { endReasons } from "../../protocol/model.ts";
import type { Effect } from "../effect.ts";
import type { ReplicaChanged, ServiceSet } from "../entry.ts";
import { present } from "../invariants.ts";
import { replicaKey, type Failure, type Service, type ServiceChange } from "./service.ts";
import type { ReplicaRecord, ServiceRecord, Version } from "./service.ts";
import type { Job, State } from "../state.ts";
import { freeTask, isCurrent, wantTask } from "../tasks.ts";
import { emit, type Turn } from "../turn.ts";
import { keepsAudit } from "../audit.ts";
import { rememberKey } from "../jobs/keys.ts";

export function setRecord(
  turn: Turn,
  record: ServiceRecord,
  change: ServiceChange,
  request: ServiceSet["request"] = null,
): void {
  const v = record.versions.some(({ loopbackOnly }) => loopbackOnly) ? 2 : 1;
  emit(turn, { kind: "serviceSet", v, record, change, request });
}

export function applyServiceSet(state: State, entry: ServiceSet, effects: Effect[]): void {
  const { record, change, request } = entry;
  const { name } = record;
  const service = state.services.get(name);
  if (change.kind === "removed") state.services.delete(name);
  else if (service) service.record = record;
  else state.services.set(name, { record, replicas: new Map(), due: { term: 0, time: 0 } });
  if (request) rememberKey(state, request.key, request.answer);
  effects.push({ kind: "service", name });
  if (change.kind === "noted") return;
  const audited = keepsAudit(state);
  effects.push({ kind: "note", note: { about: "service.changed", record, change, audited } });
}

export function withVersion(
  record: ServiceRecord,
  number: number,
  change: Partial<Version>,
): ServiceRecord {
  const versions = record.versions.map((one) =>
    one.number === number ? { ...one, ...change } : one,
  );
  return { ...record, versions };
}

export const noNext = { next: 0, completeSince: -1, nextEnds: 0 } as const;

/** Gives up the deploy that is under way. The current version then gets all its replicas again (V2). */
export function withoutNext(record: ServiceRecord, failure: Failure): ServiceRecord {
  return { ...withVersion(record, record.next, { failure }), ...noNext };
}

export function failNext(turn: Turn, { record }: Service, failure: Failure): void {
  setRecord(turn, withoutNext(record, failure), { kind: "failed", version: record.next });
}

export function promoteNext(turn: Turn, { record }: Service): void {
  const { next: current } = record;
  const promoted = { ...withVersion(record, current, { wasCurrent: true }), ...noNext, current };
  setRecord(turn, promoted, { kind: "promoted", version: current });
}

// ── replicas ─────────────────────────────────────────────────────────────────────────────

/** The service that the job is a version of. A job that was dropped from the record has none. */
export function serviceOf(state: State, job: Job): Service | undefined {
  const service = job.spec.serves && state.services.get(job.spec.serves.service);
  return service?.record.versions.some((one) => one.job === job.number) ? service : undefined;
}

/** The task's record, if it is about the attempt that runs now. */
export function runningRecord(service: Service, job: Job, task: number): ReplicaRecord | undefined {
  const record = service.replicas.get(replicaKey(job.number, task));
  return record && isCurrent(job, task, record.attempt, record.worker) ? record : undefined;
}

export function changeReplica(turn: Turn, change: Omit<ReplicaChanged, "kind" | "v">): void {
  emit(turn, { kind: "replicaChanged", v: 1, ...change });
}

export function applyReplicaChanged(state: State, entry: ReplicaChanged, effects: Effect[]): void {
  const job = present(state.jobs.get(entry.job), `job ${entry.job}`);
  const service = present(serviceOf(state, job), `service of job ${job.id}`);
  const { task, attempt, state: to } = entry;
  const key = replicaKey(job.number, task);
  effects.push({ kind: "service", name: service.record.name });
  if (to === "waiting") return wantTask(state, job, task);
  if (to === "free") {
    service.replicas.delete(key);
    return freeTask(state, job, task);
  }
  const before = service.replicas.get(key);
  const same = before?.attempt === attempt ? before : undefined;
  const now = { time: state.time, index: state.index };
  const firstReady = entry.place ? now : { time: -1, index: -1 };
  const worker = job.tasks.run?.worker[task] ?? 0;
  service.replicas.set(key, {
    job: job.number,
    task,
    attempt,
    state: to,
    worker,
    since: same?.state === to ? same.since : now.time,
    index: same?.state === to ? same.index : now.index,
    readyTime: same?.readyTime ?? firstReady.time,
    readyIndex: same?.readyIndex ?? firstReady.index,
    place: entry.place ?? same?.place ?? null,
    ends: entry.ends?.count ?? before?.ends ?? 0,
    lastEnd: entry.ends?.last ?? before?.lastEnd ?? "",
  });
  if (to !== "stopping") return;
  const reason = endReasons.unwanted.code;
  effects.push({ kind: "cancel", worker, job: job.number, first: task, count: 1, attempt, reason });
}
