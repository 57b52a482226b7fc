// Stores a job's tasks as columns of typed arrays (A7), and hashes each task for the digest. The run columns
// are allocated only when first needed, usually at the job's first assignment.

import { taskState } from "../protocol/model.ts";
import { allocate } from "./arrays.ts";
import type { Columns, Job, KeptValue, Kind, Part, RunColumns } from "./state.ts";

/** Bytes per task, as counted against the memory limit of the state. */
export const stateBytesPerTask = 1;
export const runBytesPerTask = 4 + 4 + 8 + 8 + 2 + 1;
export const offsetBytesPerTask = 4;
/** The memory of a job that was stored with its whole spec. The digest includes it, so it never changes. */
export const bytesPerJob = 2_048;
/** The memory of any other job apart from its tasks and labels, and what rare fields add (measured). */
export const bytesPerLeanJob = 720;
export const bytesPerRareFields = 600;
/** A caller's id and its entry in the map of ids, apart from its characters. */
const bytesPerCallerId = 72;
/** The arrays of such a job's columns, once it has had an attempt. */
export const bytesPerRun = 1_800;
const bytesPerKind = 1_024;
/** The measured overhead of a part, and of the buffers that hold its input lines until they are dropped. */
export const bytesPerPart = 96;
export const bytesPerInput = 400;
/** The memory for each stored payload, and for each job (retired or not) that references it. */
export const bytesPerPayload = 320;
export const bytesPerUse = 80;
/** The record of a payload in the store's list. */
export const bytesPerObject = 300;
/** The leader's memory for the locations of a blob's copies (measured). */
export const bytesPerCopies = 176;
export const bytesPerLack = 200;
export const bytesPerSuspect = 100;
/** Most jobs have one task, so this includes the map. */
export const bytesPerLaterRetries = 250;
/** The record of a child in its family, and its share of the family itself. */
export const bytesPerChild = 512;
const bytesPerName = 400;

/** A string may take two bytes for each character. */
export function bytesOfName(kept: Pick<KeptValue, "name" | "value" | "payloads">): number {
  const { name, value, payloads } = kept;
  return bytesPerName + 2 * (name.length + value.length) + payloads.length * bytesPerUse;
}

/** Whether the job was stored with the number of its kind (A8). */
export function isLean({ kind }: Pick<Job, "kind">): boolean {
  return kind.number !== 0;
}

/** The memory of a job, apart from its tasks, parts and payloads. */
export function bytesOfJob(job: Job): number {
  if (!isLean(job)) return bytesPerJob;
  const rare = bytesPerRareFields + 100 * job.spec.after.length;
  const id = job.callerId === "" ? 0 : bytesPerCallerId + 2 * job.callerId.length;
  return bytesPerLeanJob + id + job.labels.length + (job.spec === job.kind.spec ? 0 : rare);
}

/** The memory of a job's columns. */
export function bytesOfColumns(job: Job): number {
  const { count, run, shared } = job.tasks;
  if (run === null || shared) return count * stateBytesPerTask;
  return count * (stateBytesPerTask + runBytesPerTask) + (isLean(job) ? bytesPerRun : 0);
}

/** The key, and the settings that were parsed from it. */
export function bytesOfKind({ key }: Kind): number {
  return bytesPerKind + 3 * key.length;
}

export function bytesOfPart({ bytes, count }: Part): number {
  if (bytes === null) return bytesPerPart;
  if (typeof bytes === "string") return bytesPerPart + 24 + bytes.length;
  return bytesPerPart + bytesPerInput + bytes.length + count * offsetBytesPerTask;
}

export function createColumns(shared = false): Columns {
  return {
    count: 0,
    state: new Uint8Array(0),
    run: null,
    readyFrom: 0,
    counts: new Int32Array(7),
    terminating: 0,
    shared,
  };
}

// A small job that is only waiting needs no columns of its own. It shares one of these three.
const noTasks = createColumns(true);
const oneWaiting = sharedColumns(taskState.waiting);
const oneReady = sharedColumns(taskState.ready);

function sharedColumns(state: number): Columns {
  const columns = createColumns(true);
  growColumns(columns, 1);
  columns.state[0] = state;
  columns.counts[state] = 1;
  return columns;
}

export function createJobColumns(kind: Kind): Columns {
  return isLean({ kind }) && !kind.spec.gang ? noTasks : createColumns();
}

export function oneTask(isReady: boolean): Columns {
  return isReady ? oneReady : oneWaiting;
}

/** Sharing only saves memory, so this cache may be emptied at any time. */
const dormant = new Map<number, Columns>();
const dormantMax = 4_096;

/** The columns of a job whose only task is suspended (see steps/hold.ts). */
export function dormantColumns(attempt: number, failures: number): Columns {
  const key = attempt * 0x1_0000 + failures;
  const known = dormant.get(key);
  if (known) return known;
  if (dormant.size >= dormantMax) dormant.clear();
  const columns = sharedColumns(taskState.backoff);
  const run = runColumns(columns);
  [run.attempt[0], run.failures[0]] = [attempt, failures];
  dormant.set(key, columns);
  return columns;
}

export function isDormant({ tasks }: Pick<Job, "tasks">): boolean {
  return tasks.shared && tasks.run !== null;
}

