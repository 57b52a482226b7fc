// Computes the digest of the state (L10). At a given index, it is the same on every master and after every
// replay. It is a sum of per-object hashes, so only objects that changed since the last call are rehashed.

import { describeLoans } from "./flows/loans.ts";
import { endStates } from "../protocol/model.ts";
import { byText } from "./classes.ts";
import { describeBatching } from "./batching/records.ts";
import { isLean } from "./columns.ts";
import { digestsKeySums } from "./masters/old-rules.ts";
import { storedPaces } from "./rates/rates.ts";
import type { Job, KeptValue, PackedJob, State, Token, Worker } from "./state.ts";
import { describeGang } from "./gangs/gang.ts";
import type { Schedule } from "./schedules/schedule.ts";
import { sumKey } from "./sums.ts";
import { describeApp } from "./apps/records.ts";
import { describeTickets } from "./tenants.ts";
import { hasRetention } from "./jobs/queue.ts";
import type { Hook } from "./hooks/hook.ts";
import { describeTopics } from "./topics/records.ts";
import { isStoreUsed } from "./store/list.ts";
import { describeStreaks } from "./retries/streaks.ts";
import { describeLedger } from "./call-limits/stored.ts";

/** The last hash of each object, kept so that it can be subtracted when the object changes. A job keeps its own. */
export interface DigestMemory {
  readonly workers: Map<number, readonly [a: number, b: number]>;
  readonly tokens: Map<string, readonly [a: number, b: number]>;
  readonly names: Map<string, readonly [a: number, b: number]>;
  readonly schedules: Map<string, readonly [a: number, b: number]>;
  a: number;
  b: number;
}

export function createDigestMemory(): DigestMemory {
  return {
    workers: new Map(),
    tokens: new Map(),
    names: new Map(),
    schedules: new Map(),
    a: 0,
    b: 0,
  };
}

/** Creates a memory for a state that may have been digested before. Everything is rehashed once. */
export function renewDigestMemory(state: State): DigestMemory {
  touchAll(state);
  return createDigestMemory();
}

/** Makes the next digest rehash everything, so that it can be taken with an empty memory. A row keeps its hash. */
export function touchAll(state: State): void {
  for (const { number } of state.jobs.unpacked()) state.touched.jobs.add(number);
  for (const number of state.workers.keys()) state.touched.workers.add(number);
  for (const hash of state.tokens.keys()) state.touched.tokens.add(hash);
  for (const name of state.names.keys()) state.touched.names.add(name);
  for (const name of state.schedules.keys()) state.touched.schedules.add(name);
}

/** Computes a state's digest from scratch, without disturbing its owner's incremental one. */
export function digestOf(state: State): string {
  const touched = {
    jobs: new Set<number>(),
    workers: new Set(state.workers.keys()),
    names: new Set(state.names.keys()),
    tokens: new Set(state.tokens.keys()),
    schedules: new Set(state.schedules.keys()),
  };
  const sums = { jobsA: 0, jobsB: 0, keysA: 0, keysB: 0 };
  const fresh = { ...state, touched, sums };
  for (const job of state.jobs.values()) addHash(sums, hashJob(job), 1);
  for (const [key, use] of state.concurrency) sumKey(fresh, key, use, 1);
  return digest(fresh, createDigestMemory());
}

/** Returns 16 hex digits. `memory` must be used with this state only. */
export function digest(state: State, memory: DigestMemory): string {
  for (const number of state.touched.jobs) renewJob(state, number);
  for (const number of state.touched.workers) {
    const worker = state.workers.get(number);
    replace(memory, memory.workers, number, worker && hashOf(describeWorker(worker)));
  }
  for (const hash of state.touched.tokens) {
    const token = state.tokens.get(hash);
    replace(memory, memory.tokens, hash, token && hashOf(describeToken(token)));
  }
  for (const name of state.touched.names) {
    const kept = state.names.get(name);
    replace(memory, memory.names, name, kept && hashOf(describeName(kept)));
  }
  for (const name of state.touched.schedules) {
    const schedule = state.schedules.get(name);
    replace(memory, memory.schedules, name, schedule && hashOf(describeSchedule(schedule)));
  }
  state.touched.schedules.clear();
  state.touched.names.clear();
  state.touched.tokens.clear();
  state.touched.jobs.clear();
  state.touched.workers.clear();
  const [a, b] = hashOf(describeRest(state));
  const { jobsA, jobsB } = state.sums;
  return hex((memory.a + jobsA + a) | 0) + hex((memory.b + jobsB + b) | 0);
}

