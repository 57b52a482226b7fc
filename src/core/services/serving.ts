// Records what workers and gateways report about replicas. A report about an attempt that no longer runs is ignored,
// and a report of a known fact produces no entry. So late and duplicate reports are harmless.

import type { ReplicaEndpoint, ServedFunction } from "../../protocol/model/services.ts";
import { changeReplica, failNext, runningRecord, serviceOf } from "./service-record.ts";
import { setRecord, withVersion } from "./service-record.ts";
import type { Answer } from "../refusal.ts";
import type { Service } from "./service.ts";
import type { Job } from "../state.ts";
import { isCurrent } from "../tasks.ts";
import type { Turn } from "../turn.ts";
import { failExposed, needsLoopback } from "./exposure.ts";
import { functionConflict } from "./names.ts";
import { servesOf, takesCalls, versionOf } from "./replicas.ts";

export interface ReplicaAttempt {
  readonly job: number;
  readonly task: number;
  readonly attempt: number;
}

export interface ServingReplica extends ReplicaAttempt {
  readonly state: "ready" | "sick";
  /**
   * The replica counts as ready only because it may be busy with a call. The leader repeats this report while that
   * lasts.
   */
  readonly isBusy?: boolean;
  /** An address beyond loopback on which it listens. */
  readonly exposed?: string | undefined;
  readonly place: ReplicaEndpoint;
  readonly functions: readonly ServedFunction[];
}

export interface ServingRequest {
  readonly kind: "serving";
  readonly worker: number;
  readonly incarnation: string;
  readonly replicas: readonly ServingReplica[];
}

export function serving(turn: Turn, { worker, incarnation, replicas }: ServingRequest): Answer {
  const { state } = turn;
  if (state.workers.get(worker)?.info.incarnation !== incarnation) return { ok: true };
  for (const replica of replicas) {
    const { job: number, task, attempt, state: said, isBusy, exposed, place, functions } = replica;
    const job = state.jobs.get(number);
    const service = job && serviceOf(state, job);
    if (!service || !isCurrent(job, task, attempt, worker)) continue;
    const before = runningRecord(service, job, task);
    if (before && !takesCalls(before)) continue;
    const { version } = servesOf(job);
    if (exposed !== undefined && needsLoopback(service, version)) {
      failExposed(turn, service, version, exposed);
      changeReplica(turn, { job: number, task, attempt, state: "stopping" });
      continue;
    }
    if (!learnFunctions(turn, service, job, functions)) continue;
    if (isBusy) proveAgain(turn, service, job);
    // A replica that recovers before its replacement is ready may stay.
    const to = said === "sick" && before?.state === "replacing" ? "replacing" : said;
    if (before?.state === to && isSameEndpoint(before.place, place)) continue;
    const { local, via, pin } = place;
    changeReplica(turn, { job: number, task, attempt, state: to, place: { local, via, pin } });
  }
  return { ok: true };
}

/** A replica that seems busy may be hung. Its version must not be promoted until that is ruled out (V2). */
function proveAgain(turn: Turn, { record }: Service, job: Job): void {
  if (record.next !== servesOf(job).version || record.completeSince < 0) return;
  setRecord(turn, { ...record, completeSince: turn.time }, { kind: "noted" });
}

/** Only a running module knows what it exports. Returns false if the version must not take calls. */
function learnFunctions(
  turn: Turn,
  service: Service,
  job: Job,
  said: readonly ServedFunction[],
): boolean {
  const { version } = servesOf(job);
  const { record } = service;
  if (versionOf(service, version)?.functions) return true;
  if (version !== record.next) return false;
  const text = functionConflict(turn.state, record.name, said);
  const functions = said.map(({ name, repeatable }) => ({ name, repeatable }));
  if (text !== undefined) failNext(turn, service, { kind: "conflict", text });
  else setRecord(turn, withVersion(record, version, { functions }), { kind: "noted" });
  return text === undefined;
}

function isSameEndpoint(a: ReplicaEndpoint | null, b: ReplicaEndpoint): boolean {
  return a?.local === b.local && a.via === b.via && a.pin === b.pin;
}

export interface ReplicasIdleRequest {
  readonly kind: "replicasIdle";
  /** Every gateway knows that these are leaving, and has no call there (V8). */
  readonly replicas: readonly ReplicaAttempt[];
}

export function replicasIdle(turn: Turn, { replicas }: ReplicasIdleRequest): Answer {
  for (const { job: number, task, attempt } of replicas) {
    const job = turn.state.jobs.get(number);
    const service = job && serviceOf(turn.state, job);
    const record = service && runningRecord(service, job, task);
    if (record?.attempt !== attempt || record.state !== "leaving") continue;
    changeReplica(turn, { job: number, task, attempt, state: "stopping" });
  }
  return { ok: true };
}
