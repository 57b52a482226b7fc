// The routes under /v1/workers: list workers, and show, drain, cordon or remove one.

import { isAway, isDraining, shownState } from "../../../core/workers/worker.ts";
import { mayHoldData } from "../../../core/data/holders.ts";
import { activeOn } from "../../../core/explain/running.ts";
import { permitsInUse } from "../../../core/hosted/permits.ts";
import { tasksOn } from "../../../core/on-worker.ts";
import { servicesOn } from "../../../core/services/on-worker.ts";
import type { State, Worker } from "../../../core/state.ts";
import { delay } from "../../../lib/abort.ts";
import { iso } from "../../../lib/clock.ts";
import { may } from "../../../protocol/access/may.ts";
import { holds, labelOf, type FieldValue } from "../../../protocol/filter.ts";
import { labelPrefix } from "../../../protocol/filter-fields.ts";
import { limits } from "../../../protocol/limits.ts";
import type { AnyItem } from "../../../protocol/point-in-time/historical-views.ts";
import type { WorkerDetailView, WorkerView } from "../../../protocol/views.ts";
import { requireAccess } from "../../access/bearer.ts";
import { propose, readState } from "../../deciding/loop/propose.ts";
import type { Master } from "../../wiring/parts.ts";
import type { ApiContext, Call, RouteResponse } from "../http/handler.ts";
import { changeOnce } from "../resends/request-facts.ts";
import { pageOf, readListing, type ListPage, type ListQuery } from "../http/list-query.ts";
import { noSuchWorker, ownLabels } from "../tasks/view.ts";

export async function handleWorkers(
  { master, clock }: ApiContext,
  { query }: Call<"workers">,
): Promise<RouteResponse<"workers">> {
  return readState(master, (state) =>
    workersPage(state, query, clock.wall(), (worker) => viewOf(master, state, worker)),
  );
}

export function workersPage<View>(
  state: State,
  query: ListQuery,
  wall: number,
  view: (worker: Worker) => View,
): ListPage<View> {
  const listing = readListing(query, { resource: "workers", wall, position: /^\d{1,15}$/ });
  const fitting = [...state.workers.values()]
    .filter((worker) => holds(listing.terms, (field) => valueOf(worker, field)))
    .sort((a, b) => a.number - b.number);
  return pageOf(fitting, listing, {
    isAfter: ({ number }, position) => number > Number(position),
    positionOf: ({ number }) => String(number),
    view,
  });
}

/** Adds what only a running master knows. */
function viewOf(master: Master, state: State, worker: Worker): WorkerView {
  const { sessions, workerEnds, blobs, loop } = master;
  const { number } = worker;
  const connected = sessions.isConnected(state, number);
  const hour = workerEnds.of(number);
  const unhealthyReason = sessions.conditions.unhealthy(state).get(number);
  const fault =
    unhealthyReason === undefined ? hour.fault : `cannot start tasks: ${unhealthyReason}`;
  // The worker's own address is on its loopback interface, which says nothing about another machine.
  const remote = sessions.remoteOf(number);
  const address = remote && !/^(127\.|\[::1\])/.test(remote) ? remote : worker.info.address;
  const view = {
    ...recordedWorker(state, worker),
    address,
    connected,
    lastHour: hour.lastHour,
    fault,
  };
  const measured = sessions.conditions.loads.of(worker)?.measured;
  const owed = blobs.worker(number)?.owed;
  const isOut = isAway(worker) || (isDraining(worker) && view.state !== "cordoned");
  const hasBlobs = loop.leads || mayHoldData(state, worker);
  const lastCopies = isOut && hasBlobs ? (blobs.lastCopiesOn(number) ?? null) : 0;
  return {
    ...view,
    ...(measured && { measured }),
    ...(owed && owed.blobs > 0 && { copying: { ...owed } }),
    ...(lastCopies !== 0 && { lastCopies }),
  };
}

function valueOf(worker: Worker, field: string): FieldValue {
  const { labels, pool } = worker.info;
  if (field.startsWith(labelPrefix)) return labelOf(labels, field);
  return { state: shownState(worker), pool }[field];
}

export async function handleWorker(
  { master }: ApiContext,
  { bearer, params }: Call<"worker">,
): Promise<WorkerDetailView> {
  if (params.worker !== bearer.name) requireAccess(bearer, { may: may.view, act: "read this" });
  return readState(master, (state) =>
    workerDetail(state, params.worker, (worker) => viewOf(master, state, worker)),
  );
}

export function workerDetail<View>(
  state: State,
  id: string,
  view: (worker: Worker) => View,
): View & Omit<WorkerDetailView, keyof WorkerView> {
  const found = state.workers.get(state.workerNumbers.get(id) ?? 0);
  if (!found) throw noSuchWorker(id);
  const byJob = new Map<number, number>();
  for (const { job, count } of tasksOn(state, found)) {
    byJob.set(job, (byJob.get(job) ?? 0) + count);
  }
  const services = servicesOn(state, found);
  return {
    ...view(found),
    ...(services.length > 0 && { services }),
    changed: iso(found.changedWall),
    reason: (isAway(found) ? found.lostReason : found.drainReason) || null,
    exits: found.drainExit,
    jobs: [...byJob].map(([job, tasks]) => ({ job: state.jobs.get(job)?.id ?? "", tasks })),
  };
}