/** The most jobs left for `digest` itself to hash, which takes up to 10 ms. Most small jobs retire before that. */
const jobsLeftMax = 2_000;
const jobsPerTurn = 200;

/** Called once per turn to work off a large backlog of changed jobs. A job that changes again is rehashed. */
export function digestAhead(state: State): void {
  const { jobs } = state.touched;
  let most = Math.min(jobs.size - jobsLeftMax, jobsPerTurn);
  for (const number of jobs) {
    if (most-- <= 0) return;
    renewJob(state, number);
    jobs.delete(number);
  }
}

function renewJob(state: State, number: number): void {
  const job = state.jobs.get(number);
  if (!job) return;
  addHash(state.sums, [job.hashA, job.hashB], -1);
  const hash = hashJob(job);
  [job.hashA, job.hashB] = hash;
  addHash(state.sums, hash, 1);
}

/** Called before a job is packed, because its row must have the current hash. */
export function settleHash(state: State, { number }: Job): void {
  if (state.touched.jobs.delete(number)) renewJob(state, number);
}

/** Called when a packed job is loaded. */
export function restoreHash({ sums }: State, { hashA, hashB }: PackedJob): void {
  addHash(sums, [hashA, hashB], 1);
}

/** Called when a job leaves the state. */
export function forgetHash({ sums, touched }: State, job: Job): void {
  addHash(sums, [job.hashA, job.hashB], -1);
  touched.jobs.delete(job.number);
}

function addHash(sums: State["sums"], hash: readonly [number, number], sign: 1 | -1): void {
  sums.jobsA = (sums.jobsA + sign * hash[0]) | 0;
  sums.jobsB = (sums.jobsB + sign * hash[1]) | 0;
}

/**
 * Hashes the same fields of a small job as `describeJob`, but as numbers, which is ten times faster than building a
 * string.
 */
function hashJob(job: Job): readonly [number, number] {
  const { tasks } = job;
  const isRare =
    job.stopping ??
    job.gang ??
    job.saves ??
    job.data ??
    job.flow ??
    job.outgrown ??
    job.cached ??
    job.overtakenBy ??
    job.failingSince ??
    job.lateCancel ??
    job.raisedMemory;
  const lists = job.waitsFor.size + job.pairedWith.length + job.deaths.size;
  if (!isLean(job) || isRare || lists > 0) return hashOf(describeJob(job));
  let [a, b] = hashOf(job.callerId === "" ? job.id : job.id + describeEnqueued(job));
  // prettier-ignore
  const numbers = [
    job.number, job.kind.number, job.createdTime, job.startedWall, job.endedTime, Number(job.open),
    endStates.findIndex((one) => one === job.ended), job.dependents.size, tasks.count, tasks.terminating,
    job.sumA, job.sumB, job.parts.length, job.payloads.size, job.otherA, job.otherB, job.attempts,
    job.attemptsLost, job.runMicros, job.runCount,
  ];
  for (const count of tasks.counts) numbers.push(count);
  if (job.holdsKey) numbers.push(-1);
  for (const number of numbers) {
    a = Math.imul(a ^ (a >>> 15) ^ number, 0x2c1b3c6d);
    b = Math.imul(b ^ (b >>> 13) ^ a, 0x85ebca6b);
  }
  return job.ticket > 0 ? withTicket(a, b, job.ticket) : [a, b];
}

/** The ticket is mixed in last, so that a packed job's hash can be updated when it gets its first ticket. */
export function withTicket(a: number, b: number, ticket: number): readonly [number, number] {
  const mixed = Math.imul(a ^ (a >>> 15) ^ ticket, 0x2c1b3c6d);
  return [mixed, Math.imul(b ^ (b >>> 13) ^ mixed, 0x85ebca6b)];
}

/** Called when a packed job without a ticket gets one. */
export function addTicketToSums({ sums }: State, { hashA, hashB }: PackedJob, ticket: number) {
  addHash(sums, [hashA, hashB], -1);
  addHash(sums, withTicket(hashA, hashB, ticket), 1);
}

