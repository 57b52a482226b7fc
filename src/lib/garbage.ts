// Starts incremental collections in three cases where V8 would let a master grow: near a memory limit, under a light
// load, and in a thread that only passes buffers on. V8 needs no help after a burst, because it collects an idle heap.

import { getHeapSpaceStatistics, getHeapStatistics } from "node:v8";
import * as vm from "node:vm";
import { systemClock, type Clock } from "./clock.ts";
import { onInterval, onNextTick, restTickMs } from "./deadline.ts";
import { withoutWarning } from "./experimental.ts";

export interface Measurable {
  /** The memory of the whole process, and that of this thread's objects and buffers. */
  sizes(): { readonly rss: number; readonly own: number };
  collect(): Promise<unknown>;
}

const nearPollMs = 200;
/** Below this share of the limit, a process does not get near it within a second. */
const farShare = 0.3;

/**
 * Collects more often as the process nears `bytesMax`. V8 does not know that limit, or what other threads use.
 * Without this, a master of 512 MiB that takes in 100,000 jobs of 1 kB peaks at 375 MiB instead of 325.
 */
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
  const poll = () => {
    const isFar = thread.sizes().rss < farShare * bytesMax;
    check();
    cancel = onNextTick(clock, isFar ? restTickMs : nearPollMs, poll);
  };
  let cancel = clock.after(nearPollMs, poll);
  return { [Symbol.dispose]: () => cancel() };
}

export interface OldGeneration {
  sizes(): { readonly old: number };
  collect(): Promise<unknown>;
}

const smallHeapBytesMax = 64 * 2 ** 20;
const smallHeapPollMs = 5_000;

/**
 * Collects a small heap when it has grown by half. V8 lets a heap quadruple, so under a light, steady load most of
 * it would be garbage. A small heap is collected in tens of milliseconds, which bounds the cost at about 1%.
 * Without this, a master that runs 100 jobs per second has 127 MiB after 45 s instead of 106, and is still growing.
 */
export function collectSmallHeap(
  thread: OldGeneration = ownOldGeneration,
  clock: Clock = systemClock,
): Disposable {
  const check = growthCheck(thread, {
    // With a baseline of 0, the first check collects the garbage from startup, which an idle master would keep: 7 MiB.
    least: 0,
    bytesOf: ({ old }) => old,
    isDue: (growth, { old }) => old <= smallHeapBytesMax && growth >= (old - growth) / 2,
  });
  return { [Symbol.dispose]: onInterval(clock, smallHeapPollMs, check) };
}

/** Collects now, unless the heap is so large that this would take long. */
export async function collectIfSmall(): Promise<void> {
  if (ownOldGeneration.sizes().old <= smallHeapBytesMax) await collectInSteps();
}

export interface Buffering {
  sizes(): { readonly heap: number; readonly buffers: number };
  collect(): Promise<unknown>;
}

const deadBufferBytesMin = 8 * 2 ** 20;

/**
 * Returns a function for a thread to call after each message. A thread that only passes bytes on allocates few
 * objects, so V8 lets its dead buffers pile up, and the C library then keeps that peak for the thread.
 * Without this, a master that runs 100 jobs per second has 123 MiB instead of 106.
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

const ownThread: Measurable = {
  sizes() {
    const { rss, heapUsed, external } = process.memoryUsage();
    return { rss, own: heapUsed + external };
  },
  collect: collectInSteps,
};

/**
 * An eager measurement is Node's only way to start an incremental collection. `gc()` would stop the event loop
 * for the whole of it, which with a large heap takes longer than a lease. The function is experimental, and
 * only its warning is suppressed.
 */
export async function collectInSteps(): Promise<unknown> {
  return withoutWarning(() => vm.measureMemory({ execution: "eager" }));
}