export async function handleDrainWorker(
  { master }: ApiContext,
  call: Call<"drainWorker">,
): Promise<WorkerView> {
  const { bearer, params, body } = call;
  const isOwn = params.worker === bearer.name || (await isOwnProcess(master, call));
  if (body.undo || !isOwn) {
    const act = body.undo ? "undo a drain" : "drain another worker";
    requireAccess(bearer, { may: may.operate, act });
  }
  return drain(master, call, body);
}

/** A shared token does not say which of its workers is calling, so the worker names its incarnation. */
async function isOwnProcess(master: Master, call: Call<"drainWorker">): Promise<boolean> {
  const { bearer, params, body } = call;
  if (!bearer.shared) return false;
  return readState(master, (state) => {
    const worker = state.workers.get(state.workerNumbers.get(params.worker) ?? 0);
    if (!worker || worker.info.incarnation !== body.incarnation) return false;
    return master.sessions.tokenOf(worker.number) === bearer.hash;
  });
}

/** A cordon is a drain without a deadline, after which the worker keeps running. */
export async function handleCordonWorker(
  { master }: ApiContext,
  call: Call<"cordonWorker">,
): Promise<WorkerView> {
  return drain(master, call, { ...call.body, deadlineMs: 0, exit: false });
}

async function drain(
  master: Master,
  call: Call<"cordonWorker"> | Call<"drainWorker">,
  how: Call<"drainWorker">["body"],
): Promise<WorkerView> {
  const id = call.params.worker;
  const number = await numberOf(master, id);
  const request = { kind: "drain", worker: number, ...how, actor: call.bearer } as const;
  await changeOnce(master, call, () => propose(master, request));
  if (!how.undo && how.deadlineMs > 0) await blobsCounted(master, number);
  const view = await readState(master, (state) => {
    const found = state.workers.get(number);
    return found && viewOf(master, state, found);
  });
  if (view) return view;
  throw noSuchWorker(id);
}

/** Gives the leader half a second to count the blobs that a draining worker must hand over. */
async function blobsCounted({ blobs }: Master, number: number): Promise<void> {
  for (let polls = 0; polls < 25; polls++) {
    const facts = blobs.worker(number);
    if (!facts?.serves || facts.blobs === 0 || facts.owed.blobs > 0) return;
    await delay(20);
  }
}

export async function handleForgetWorker(
  { master }: ApiContext,
  call: Call<"forgetWorker">,
): Promise<RouteResponse<"forgetWorker">> {
  const id = call.params.worker;
  const { force } = call.query;
  await changeOnce(master, call, async () => {
    const worker = await numberOf(master, id);
    if (!force) await lastCopiesCounted(master, worker);
    await propose(master, { kind: "forgetWorker", worker, force, actor: call.bearer });
  });
  return { id, done: true };
}

/**
 * Waits until the leader has counted the last copies on a worker that has just left. Otherwise the request would be
 * refused only because that count is pending.
 */
async function lastCopiesCounted({ blobs, loop }: Master, number: number): Promise<void> {
  const isCounting = () => {
    const isHere = !loop.peek(({ away }) => away.has(number));
    return loop.leads && !isHere && blobs.lastCopiesOn(number) === undefined;
  };
  for (let ms = 0; ms < limits.heldMs && isCounting(); ms += 20) await delay(20);
}

async function numberOf(master: Master, id: string): Promise<number> {
  const number = await readState(master, (state) => state.workerNumbers.get(id));
  if (number === undefined) throw noSuchWorker(id);
  return number;
}

/** What the state says about a worker. */
export function recordedWorker(state: State, worker: Worker): AnyItem<"workers"> {
  const { info } = worker;
  const places = permitsInUse(state, worker).map(({ key: _key, ...shown }) => shown);
  const { replicas, asleep } = activeOn(state, worker);
  return {
    id: info.id,
    number: worker.number,
    incarnation: info.incarnation,
    state: shownState(worker),
    hostname: info.hostname,
    pid: info.pid,
    version: info.version,
    node: info.node,
    ...(info.app && { app: info.app }),
    pool: info.pool,
    ...(info.takes && { takes: { ...info.takes, queues: info.takes.queues?.slice() } }),
    labels: ownLabels(info.labels),
    ...(worker.hosted && { places }),
    amounts: info.amounts,
    ...(info.devices && { devices: info.devices }),
    used: Object.fromEntries(worker.used),
    assigned: worker.activeCount + worker.aheadCount,
    ahead: worker.aheadCount,
    running: worker.activeCount,
    ...(replicas > 0 && { replicas }),
    ...(asleep > 0 && { asleep }),
  };
}
