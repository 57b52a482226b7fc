// Asks V8 to collect garbage when the load has dropped, memory is short, or it is cheap. V8 itself collects when a
// program allocates, so an idle master would keep the columns and inputs of its last job for minutes.

import { performance } from "node:perf_hooks";
import { getHeapSpaceStatistics, getHeapStatistics } from "node:v8";
import * as vm from "node:vm";
import { systemClock, type Clock } from "./clock.ts";
import { onEveryTick, onNextTick, restTickMs } from "./deadline.ts";
import { withoutWarning } from "./experimental.ts";

export interface Collectable extends Measurable {
  /** How long the event loop has been busy since the thread began. */
  busyMs(): number;
}

const lookMs = 5_000;
/** Less work than this between two looks is only heartbeats and polls. */
const workMsMin = 100;
/** A thread that is busier than this between two looks allocates enough for V8 to collect. */
const idleBusyMsMax = 1_000;
/** A collection takes time in proportion to the heap, so it must be likely to free this share of it. */
const garbageShareMin = 0.2;

/**
 * Collects once the load is low and at most half of its peak since the last collection, if there is enough garbage.
 * `liveBytes` estimates the data that the program holds. Memory that has grown beyond it counts as garbage.
 */
export function collectWhenIdle(
  liveBytes: () => number,
  thread: Collectable = ownThread,
  clock: Clock = systemClock,
): Disposable {
  let totalMs = 0;
  let peakMs = 0;
  const collect = () => {
    peakMs = 0;
    // The work of a collection must not lead to the next one.
    return thread.collect().finally(() => (totalMs = thread.busyMs()));
  };
  const check = growthCheck(
    { sizes: () => thread.sizes(), collect },
    {
      least: 0,
      bytesOf: ({ own }) => own - liveBytes(),
      isDue: (garbage, { own }) => garbage >= garbageShareMin * own,
    },
  );
  const look = () => {
    const busyMs = thread.busyMs() - totalMs;
    totalMs += busyMs;
    peakMs = Math.max(peakMs, busyMs);
    if (peakMs >= workMsMin && busyMs <= Math.min(idleBusyMsMax, peakMs / 2)) check();
    cancel = clock.after(lookMs, look);
  };
  let cancel = clock.after(lookMs, look);
  return { [Symbol.dispose]: () => cancel() };
}

export interface Measurable {
  /** The memory of the whole process, and that of this thread's objects and buffers. */
  sizes(): { readonly rss: number; readonly own: number };
  collect(): Promise<unknown>;
}

const nearLookMs = 200;
/** Below this share of the limit, a process does not get near it within a second. */
const farShare = 0.3;

/** Collects more often as the process nears `bytesMax`. V8 does not know that limit, or what other threads use. */
export function collectNear(
  bytesMax: number,
  thread: Measurable = ownThread,
  clock: Clock = systemClock,
): Disposable {
  const check = growthCheck(thread, {
    least: 0,
    bytesOf: ({ own }) => own,
    // A thread that has not grown has little garbage, however near the limit is.
    isDue: (growth, { rss }) => rss > 0.6 * bytesMax && growth > bytesMax / 16,
  });
  const look = () => {
    const isFar = thread.sizes().rss < farShare * bytesMax;
    check();
    cancel = onNextTick(clock, isFar ? restTickMs : nearLookMs, look);
  };
  let cancel = clock.after(nearLookMs, look);
  return { [Symbol.dispose]: () => cancel() };
}

export interface OldGeneration {
  sizes(): { readonly old: number };
  collect(): Promise<unknown>;
}

const smallHeapBytesMax = 64 * 2 ** 20;

/**
 * Collects a small heap when it has grown by half. V8 lets a heap quadruple, so under a light, steady load most of
 * it would be garbage. A small heap is collected in tens of milliseconds, which bounds the cost at about 1%.
 */
export function collectSmallHeap(
  thread: OldGeneration = ownOldGeneration,
  clock: Clock = systemClock,
): Disposable {
  const check = growthCheck(thread, {
    least: thread.sizes().old,
    bytesOf: ({ old }) => old,
    isDue: (growth, { old }) => old <= smallHeapBytesMax && growth >= (old - growth) / 2,
  });
  return { [Symbol.dispose]: onEveryTick(clock, lookMs, check) };
}

export interface Buffering {
  sizes(): { readonly heap: number; readonly buffers: number };
  collect(): Promise<unknown>;
}

const deadBufferBytesMin = 8 * 2 ** 20;

/**
 * Returns a function for a thread to call after each message. A thread that only passes bytes on allocates few
 * objects, so V8 lets its dead buffers pile up, and the C library then keeps that peak for the thread.
 */
export function bufferCollector(thread: Buffering = ownBuffers): () => void {
  return growthCheck(thread, {
    least: Infinity,
    bytesOf: ({ buffers }) => buffers,
    // The cost of a collection grows with the heap.
    isDue: (growth, { heap }) => growth >= Math.max(deadBufferBytesMin, heap),
  });
}

interface GrowthRule<Sizes> {
  /** The baseline before the first collection. */
  readonly least: number;
  readonly bytesOf: (sizes: Sizes) => number;
  readonly isDue: (growth: number, sizes: Sizes) => boolean;
}

/** Returns a function that starts a collection if one is due. Growth counts from the lowest size since the last one. */
function growthCheck<Sizes>(
  thread: { sizes(): Sizes; collect(): Promise<unknown> },
  { least, bytesOf, isDue }: GrowthRule<Sizes>,
): () => void {
  let isCollecting = false;
  const collected = () => {
    isCollecting = false;
    least = bytesOf(thread.sizes());
  };
  return () => {
    if (isCollecting) return;
    const sizes = thread.sizes();
    least = Math.min(least, bytesOf(sizes));
    if (!isDue(bytesOf(sizes) - least, sizes)) return;
    isCollecting = true;
    // A failure only leaves the garbage to V8.
    thread.collect().then(collected, collected);
  };
}

const ownBuffers: Buffering = {
  sizes() {
    const { used_heap_size: heap, external_memory: buffers } = getHeapStatistics();
    return { heap, buffers };
  },
  collect: collectInSteps,
};

const ownOldGeneration: OldGeneration = {
  sizes() {
    const spaces = getHeapSpaceStatistics().filter((space) => !space.space_name.startsWith("new_"));
    return { old: spaces.reduce((sum, space) => sum + space.space_used_size, 0) };
  },
  collect: collectInSteps,
};

const ownThread: Collectable = {
  sizes() {
    const { rss, heapUsed, external } = process.memoryUsage();
    return { rss, own: heapUsed + external };
  },
  busyMs: () => performance.eventLoopUtilization().active,
  collect: collectInSteps,
};

/**
 * An eager measurement is Node's only way to start an incremental collection. `gc()` would stop the event loop
 * for the whole of it, which with a large heap takes longer than a lease.
 */
export async function collectInSteps(): Promise<unknown> {
  return withoutWarning(() => vm.measureMemory({ execution: "eager" }));
}
