// Groups ready tasks into classes of equal needs, queue, priority, and depth (S2). A class lists the jobs that have
// ready tasks, oldest first. The tasks themselves are found in each job's state column.
//
// Placement tries only the first jobs of a class, because the others would fit no better. That is not true of parents
// that have reached a worker's limit on sleeping tasks (F8). So they are moved to a separate class, which exists while
// any of them is ready.
//
// Nor is it true of jobs that may not use an older version (U11), of trials (Q32), or of retries that avoid
// workers (S16). Those are split off into one class per restriction. Its key extends their `parentKey`, so they never
// need to be set apart as well.

import type { WorkerNumber } from "../protocol/ids.ts";
import { taskState, type Needs, environmentHash } from "../protocol/model.ts";
import { drillQueue } from "../protocol/model/drills.ts";
import { countInWaitQueue, joinWaitQueue, leaveWaitQueue } from "./batching/wait-queues.ts";
import { present } from "./invariants.ts";
import { insertJob, makeWaitQueue, removeJob, scanWaitQueue } from "./wait-queue.ts";
import { isCrowded } from "./flows/crowds.ts";
import { suspectsKey, waitsAsSuspect } from "./hosted/suspects.ts";
import { jobsInPhase } from "./jobs/phases.ts";
import { closeJob, openJob } from "./open-jobs.ts";
import { isPacked, isReady, wholeJob } from "./packing/scanned.ts";
import { sharingOf } from "./sharing.ts";
import type { Amount, Job, JobSettings, PackedJob, ScannedJob, State, TaskClass } from "./state.ts";
import { dropTicket, extendTicket, noteServed, takeTicket } from "./tenants.ts";
import { raisedSpec } from "./memory/outgrown.ts";
import { hasVersionClass } from "./apps/ranks.ts";
import { groupsKey } from "./retries/groups.ts";

/** Compares strings by code unit, so the order is the same on every machine and in every locale. */
export function byText(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}

export function sortedAmounts(needs: Needs): readonly Amount[] {
  return Object.keys(needs.amounts)
    .toSorted(byText)
    .map((name): Amount => [name, needs.amounts[name] ?? 0])
    .filter(([, amount]) => amount > 0);
}

export function classKeyOf(spec: JobSettings): string {
  // Each version of a service is a class of its own, so that it can reserve a worker for itself.
  if (spec.serves) return JSON.stringify([spec.queue, spec.task]);
  const position = spec.childOf ? [spec.childOf.depth, spec.childOf.keeps] : [];
  return JSON.stringify([
    spec.queue,
    spec.priority,
    ...needsOf(spec),
    ...position,
    ...(spec.batch ? ["batch"] : []),
  ]);
}

function needsOf(spec: JobSettings) {
  const { needs, gang, perSlot } = spec;
  const pairs = (labels: Readonly<Record<string, string>>) =>
    Object.keys(labels)
      .toSorted(byText)
      .map((name) => [name, labels[name]]);
  const all: unknown[] = [sortedAmounts(needs), pairs(needs.required), pairs(needs.preferred)];
  // Only some workers offer a name.
  if (spec.code.kind === "app") all.push({ task: spec.task });
  // A worker may be paused for one environment, and a slot serves only one.
  if (spec.environment) all.push({ environment: environmentHash(spec) });
  // An open permit in a shared slot is room only for attempts that can share it.
  if (perSlot) return [...all, sharingOf(spec)];
  // Gangs are placed in another way, and only on workers that know them.
  return gang ? [...all, "gang"] : all;
}

/** The class that has the job's ready tasks, or would get them. */
export function classFor(state: State, job: Job): TaskClass {
  return state.classes.get(keyOfClass(job)) ?? makeClass(state, job);
}

export function keyOfClass(job: ScannedJob): string {
  return job.apartKey ?? job.classKey;
}

function makeClass(state: State, job: Job): TaskClass {
  return {
    key: keyOfClass(job),
    queue: job.spec.queue,
    priority: job.spec.priority,
    depth: job.spec.childOf?.depth ?? 0,
    belowKeeper: job.spec.childOf?.keeps ?? false,
    shape: shapeOf(job),
    splitFrom: isSplit(job) ? job.parentKey : null,
    jobs: state.jobs,
    blocks: [],
    tickets: null,
    size: 0,
    open: makeWaitQueue(state),
    ready: 0,
    headSince: -1,
    reserved: 0,
  };
}