/** The job's columns, for writing. */
export function ownColumns(job: Job): Columns {
  const { count, state, counts, run, shared } = job.tasks;
  if (!shared) return job.tasks;
  const [own, ownCounts] = [new Uint8Array(count), new Int32Array(7)];
  if (count > 0) {
    own[0] = state[0] ?? 0;
    ownCounts[own[0]] = counts[own[0]] ?? 0;
  }
  job.tasks = {
    count,
    state: own,
    run: run && growRun(run, count),
    readyFrom: 0,
    counts: ownCounts,
    terminating: 0,
    shared: false,
  };
  return job.tasks;
}

/** Adds `count` waiting tasks. The first part is allocated exactly; after that, capacity doubles. */
export function growColumns(columns: Columns, count: number): void {
  const needed = columns.count + count;
  if (needed > columns.state.length) {
    const capacity = columns.count === 0 ? needed : Math.max(needed, columns.count * 2);
    const grown = allocate(Uint8Array, capacity);
    grown.set(columns.state);
    columns.state = grown;
    if (columns.run !== null) columns.run = growRun(columns.run, capacity);
  }
  columns.count = needed;
}

export function runColumns(columns: Columns): RunColumns {
  columns.run ??= growRun(null, columns.state.length);
  return columns.run;
}

function growRun(old: RunColumns | null, capacity: number): RunColumns {
  const run: RunColumns = {
    attempt: allocate(Uint32Array, capacity),
    worker: allocate(Uint32Array, capacity),
    fence: allocate(Float64Array, capacity),
    since: allocate(Float64Array, capacity),
    failures: allocate(Uint16Array, capacity),
    reason: allocate(Uint8Array, capacity),
  };
  if (old === null) return run;
  run.attempt.set(old.attempt);
  run.worker.set(old.worker);
  run.fence.set(old.fence);
  run.since.set(old.since);
  run.failures.set(old.failures);
  run.reason.set(old.reason);
  return run;
}

/** The task's state byte without the `terminating` bit. */
export function stateOf(columns: Columns, task: number): number {
  return (columns.state[task] ?? 0) & 0x7f;
}

/** Whether the task has ended, but its attempt still holds its amounts (K6). */
export function isTerminating(columns: Columns, task: number): boolean {
  return ((columns.state[task] ?? 0) & taskState.terminating) !== 0;
}

export function isEnded(columns: Columns, task: number): boolean {
  return stateOf(columns, task) >= taskState.succeeded;
}

export function attemptOf(columns: Columns, task: number): number {
  return columns.run?.attempt[task] ?? 0;
}

export function workerOf(columns: Columns, task: number): number {
  return columns.run?.worker[task] ?? 0;
}

/** The wall-clock time of the task's assignment. Valid only while the task is assigned. */
export function assignedWall(job: Job, task: number): number {
  return job.createdWall + (job.tasks.run?.since[task] ?? 0);
}

/** The first ready task, or -1. Advances a cursor, so that each job is scanned only once overall. */
export function firstReady(columns: Columns): number {
  if ((columns.counts[taskState.ready] ?? 0) === 0) return -1;
  const found = columns.state.indexOf(taskState.ready, columns.readyFrom);
  columns.readyFrom = found < 0 ? columns.count : found;
  return found < columns.count ? found : -1;
}

/** The first ready task, or 0, for a reader that must not move the cursor. */
export function peekFirstReady({ state, readyFrom }: Columns): number {
  return Math.max(0, state.indexOf(taskState.ready, readyFrom));
}

/** How many tasks from `first` on are ready with the same latest attempt, at most `most`. */
export function readyRun(columns: Columns, first: number, most: number): number {
  const attempt = attemptOf(columns, first);
  const end = Math.min(first + most, columns.count);
  let task = first + 1;
  while (
    task < end &&
    columns.state[task] === taskState.ready &&
    attemptOf(columns, task) === attempt
  ) {
    task++;
  }
  return task - first;
}

/** Adds one task's hash (two 32-bit lanes) to the job's sums, or subtracts it when `sign` is -1. */
export function sumTask(job: Job, task: number, sign: 1 | -1): void {
  const { state, run } = job.tasks;
  let a = Math.imul(task + 1, 0x9e3779b1) ^ Math.imul((state[task] ?? 0) + 1, 0x85ebca6b);
  // Missing columns count as zeros, because allocating them must not change the sums.
  a ^= Math.imul((run?.attempt[task] ?? 0) + 1, 0xc2b2ae35);
  a = Math.imul(a ^ (a >>> 15), 0x2c1b3c6d) ^ Math.imul((run?.worker[task] ?? 0) + 1, 0x297a2d39);
  a ^= Math.imul((run?.failures[task] ?? 0) + 1, 0x1b56c4e9) ^ ((run?.reason[task] ?? 0) << 24);
  a = Math.imul(a ^ (a >>> 16), 0x7feb352d);
  a = Math.imul(a ^ (a >>> 15), 0x846ca68b);
  const b = Math.imul(a ^ (a >>> 13) ^ job.number, 0xcc9e2d51);
  job.sumA = (job.sumA + sign * (a ^ (a >>> 16))) | 0;
  job.sumB = (job.sumB + sign * (b ^ (b >>> 14))) | 0;
}

/** The number of tasks that have no outcome yet. */
export function unended(job: Job): number {
  const { counts } = job.tasks;
  return (
    (counts[taskState.waiting] ?? 0) +
    (counts[taskState.ready] ?? 0) +
    (counts[taskState.backoff] ?? 0) +
    (counts[taskState.assigned] ?? 0)
  );
}

/** The task's `since`, in cluster time: when it was assigned or became ready, or when its backoff ends. */
export function sinceOf(job: Pick<Job, "createdTime" | "tasks">, task: number): number {
  return job.createdTime + (job.tasks.run?.since[task] ?? 0);
}