function replace<Key>(
  memory: DigestMemory,
  map: Map<Key, readonly [number, number]>,
  key: Key,
  next: readonly [number, number] | undefined,
): void {
  const before = map.get(key);
  if (before) {
    memory.a = (memory.a - before[0]) | 0;
    memory.b = (memory.b - before[1]) | 0;
  }
  if (!next) {
    map.delete(key);
    return;
  }
  map.set(key, next);
  memory.a = (memory.a + next[0]) | 0;
  memory.b = (memory.b + next[1]) | 0;
}

function describeJob(job: Job): string {
  const { tasks, flow } = job;
  return JSON.stringify([
    "job",
    job.number,
    job.id,
    job.classKey,
    job.createdTime,
    job.startedWall,
    job.endedTime,
    job.open,
    job.ended,
    job.stopping,
    [...job.waitsFor],
    job.pairedWith,
    job.dependents.size,
    tasks.count,
    [...tasks.counts],
    tasks.terminating,
    job.sumA,
    job.sumB,
    job.parts.length,
    job.payloads.size,
    job.otherA,
    job.otherB,
    job.attempts,
    job.attemptsLost,
    job.runMicros,
    job.runCount,
    [...job.deaths].toSorted(([x], [y]) => x - y),
    ...(job.ticket > 0 ? [job.ticket] : []),
    ...(job.outgrown ? [job.outgrown.tasks.size, job.outgrown.halts] : []),
    ...(job.cached ? [job.cached] : []),
    ...(job.waivesUndos ? ["waived"] : []),
    ...(job.holdsKey ? ["holds its key"] : []),
    ...(job.overtakenBy === undefined ? [] : [job.overtakenBy]),
    ...(job.failingSince === undefined ? [] : ["failing", job.failingSince]),
    ...(job.lateCancel ? ["cancelled", job.lateCancel.wall] : []),
    ...(job.closedBySilence ? ["closed by silence"] : []),
    ...(job.gang ? [describeGang(job.gang)] : []),
    ...(job.callerId === "" ? [] : [describeEnqueued(job)]),
    ...(job.saves?.common ? [job.saves.common.attempt, job.saves.common.step] : []),
    ...(job.data === null ? [] : [job.data.namesBlobs, job.data.lastBlob]),
    ...(flow ? [flow.children, flow.families.size, flow.hasSlept, flow.held, flow.heldUntil] : []),
  ]);
}

function describeEnqueued({ callerId, wakeTime, retriedBy = "", idReusedBy }: Job): string {
  return `${callerId} ${wakeTime} ${retriedBy}${idReusedBy === undefined ? "" : ` ${idReusedBy}`}`;
}

function describeWorker(worker: Worker): string {
  return JSON.stringify([
    "worker",
    worker.number,
    worker.info.id,
    worker.info.incarnation,
    worker.state,
    worker.term,
    worker.reports,
    worker.drainDeadline,
    worker.changes,
    [...worker.used].filter(([, used]) => used !== 0).toSorted(([x], [y]) => byText(x, y)),
    [...worker.active].toSorted(([x], [y]) => x - y),
    worker.ahead,
    ...(worker.isSilentInDrain ? ["silent"] : []),
    ...(worker.holdsData ? ["holds data"] : []),
    ...(worker.failedBuilds ?? []).map((one) => [one.hash, one.until, one.count, one.isPaused]),
    ...describeLoans(worker),
    ...(worker.overdue ? ["overdue", ...worker.overdue] : []),
  ]);
}

function describeToken(token: Token): string {
  const { hash, name, role, untilWall, by, from, invitation, ended } = token;
  const terms = invitation && [invitation.uses, invitation.used, invitation.named];
  const kind = token.scope ?? (token.shared ? "shared token" : "token");
  return JSON.stringify([kind, hash, name, role, untilWall, by, from, terms, ended?.wall]);
}

/** Values are copied verbatim and may add up to gigabytes, so only their lengths count. */
function describeName({ name, by, value, payloads, keptWall, untilWall }: KeptValue): string {
  return JSON.stringify(["name", name, by, value.length, payloads.length, keptWall, untilWall]);
}