/** Classes of one shape share their candidate workers. A drill and a class of suspects share them with nobody. */
function shapeOf(job: Job): string {
  if (job.spec.queue === drillQueue) return job.classKey;
  if (waitsAsSuspect(job)) return keyOfClass(job);
  const spec = raisedSpec(job);
  const version = isSplit(job, versionMark) ? [{ versionRank: job.versionRank }] : [];
  const restrictions = job.parking?.trialOn
    ? [...version, { trialOn: job.parking.trialOn }]
    : version;
  const isLikeKind = spec === job.kind.spec && restrictions.length === 0;
  return (isLikeKind ? job.kind.shape : shapeFor(spec, restrictions)) + onceKey(job);
}

/** The JSON of what decides which workers suit a job. The API shows it as a class's needs. */
export function shapeFor(spec: JobSettings, restrictions: readonly object[] = []): string {
  return JSON.stringify([...needsOf(spec), ...restrictions]);
}

/** Whether anything in the job's history may restrict its workers. */
function isRestricted({ versionRank, hasOnce, retries, suspects, parking }: Job): boolean {
  return (versionRank ?? hasOnce ?? retries ?? suspects ?? parking) !== undefined;
}

const splitMark = "\n+";
const versionMark = `${splitMark}version `;

/** `once` excludes no worker, but stays in the key because snapshots store class keys. Gangs are never split. */
function onceKey({ hasOnce, gang }: Job): string {
  return hasOnce && !gang ? `${splitMark}once` : "";
}

function isSplit({ apartKey, parentKey }: Job, mark = splitMark): boolean {
  return apartKey !== null && apartKey.startsWith(mark, parentKey.length);
}

export function isSplitByVersion({ key, splitFrom }: TaskClass): boolean {
  return splitFrom !== null && key.startsWith(versionMark, splitFrom.length);
}

function classOf(state: State, job: Job): TaskClass {
  return state.classes.get(keyOfClass(job)) ?? addClass(state, job);
}

function addClass(state: State, job: Job): TaskClass {
  const made = makeClass(state, job);
  state.classes.set(made.key, made);
  if (job.gang) state.gangs.classes.add(made.key);
  const queue = present(state.queues.get(made.queue), `queue ${made.queue}`);
  const others = state.classesOf.get(queue);
  if (others) others.add(made);
  else state.classesOf.set(queue, new Set([made]));
  return made;
}

/** Drops an empty class, so that classes for one-off needs do not pile up. */
function dropClass(state: State, own: TaskClass): void {
  state.classes.delete(own.key);
  if (state.gangs.classes.size > 0) state.gangs.classes.delete(own.key);
  const queue = present(state.queues.get(own.queue), `queue ${own.queue}`);
  const others = state.classesOf.get(queue);
  others?.delete(own);
  if (others?.size === 0) state.classesOf.delete(queue);
}

/** Updates the job's class after the number of its ready tasks changed by `change` to `now`. `isBack`: from a worker. */
export function readyChanged(
  state: State,
  job: Job,
  change: number,
  now: number,
  isBack = false,
): void {
  if (change === 0) return;
  if (change === now) {
    job.apartKey = apartKeyOf(state, job);
    // A job from a snapshot brings its ticket.
    if (job.ticket === 0) takeTicket(state, job, now, isBack);
  } else if (job.ticket > 0 && change > 0 && !isBack) extendTicket(state, job, change);
  changeClass(state, job, change, now);
  if (now > 0 && change !== now && (job.suspects ?? job.retries ?? job.apartKey))
    regroup(state, job);
  if (now > 0) return;
  job.apartKey = null;
  if (job.ticket > 0) dropTicket(state, job);
}

function apartKeyOf(state: State, job: Job): string | null {
  const key = job.parentKey;
  return (
    restrictedKey(state, job) ?? (state.classes.has(key) || isCrowded(state, job) ? key : null)
  );
}

/** The key of the class for a job with ready tasks, if their past restricts where they may run. */
export function restrictedKey(state: State, job: Job): string | undefined {
  if (!isRestricted(job)) return undefined;
  const version = hasVersionClass(state, job) ? `${versionMark}${job.versionRank}` : "";
  const groups = groupsKey(job);
  const trial = job.parking?.trialOn ? `${splitMark}trial on ${job.parking.trialOn}` : "";
  const split =
    version + onceKey(job) + trial + (groups === "" ? "" : `${splitMark}failed on ${groups}`);
  if (split === "") return suspectsKey(job, job.classKey);
  return suspectsKey(job, job.parentKey + split) ?? job.parentKey + split;
}

