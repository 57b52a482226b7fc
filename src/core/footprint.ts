// The cost model of the state: how much memory it takes on a master, and how much of it fits there (P7).
//
// `state.bytes` is the base, and columns.ts has its prices. It is part of the digest, so those prices never change.
// This file adds what they leave out. Nothing here is journaled, so a later version may change any of it.
// A packed job counts as its row. It counts as an object again when it wakes, so wakes wait while memory is short.

import { limits } from "../protocol/limits.ts";
import { offsetBytesPerTask, runBytesPerTask, stateBytesPerTask } from "./columns.ts";
import { countsPackedRows } from "./masters/old-rules.ts";
import { isPacked } from "./packing/scanned.ts";
import type { ClientKeys, Footprint, Part, ScannedJob, State } from "./state.ts";

/** The memory of one master. */
export interface MasterMemory {
  readonly master: string;
  /** The limit of its whole process. */
  readonly bytes: number;
  /** V8's limit for the heap of each of its threads. */
  readonly heapBytes: number;
}

/** The use of the limit that is the nearest to being reached. */
export interface MemoryUse {
  readonly bytes: number;
  readonly bytesMax: number;
  /** The `ceiling` is `stateBytesMax`, which more memory does not raise. */
  readonly bound: "memory" | "heap" | "ceiling";
  /** Empty for the ceiling. */
  readonly master: string;
}

/** What a new request would add. `offHeap` is part of `bytes`. */
export interface Growth {
  readonly bytes: number;
  readonly offHeap: number;
}

// Measured on Node 20, which footprint.test.ts repeats.
const bytesPerQueue = 1_500;
const bytesPerClass = 1_000;
const bytesPerConcurrencyKey = 700;
const bytesPerMapEntry = 300;
const bytesPerUserKey = 250;
const bytesPerClient = 400;
const bytesPerClientKey = 200;
/** Most timers have a twin by the wall clock, which this includes. */
const bytesPerTimer = 100;
/** A job that is loaded with its inputs in a buffer no longer shares its columns. */
const bytesPerBuffer = 600;
/** About what the estimate charges for a delayed or suspended job with a small input. */
export const bytesPerWaitingJob = 1_200;
/** What a row saves at least, compared with the object, and how much of the rest is outside the heap. */
const bytesSavedPerRow = 800;
const offHeapPerRow = 100;
export const bytesPerTask = stateBytesPerTask + runBytesPerTask;

export const noGrowth: Growth = { bytes: 0, offHeap: 0 };

/** Every master holds the whole state, so the smallest one sets the limit. */
export function memoryUse(
  state: State,
  masters: readonly MasterMemory[],
  growth = noGrowth,
): MemoryUse {
  const bytes = bytesOfState(state) + growth.bytes;
  const offHeap = state.footprint.offHeap + packedJobs(state) * offHeapPerRow;
  const inHeap = bytes - offHeap - growth.offHeap;
  let use: MemoryUse = { bytes, bytesMax: limits.stateBytesMax, bound: "ceiling", master: "" };
  for (const { master, bytes: memoryBytes } of masters) {
    const bytesMax = roomIn(memoryBytes);
    if (bytesMax < use.bytesMax) use = { bytes, bytesMax, bound: "memory", master };
  }
  for (const { master, heapBytes } of masters) {
    const bytesMax = Math.floor(heapBytes * limits.stateHeapShare);
    if (inHeap / bytesMax > shareOf(use)) use = { bytes: inHeap, bytesMax, bound: "heap", master };
  }
  return use;
}

/** New work is rejected above 1. */
export function shareOf({ bytes, bytesMax }: MemoryUse): number {
  return bytes / bytesMax;
}

/** The size of the state up to which a master with this much memory accepts new work. */
export function roomIn(memoryBytes: number): number {
  const spare = (memoryBytes - limits.masterReserveBytes) / limits.stateCopies;
  // The reserve is for a busy master. One that has less memory still gets to run some jobs.
  return Math.floor(Math.max(spare, memoryBytes / 16));
}

/** Whether a master with this much memory can hold the second copy of the state that a snapshot needs. */
export function fitsTwice(state: State, memoryBytes: number): boolean {
  // A master so full accepts no new work, and so needs less than its whole reserve.
  const spare = (memoryBytes - 0.75 * limits.masterReserveBytes) / 2;
  return bytesOfState(state) <= Math.max(spare, memoryBytes / 8);
}

