// Places the replicas that wait, before any queue gets its turn (V10), and makes room where there is none (V3).

import { fitCount } from "../accounting.ts";
import { couldEverRun, isSuitable } from "../placement/filters.ts";
import type { Service } from "../service.ts";
import type { Job, State, Worker } from "../state.ts";
import { emit, type Turn } from "../turn.ts";
import { choose, dismiss, stopsFirst } from "./numbers.ts";
import { isHealthy, isLeaving, jobOf, needsRoom, replicasOf } from "./replicas.ts";
import { stays, takesCalls, targetOf, versionOf, type Replica } from "./replicas.ts";
import { Spread } from "./spread.ts";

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
    const free = suitable.filter((worker) => fitCount(worker, job.amounts, 1) > 0);
    const worker = spread.emptiest(job, free);
    if (!worker) return true;
    spread.add(worker, 1);
    const range = { job: job.number, first: task, count: 1, attempt: attempt + 1 };
    emit(turn, { kind: "assigned", v: 1, ...range, worker: worker.number });
  }
  return false;
}

/** How many replicas of the job may start now. With `stopFirst`, those that are leaving still count. */
export function mayStart(service: Service, job: Job, all: readonly Replica[]): number {
  if (!stopsFirst(job, all)) return all.length;
  const running = all.filter(({ worker }) => worker !== undefined);
  if (running.some((one) => one.job !== job)) return 0;
  return Math.max(0, Math.max(1, service.record.replicas.wanted) - running.length);
}

/** Whether a worker has room, and is only silent or not yet registered with this leader. */
export function hasRoomSoon(state: State, job: Job, resting?: ReadonlySet<number>): boolean {
  return [...state.workers.values()].some(
    (worker) =>
      (worker.state === "active" || worker.state === "suspect") &&
      !resting?.has(worker.number) &&
      fitCount(worker, job.amounts, 1) > 0 &&
      couldEverRun(state, job, worker),
  );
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
  // The worker that is reserved already goes first, or the choice would change with each task that ends.
  const workers = suitable.toSorted(
    (a, b) => Number(b.number === own?.reserved) - Number(a.number === own?.reserved),
  );
  const afterTasks = (worker: Worker) => amountsOfTasks(state, worker);
  const found =
    findRoom(
      job,
      workers,
      (worker) => givingWay(job, all, worker),
      () => [],
    ) ??
    findRoom(job, workers, () => [], afterTasks) ??
    findRoom(job, workers, (worker) => givingWay(job, all, worker), afterTasks);
  reserve(turn, job, found?.worker.number ?? 0);
  if (found && !all.some(isLeaving)) {
    for (const replica of choose(found.replicas, 1, all)) dismiss(turn, replica);
  }
  if (found) return;
  // Nothing will have room, so a worker that wants to exit need not wait for its replicas to move (V5).
  const exiting = all.filter((one) => takesCalls(one) && !stays(one) && one.worker?.drainExit);
  for (const replica of exiting) dismiss(turn, replica);
}

type Held = readonly (readonly [job: Job, count: number])[];

/** The first worker on which the job would fit without those replicas and those other attempts. */
function findRoom(
  job: Job,
  workers: readonly Worker[],
  replicasOn: (worker: Worker) => readonly Replica[],
  othersOn: (worker: Worker) => Held,
) {
  for (const worker of workers) {
    const replicas = replicasOn(worker);
    const used = new Map(worker.used);
    const freed: Held = [...replicas.map((one) => [one.job, 1] as const), ...othersOn(worker)];
    for (const [{ amounts }, count] of freed) {
      for (const [name, amount] of amounts) used.set(name, (used.get(name) ?? 0) - amount * count);
    }
    if (fitCount({ ...worker, used }, job.amounts, 1) > 0) return { worker, replicas };
  }
  return undefined;
}

/** The replicas on the worker that are leaving, or may leave for the job. One healthy replica always remains. */
function givingWay(job: Job, all: readonly Replica[], worker: Worker): Replica[] {
  const here = all.filter((one) => one.worker === worker && (one.job !== job || !stays(one)));
  const remains = all.some((one) => isHealthy(one) && !here.includes(one));
  const last = remains ? undefined : here.find(isHealthy);
  return here.filter((one) => one !== last);
}

/** What tasks hold on the worker. They end some time, whereas the replicas of other services do not. */
function amountsOfTasks(state: State, worker: Worker): Held {
  return [...worker.active].flatMap(([number, count]) => {
    const job = state.jobs.get(number);
    return job && !job.spec.serves ? [[job, count] as const] : [];
  });
}

/** Takes the worker from a class of tasks, if it must. Worker 0 gives the reservation up. */
function reserve(turn: Turn, job: Job, worker: number): void {
  const { classes, reserved } = turn.state;
  if (classes.get(job.classKey)?.reserved === worker) return;
  const other = reserved.get(worker);
  if (other) emit(turn, { kind: "reserved", v: 1, classKey: other.key, worker: 0 });
  emit(turn, { kind: "reserved", v: 1, classKey: job.classKey, worker });
}