/** Moves the job to another class if the restrictions of its ready tasks have changed. */
export function regroup(state: State, job: Job): void {
  const ready = job.tasks.counts[taskState.ready] ?? 0;
  const before = isSplit(job) || waitsAsSuspect(job) ? job.apartKey : undefined;
  if (ready === 0 || restrictedKey(state, job) === before) return;
  changeClass(state, job, -ready, 0);
  job.apartKey = apartKeyOf(state, job);
  changeClass(state, job, ready, ready);
}

/** Like `readyChanged`, for tasks that were assigned. With tenants, the job's other tasks then wait for their own turn. */
export function readyAssigned(state: State, job: Job, count: number, now: number): void {
  if (job.ticket > 0) noteServed(state, job, count);
  readyChanged(state, job, -count, now);
  if (job.ticket === 0) return;
  const own = classOf(state, job);
  const { batch } = job.spec;
  (batch ? leaveWaitQueue : closeJob)(state, own, job);
  job.ticket += count;
  (batch ? joinWaitQueue : openJob)(state, own, job);
}

function changeClass(state: State, job: Job, change: number, now: number): void {
  changeWaitQueues(state, classOf(state, job), job, change, now);
}

/** Called when a ready job is loaded as a row. */
export function restoreReady(state: State, job: PackedJob): void {
  const own = state.classes.get(keyOfClass(job)) ?? addClass(state, job.toJob());
  changeWaitQueues(state, own, job, 1, 1);
}

function changeWaitQueues(
  state: State,
  own: TaskClass,
  job: ScannedJob,
  change: number,
  now: number,
) {
  const before = now - change;
  const { batch } = job.kind.spec;
  if (before === 0 && now > 0) {
    insertJob(own, job.number);
    (batch ? joinWaitQueue : openJob)(state, own, job);
  } else if (before > 0 && now === 0) {
    removeJob(own, job.number);
    (batch ? leaveWaitQueue : closeJob)(state, own, job);
  }
  if (batch) countInWaitQueue(state, job, change);
  own.ready += change;
  if (own.ready === 0) {
    own.headSince = -1;
    reserve(state, own, 0);
    dropClass(state, own);
  } else if (change < 0 || own.headSince < 0) {
    own.headSince = state.time;
  }
}

/** Moves the ready jobs with this `parentKey` into a class of their own, unless they have it. */
export function setApart(state: State, key: string): void {
  if (!state.classes.has(key) && mayHaveReady(state, key)) moveApart(state, key);
}

/** A cheap check that avoids scanning a class whose backlog belongs to other tasks. */
function mayHaveReady({ kinds, jobs, underway }: State, key: string): boolean {
  if (jobs.packedCount === 0) return true;
  // A job whose memory was raised has keys of its own, and one that runs may have ready tasks too.
  for (const job of underway) if (job.parentKey === key && isReady(job)) return true;
  return [...kinds.byNumber.values(), ...kinds.unnumbered.values()].some((kind) => {
    if (jobsInPhase(kind, "ready", false) > 0 && kind.keys.parentKey === key) return true;
    const isOfChildren = kind.childKeys.some(({ parentKey }) => parentKey === key);
    return isOfChildren && jobsInPhase(kind, "ready", true) > 0;
  });
}

/** Like `setApart`, for use while a snapshot is loaded, when only some of the jobs may be in that class. */
export function moveApart(state: State, key: string): void {
  const common = state.classes.get(key.slice(0, key.indexOf("\n")));
  if (!common || state.classes.get(key)?.splitFrom) return;
  const { headSince } = common;
  const numbers: number[] = [];
  for (const job of scanWaitQueue(common)) if (job.parentKey === key) numbers.push(job.number);
  for (const number of numbers) {
    const job = present(state.jobs.peek(number), "a job of a class");
    const ready = isPacked(job) ? 1 : (job.tasks.counts[taskState.ready] ?? 0);
    changeWaitQueues(state, common, job, -ready, 0);
    if (!isPacked(job)) job.apartKey = key;
    const own = state.classes.get(key) ?? addClass(state, { ...wholeJob(job), apartKey: key });
    changeWaitQueues(state, own, job, ready, ready);
    own.headSince = headSince;
  }
  if (common.ready > 0) common.headSince = headSince;
}

/** Reserves a worker for the class. Worker 0 clears the reservation. */
export function reserve(state: State, own: TaskClass, worker: WorkerNumber): void {
  if (state.reserved.get(own.reserved) === own) state.reserved.delete(own.reserved);
  own.reserved = worker;
  if (worker !== 0) state.reserved.set(worker, own);
}