/** The fingerprint stands for the settings, which may be large. */
function describeSchedule(schedule: Schedule): string {
  const { name, settings, paused, nextWall, plannedWall, dueWall, last, failures } = schedule;
  const runs = [last?.job, last?.ended, failures, schedule.skipped?.wall];
  if (schedule.runs !== undefined) runs.push(schedule.runs);
  const { outstanding, longestRun } = schedule;
  if (outstanding) runs.push(outstanding.times, outstanding.sinceTime, outstanding.job ?? "");
  if (outstanding?.timeouts) runs.push(outstanding.timeouts);
  if (longestRun) runs.push(longestRun.ms, longestRun.endedTime);
  if (schedule.rewinds) runs.push(schedule.rewinds);
  for (const span of schedule.past ?? []) runs.push(span.fromWall, span.toWall, span.nextWall);
  const times = [nextWall, plannedWall, dueWall];
  return JSON.stringify(["schedule", name, settings.fingerprint, paused, times, runs]);
}

/** Any number of occurrences may wait, so only their number and the newest one count. */
function describeHook(hook: Hook): unknown {
  const { name, setWall, paused, waiting, more, nextTime, jobs, failures } = hook;
  return [
    name,
    setWall,
    paused,
    waiting.length,
    waiting.at(-1)?.wall,
    more,
    nextTime,
    jobs,
    failures,
  ];
}

function describeRest(state: State): string {
  const queues = [...state.queues.values()].map((queue) => [
    queue.name,
    queue.settings.weight,
    queue.settings.runningMax,
    queue.settings.queuedMax,
    queue.paused,
    queue.assigned,
    queue.waiting,
    queue.jobs,
    ...(hasRetention(queue.settings) ? [queue.settings.keepMs, queue.settings.keepFailedMs] : []),
    ...(queue.settings.stallAfterMs ? [queue.settings.stallAfterMs] : []),
    ...describeTickets(queue),
  ]);
  return JSON.stringify([
    state.journalId,
    state.index,
    state.term,
    state.time,
    state.featureLevel,
    state.leader?.id,
    state.leader?.incarnation,
    state.nextJob,
    state.nextWorker,
    state.finished.size,
    state.finishedTasks,
    queues.toSorted(([x], [y]) => byText(String(x), String(y))),
    digestsKeySums(state)
      ? [state.sums.keysA, state.sums.keysB, state.kinds.next, state.kinds.unused.size]
      : [...state.concurrency].toSorted(([x], [y]) => byText(x, y)),
    state.clients.size,
    state.userKeys.size,
    state.payloads.size,
    state.kept.size,
    state.brakeUntil,
    state.snapshotIndex,
    state.trimIndex,
    state.totals,
    state.bytes,
    // Without these, the digest is the one that version 0.1.0 computes.
    ...(state.pin === null ? [] : [state.pin]),
    ...(state.moved === null ? [] : [state.moved.cluster, state.moved.prefix, state.moved.index]),
    ...Object.entries(state.storage ?? {}),
    ...state.endedSessions.byId,
    ...(state.endedSessions.throughWall === 0 ? [] : [state.endedSessions.throughWall]),
    ...storedPaces(state),
    ...(state.deleting.size === 0 ? [] : [["deleting", ...state.deleting]]),
    ...state.erasures,
    ...state.keyPauses,
    ...describeLedger(state.ledger),
    ...[...state.streaks.values()].map(describeStreaks),
    ...(isStoreUsed(state.store) ? [[state.store.bucket, state.store.sum]] : []),
    ...(state.copiesWanted === 0 ? [] : [state.copiesWanted]),
    ...[...state.services.values()].map(({ record, replicas }) => [record, [...replicas.values()]]),
    ...[...state.apps.values()].map(describeApp),
    ...describeBatching(state),
    ...state.regroupings,
    ...state.removedUndos,
    ...state.oldOnceTasks,
    ...[...state.hooks.values()].map(describeHook),
    ...describeTopics(state),
    ...[...state.alerts].map(([key, { since }]) => [key, since]),
  ]);
}

/** Two FNV-1a lanes with different starts, each mixed at the end. */
function hashOf(text: string): readonly [number, number] {
  let a = 0x811c9dc5;
  let b = 0x01000193;
  for (let i = 0; i < text.length; i++) {
    const code = text.charCodeAt(i);
    a = Math.imul(a ^ code, 0x01000193);
    b = Math.imul(b ^ code ^ 0x5bd1e995, 0x85ebca6b);
    b ^= b >>> 13;
  }
  a = Math.imul(a ^ (a >>> 16), 0x7feb352d);
  return [(a ^ (a >>> 15)) | 0, b | 0];
}

function hex(lane: number): string {
  return (lane >>> 0).toString(16).padStart(8, "0");
}