export function bytesOfState(state: State): number {
  return bytesAsObjects(state) - packedJobs(state) * bytesSavedPerRow;
}

/** The jobs that count as rows. */
export function packedJobs(state: State): number {
  return countsPackedRows(state) ? state.jobs.packedCount : 0;
}

function bytesAsObjects(state: State): number {
  let timers = state.timers.heap.length + state.overdue.length;
  for (const { heap } of state.overdueDelays.values()) timers += heap.length;
  const entries = state.keyPaces.size + state.keyPauses.size + state.unique.size + state.kept.size;
  const settling = state.outstanding.size + state.predecessors.size + state.orderedKeys.size;
  return (
    state.bytes +
    state.footprint.extra +
    state.footprint.keys +
    state.queues.size * bytesPerQueue +
    state.classes.size * bytesPerClass +
    state.concurrency.size * bytesPerConcurrencyKey +
    (entries + settling) * bytesPerMapEntry +
    timers * bytesPerTimer
  );
}

/** Roughly the part of the estimate that is in use now, without the jobs that are packed. It differs between masters. */
export function bytesUnpacked(state: State): number {
  return bytesAsObjects(state) - state.jobs.packedCount * bytesPerWaitingJob;
}

/** The memory of parts that are not in the state yet, once their tasks have run. */
export function growthBy(parts: readonly { bytes: Uint8Array; count: number }[]): Growth {
  let offHeap = 0;
  for (const { bytes, count } of parts)
    offHeap += bytes.length + count * (offsetBytesPerTask + bytesPerTask);
  return { bytes: offHeap + parts.length * bytesPerBuffer, offHeap };
}

// ── keeping `state.footprint` ────────────────────────────────────────────────────────────

/** Counts a job as it enters or leaves the state. Its labels may take two bytes per character. */
export function countJob({ footprint }: Counted, job: ScannedJob, sign: 1 | -1): void {
  footprint.extra += sign * (isPacked(job) ? job.labelsLength : job.labels.length);
  countTasks({ footprint }, job, sign * job.tasks.count);
  if (isPacked(job)) countInputs({ footprint }, { bytes: job.longInput, count: 1 }, sign);
  else for (const part of job.parts) countInputs({ footprint }, part, sign);
}

/** A task's run columns count from the start, because an accepted job must be able to run. */
export function countTasks({ footprint }: Counted, { tasks }: ScannedJob, count: number): void {
  footprint.offHeap += count * bytesPerTask;
  if (tasks.run === null) footprint.extra += count * runBytesPerTask;
}

export function countInputs(
  { footprint }: Counted,
  { bytes, count }: Pick<Part, "bytes" | "count">,
  sign: 1 | -1,
): void {
  if (bytes === null || typeof bytes === "string") return;
  footprint.extra += sign * bytesPerBuffer;
  footprint.offHeap += sign * (bytes.length + count * offsetBytesPerTask);
}

export function countUserKey({ footprint }: Counted, key: string, sign: 1 | -1): void {
  footprint.keys += sign * (bytesPerUserKey + 2 * key.length);
}

/** The names under which pin.ts and deleted-jobs.ts store their keys. */
const pinClients = /^(?:pinned|deleted|(?:[^/]*>)?pin)\//;

export function countClient(
  { footprint }: Counted,
  name: string,
  { recent }: ClientKeys,
  sign: 1 | -1,
): void {
  const bytes = sign * (bytesPerClient + recent.size * bytesPerClientKey);
  footprint.keys += bytes;
  footprint.clients += bytes;
  if (pinClients.test(name)) footprint.pins += bytes;
}

/** Counts everything from scratch. */
export function footprintOf(state: State): Footprint {
  const counted = { footprint: { extra: 0, keys: 0, clients: 0, pins: 0, offHeap: 0 } };
  for (const job of state.jobs.scan()) countJob(counted, job, 1);
  countKeys(counted, state);
  return counted.footprint;
}

export function countKeys(counted: Counted, { userKeys, clients }: State): void {
  for (const key of userKeys.keys()) countUserKey(counted, key, 1);
  for (const [name, client] of clients) countClient(counted, name, client, 1);
}

type Counted = Pick<State, "footprint">;
