// The cost model of the state: how much memory it takes on a master, and how much of it fits there (P7).
//
// `state.bytes` is the base, and columns.ts has its prices. It is part of the digest, so those prices never change.
// This file adds what they leave out. Nothing here is journaled, so a later version may change any of it.
// A packed job is on disk, so only its positions in the indexes count.

import { limits } from "../protocol/limits.ts";
import { offsetBytesPerTask, runBytesPerTask, stateBytesPerTask } from "./columns.ts";
import { spillsBacklog } from "./masters/level-table.ts";
import type { ClientKeys, Footprint, Job, Part, State } from "./state.ts";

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

// These sizes are measured, and footprint.test.ts checks them.
const bytesPerQueue = 1_500;
const bytesPerClass = 1_000;
const bytesPerMapEntry = 300;
/** It includes the entry in `userKeysByJob`. */
const bytesPerUserKey = 250;
const bytesPerClient = 400;
const bytesPerClientKey = 200;
const bytesPerBatchMember = 330;
const bytesPerUniqueName = 24;
const bytesPerErasure = 800;
/** A bucket, a lane or a wait queue of limits on calls, and a job or a step in a lane. */
const bytesPerLimitRecord = 900;
const bytesPerWaiter = 70;
/** A running call or a span of past calls in a bucket. */
const bytesPerBucketItem = 100;
const bytesPerStoredField = 120;
const bytesPerTimer = 24;
const bytesPerTimerObject = 76;
/** A job that is loaded with its inputs in a buffer no longer shares its columns. */
const bytesPerBuffer = 600;
/** About what the estimate charges for a delayed or suspended job with a small input. */
export const bytesPerWaitingJob = 1_200;
/** The positions of a packed job in the indexes and wait queues, and how much of that is outside the heap. */
const bytesPerRow = 60;
const offHeapPerRow = 24;
const bytesPerPage = 300;
/** Below level 12, a master may keep its rows in memory. This is what one saves there, compared with the object. */
const bytesSavedPerOldRow = 720;
/**
 * Each packed job may have a key or a tenant of its own. They count at twice their size, because packing and loading
 * such jobs makes garbage, and V8 then lets the heap of each copy grow to twice the size of its objects.
 */
const bytesPerConcurrencyKey = 750;
const bytesPerOrderedKey = 500;
export const bytesPerTenant = 240;
export const bytesPerTask = stateBytesPerTask + runBytesPerTask;

export const noGrowth: Growth = { bytes: 0, offHeap: 0 };

/** Every master holds the whole state, so the smallest one sets the limit. */
export function memoryUse(
  state: State,
  masters: readonly MasterMemory[],
  growth = noGrowth,
): MemoryUse {
  const bytes = bytesOfState(state) + growth.bytes;
  const offHeap = state.jobs.packedCount === 0 ? state.footprint.offHeap : bytesOffHeap(state);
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
  const { packing, jobs } = state;
  if (jobs.packedCount === 0) return bytesUnpacked(state);
  const rows = spillsBacklog(state)
    ? jobs.packedCount * bytesPerRow + jobs.packedPages * bytesPerPage + packing.spill.heldBytes
    : packing.bytes - jobs.packedCount * bytesSavedPerOldRow;
  return bytesUnpacked(state) + rows;
}

export function bytesOffHeap(state: State): number {
  const held = spillsBacklog(state) ? state.packing.spill.heldBytes : 0;
  return state.footprint.offHeap + state.jobs.packedCount * offHeapPerRow + held;
}

/** The part of the estimate that has the unpacked jobs. */
export function bytesOfObjects({ bytes, packing, footprint, erasures }: State): number {
  return bytes - packing.bytes + footprint.extra + erasures.size * bytesPerErasure;
}

