// Places the replicas that wait, before any queue gets its turn (V10), and makes room where there is none (V3).

import { fitCount } from "../accounting.ts";
import { isSuitable } from "../placement/filters.ts";
import type { Service } from "./service.ts";
import type { Job, Worker } from "../state.ts";
import { emit, type Turn } from "../turn.ts";
import { fitsWithout, hasRoomSoon } from "./fit.ts";
import { choose, dismiss } from "./scale.ts";
import { isHealthy, isLeaving, jobOf, needsRoom, replicasOf } from "./replicas.ts";
import { stays, takesCalls, targetOf, versionOf, type Replica } from "./replicas.ts";
import { Spread } from "./spread.ts";
import { mayStart } from "./stop-first.ts";

/** `resting` workers get no work now. */
export function placeReplicas(turn: Turn, service: Service, resting: ReadonlySet<number>): void {
  const { state } = turn;
  const target = targetOf(service);
  if (!target || !replicasOf(state, service).some(needsRoom)) return;
  const job = jobOf(state, target);
  const open = [...state.workers.values()].filter(({ number }) => !resting.has(number));
  const isStuck = placeVersion(turn, service, job, open);
  if (isStuck && !hasRoomSoon(state, job, resting)) makeRoom(turn, service, job, open);
  const current = versionOf(service, service.record.current);
  if (!current || current === target) return;
  // The old version must not take the room that is being made for the new one.
  const reserved = state.classes.get(job.classKey)?.reserved;
  const rest = open.filter(({ number }) => number !== reserved);
  placeVersion(turn, service, jobOf(state, current), rest);
}

/** Returns true if a replica found no room. */
function placeVersion(turn: Turn, service: Service, job: Job, open: readonly Worker[]): boolean {
  const { state } = turn;
  const all = replicasOf(state, service);
  const own = all.filter((one) => one.job === job && stays(one));
  const spread = new Spread(own);
  const suitable = open.filter((worker) => isSuitable(state, job, worker));
  for (const { task, attempt } of own.filter(needsRoom).slice(0, mayStart(service, job, all))) {
    const free = suitable.filter((worker) => fitCount(worker, job, 1) > 0);
    const worker = spread.emptiest(job, free);
    if (!worker) return true;
    spread.add(worker, 1);
    const range = { job: job.number, first: task, count: 1, attempt: attempt + 1 };
    emit(turn, { kind: "assigned", v: 1, ...range, worker: worker.number });
  }
  return false;
}

function makeRoom(turn: Turn, service: Service, job: Job, open: readonly Worker[]): void {
  const { state } = turn;
  const all = replicasOf(state, service);
  const own = state.classes.get(job.classKey);
  const suitable = open.filter((worker) => {
    const other = state.reserved.get(worker.number);
    const isTaken = other !== undefined && other !== own && other.queue === own?.queue;
    return !isTaken && isSuitable(state, job, worker);
  });
  // Prefer the worker that is already reserved. Otherwise the choice would change whenever a task ends.
  const workers = suitable.toSorted(
    (a, b) => Number(b.number === own?.reserved) - Number(a.number === own?.reserved),
  );
  const find = (replicasGo: boolean, tasksGo: boolean) => {
    // Tasks end eventually, whereas the replicas of other services do not.
    const goes = (other: Job) => tasksGo && !other.spec.serves;
    return workers
      .map((worker) => ({ worker, replicas: replicasGo ? givingWay(job, all, worker) : [] }))
      .find(({ worker, replicas }) => fitsWithout(state, job, worker, replicas, goes));
  };
  const found = find(true, false) ?? find(false, true) ?? find(true, true);
  reserve(turn, job, found?.worker.number ?? 0);
  // Only one old replica is stopped at a time. The next is stopped once the new replica that took its capacity is
  // ready.
  const isInProgress = (one: Replica) =>
    isLeaving(one) || (one.job === job && one.state === "starting");
  if (found && !all.some(isInProgress)) {
    for (const replica of choose(found.replicas, 1, all)) dismiss(turn, replica);
  }
  if (found) return;
  // Nothing will have room, so a worker that wants to exit need not wait for its replicas to move (V5).
  const exiting = all.filter((one) => takesCalls(one) && !stays(one) && one.worker?.drainExit);
  for (const replica of exiting) dismiss(turn, replica);
}

/** The replicas on the worker that are leaving, or may leave for the job. One healthy replica always remains. */
function givingWay(job: Job, all: readonly Replica[], worker: Worker): Replica[] {
  const here = all.filter((one) => one.worker === worker && (one.job !== job || !stays(one)));
  const remains = all.some((one) => isHealthy(one) && !here.includes(one));
  const last = remains ? undefined : here.find(isHealthy);
  return here.filter((one) => one !== last);
}

/** Reserves the worker, and takes it over from a class of tasks if necessary. Worker 0 releases the reservation. */
function reserve(turn: Turn, job: Job, worker: number): void {
  const { classes, reserved } = turn.state;
  if (classes.get(job.classKey)?.reserved === worker) return;
  const other = reserved.get(worker);
  if (other) emit(turn, { kind: "reserved", v: 1, classKey: other.key, worker: 0 });
  emit(turn, { kind: "reserved", v: 1, classKey: job.classKey, worker });
}
