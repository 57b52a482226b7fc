// Brings the number of replicas of each version to what the record wants. New replicas start first (V4), and
// old ones leave only when they are a surplus (V5). Scaling, deploys, rollbacks and drains all work this way.

import { taskState } from "../../protocol/model.ts";
import { changeReplica } from "./service-record.ts";
import type { Service, Version } from "./service.ts";
import type { Job, State } from "../state.ts";
import { emit, type Turn } from "../turn.ts";
import { isHealthy, isLeaving, jobOf, replicasOf, servesOf, stays } from "./replicas.ts";
import { takesCalls, targetOf, versionOf, type Replica } from "./replicas.ts";
import { isLopsided, Spread } from "./spread.ts";
import { clearsTheWay } from "./stop-first.ts";

export function scaleReplicas(turn: Turn, service: Service): void {
  const { state } = turn;
  const target = targetOf(service);
  const replicas = replicasOf(state, service);
  const goes = target
    ? surplusOf(state, service, target, replicas)
    : replicas.filter((one) => !isLeaving(one));
  for (const replica of goes) dismiss(turn, replica);
  if (target) startMissing(turn, service, target);
}

/** Takes a replica out of service. It must wait for its calls to end only if gateways know about it (V8). */
export function dismiss(turn: Turn, replica: Replica): void {
  const { job, task, attempt } = replica;
  const to = takesCalls(replica) ? "leaving" : replica.state === "waiting" ? "free" : "stopping";
  changeReplica(turn, { job: job.number, task, attempt, state: to });
}

/** How many replicas the target should have. `own` are those of its replicas that stay. */
function goalOf(state: State, service: Service, job: Job, own: readonly Replica[]): number {
  const { next, replicas } = service.record;
  const { wanted } = replicas;
  const serving = own.filter(takesCalls).length;
  // A new version is verified with one replica, even if the service is scaled to zero (V1).
  if (next !== 0) return serving === 0 ? 1 : Math.max(1, wanted);
  const moves = serving === wanted && !servesOf(job).stopFirst && isLopsided(state, job, own);
  return moves ? wanted + 1 : wanted;
}

function surplusOf(
  state: State,
  service: Service,
  target: Version,
  all: readonly Replica[],
): Replica[] {
  const job = jobOf(state, target);
  const replicas = all.filter((one) => !isLeaving(one));
  const own = replicas.filter((one) => one.job === job && stays(one));
  const others = replicas.filter((one) => one.job !== job || !stays(one));
  const spare = choose(own, own.length - goalOf(state, service, job, own), replicas);
  if (clearsTheWay(state, service, job, all)) return [...spare, ...others];
  const { wanted } = service.record.replicas;
  const serving = replicas.filter((one) => takesCalls(one) && !spare.includes(one));
  // The current version still restarts its replicas during a deploy. Other versions do not.
  const unready = others.filter((one) => !takesCalls(one));
  const useful = unready.filter((one) => one.version === service.record.current && stays(one));
  const needed = Math.max(0, wanted - serving.filter(stays).length);
  return [
    ...spare,
    ...unready.filter((one) => !useful.includes(one)),
    ...choose(useful, useful.length - needed, replicas),
    ...relieved(others.filter(takesCalls), serving, wanted),
  ];
}

/** The outgoing replicas that have been replaced. An unhealthy replica cannot replace a healthy one. */
function relieved(
  outgoing: readonly Replica[],
  serving: readonly Replica[],
  wanted: number,
): Replica[] {
  const sick = outgoing.filter((one) => !isHealthy(one));
  const spareHealthy = serving.filter(isHealthy).length - wanted;
  return [
    ...choose(sick, serving.length - wanted, serving),
    ...choose(outgoing.filter(isHealthy), spareHealthy, serving),
  ];
}

/** Chooses the `count` replicas whose removal does the least harm. */
export function choose(
  from: readonly Replica[],
  count: number,
  all: readonly Replica[],
): Replica[] {
  if (count <= 0) return [];
  if (count >= from.length) return [...from];
  const spread = new Spread(all);
  const left = new Set(from);
  while (left.size > from.length - count) {
    const replica = spread.fullest([...left], worthOf);
    if (!replica) break;
    left.delete(replica);
    spread.add(replica.worker, -1);
  }
  return from.filter((replica) => !left.has(replica));
}

function worthOf(replica: Replica): number {
  if (!takesCalls(replica)) return replica.state === "waiting" ? 0 : 1;
  if (!stays(replica)) return 2;
  return isHealthy(replica) ? 4 : 3;
}

function startMissing(turn: Turn, service: Service, target: Version): void {
  const { state } = turn;
  const job = jobOf(state, target);
  const { wanted } = service.record.replicas;
  const all = replicasOf(state, service);
  const staying = all.filter(stays);
  const own = staying.filter((one) => one.job === job);
  const most = wanted + Math.max(1, Math.floor(wanted / 4));
  const missing = goalOf(state, service, job, own) - own.length;
  const added = Math.max(0, Math.min(missing, most - staying.length));
  want(turn, job, added);
  // Until a new version has been verified, the current version supplies the remaining replicas.
  const current = versionOf(service, service.record.current);
  if (!current || current === target || clearsTheWay(state, service, job, all)) return;
  want(turn, jobOf(state, current), wanted - staying.length - added);
}

/** Uses the lowest free numbers, so that the job grows only to the most replicas that it has had at once (V6). */
function want(turn: Turn, job: Job, count: number): void {
  if (count <= 0) return;
  const lacking = count - (job.tasks.counts[taskState.waiting] ?? 0);
  if (lacking > 0) {
    const part = job.parts.length;
    emit(turn, { kind: "partAdded", v: 1, job: job.number, part, ...replicaInputs(lacking) });
  }
  for (let i = 0, task = -1; i < count; i++) {
    task = job.tasks.state.indexOf(taskState.waiting, task + 1);
    const attempt = job.tasks.run?.attempt[task] ?? 0;
    changeReplica(turn, { job: job.number, task, attempt, state: "waiting" });
  }
}

/** A replica has no input, so each line is `null`. */
export function replicaInputs(count: number) {
  const bytes = Uint8Array.from("null\n".repeat(count), (letter) => letter.charCodeAt(0));
  return { bytes, count, sum: 0, payloads: [] };
}