/** The estimate without the jobs that are packed. It differs between masters. */
export function bytesUnpacked(state: State): number {
  let timers = state.timers.heap.length + state.wallTimers.heap.length;
  for (const { heap } of state.overdueDelays.values()) timers += heap.length;
  const timerObjects = state.timers.objects + state.wallTimers.objects + state.overdue.length;
  const entries = state.keyPaces.size + state.keyPauses.size + state.kept.size;
  const settling = state.outstanding.size + state.predecessors.size;
  return (
    bytesOfObjects(state) +
    state.footprint.keys +
    state.queues.size * bytesPerQueue +
    (state.batching.members + state.batching.open.size) * bytesPerBatchMember +
    state.batching.waitQueueBytes +
    state.classes.size * bytesPerClass +
    state.unique.size * bytesPerUniqueName +
    state.orderedKeys.size * bytesPerOrderedKey +
    (entries + settling) * bytesPerMapEntry +
    (state.ledger.limits.size > 0 ? bytesOfLimits(state) : 0) +
    (state.hooks.size > 0 ? bytesOfOccurrences(state) : 0) +
    timers * bytesPerTimer +
    timerObjects * bytesPerTimerObject
  );
}

/** `state.bytes` has only an occurrence's object, but one that waits for long outlives the job whose strings it shares. */
function bytesOfOccurrences({ hooks }: State): number {
  let occurrences = 0;
  for (const { waiting } of hooks.values()) occurrences += waiting.length;
  return occurrences * bytesPerOccurrenceStrings;
}

const bytesPerOccurrenceStrings = 120;

function bytesOfLimits({ ledger, waiters }: State): number {
  const calls = ledger.holds.size + waiters.invitations.size;
  const records =
    ledger.limits.size + ledger.buckets.size + waiters.lanes.size + waiters.waitQueues.size;
  return (
    (records + calls) * bytesPerLimitRecord +
    ledger.items * bytesPerBucketItem +
    (waiters.jobs.size + waiters.steps.size) * bytesPerWaiter
  );
}

/** The memory of parts that are not in the state yet, once their tasks have run. */
export function growthBy(parts: readonly { bytes: Uint8Array; count: number }[]): Growth {
  let offHeap = 0;
  for (const { bytes, count } of parts)
    offHeap += bytes.length + count * (offsetBytesPerTask + bytesPerTask);
  return { bytes: offHeap + parts.length * bytesPerBuffer, offHeap };
}

// ── keeping `state.footprint` ────────────────────────────────────────────────────────────

/** Counts a job's object as it enters or leaves the state. Its labels may take two bytes per character. */
export function countJob({ footprint }: Counted, job: Job, sign: 1 | -1): void {
  footprint.extra += sign * job.labels.length;
  countTasks({ footprint }, job, sign * job.tasks.count);
  for (const part of job.parts) countInputs({ footprint }, part, sign);
  if (!job.storedFields) return;
  for (const [key, json] of Object.entries(job.storedFields))
    countStoredField({ footprint }, key, json, sign);
}

export function countStoredField(
  { footprint }: Counted,
  key: string,
  json: string | null,
  sign: 1 | -1,
): void {
  footprint.extra += sign * (bytesPerStoredField + key.length + 2 * (json?.length ?? 0));
}

/** Counts a tenant that has ready jobs. It stays in memory while they are packed. */
export function countTenant({ footprint }: Counted, name: string, sign: 1 | -1): void {
  footprint.extra += sign * (bytesPerTenant + 2 * name.length);
}

export function countConcurrencyKey({ footprint }: Counted, key: string, sign: 1 | -1): void {
  footprint.extra += sign * (bytesPerConcurrencyKey + 2 * key.length);
}

/** A task's run columns count from the start, because an accepted job must be able to run. */
export function countTasks({ footprint }: Counted, { tasks }: Job, count: number): void {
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
  for (const job of state.jobs.unpacked()) countJob(counted, job, 1);
  countKeys(counted, state);
  return counted.footprint;
}

export function countKeys(counted: Counted, state: State): void {
  const { userKeys, clients, queues, concurrency } = state;
  for (const key of concurrency.keys()) countConcurrencyKey(counted, key, 1);
  for (const { tickets } of queues.values())
    for (const { tenants } of tickets?.values() ?? [])
      for (const name of tenants.keys()) countTenant(counted, name, 1);
  for (const key of userKeys.keys()) countUserKey(counted, key, 1);
  for (const [name, client] of clients) countClient(counted, name, client, 1);
}

type Counted = Pick<State, "footprint">;
