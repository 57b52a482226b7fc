// A binary heap of deadlines, derived from the state. A timer may be stale, for example because its task has
// moved on, so the caller must check the state before acting on it.

import type { RateTimer } from "./rates/pace-state.ts";

export type Timer =
  | { readonly at: number; readonly kind: "backoff"; readonly job: number; readonly task: number }
  | QueuedTimer
  | AsksTimer
  | StepTimer
  | RateTimer
  | { readonly at: number; readonly kind: "wake"; readonly job: number }
  | { readonly at: number; readonly kind: "hook" }
  | { readonly at: number; readonly kind: "probation" }
  | { readonly at: number; readonly kind: "drain"; readonly worker: number }
  | { readonly at: number; readonly kind: "build"; readonly worker: number }
  | { readonly at: number; readonly kind: "forget"; readonly worker: number }
  | { readonly at: number; readonly kind: "key"; readonly key: string }
  | { readonly at: number; readonly kind: "pause"; readonly key: string }
  | { readonly at: number; readonly kind: "keys"; readonly client: string }
  | { readonly at: number; readonly kind: "name"; readonly name: string }
  | { readonly at: number; readonly kind: "payload"; readonly hash: string };

/** The queue timeout for a range of tasks within one part. */
export interface QueuedTimer {
  readonly at: number;
  readonly kind: "queued";
  readonly job: number;
  readonly first: number;
  readonly count: number;
}

/** The end of a job's time for answers. The tasks before `first` have been looked at. */
export interface AsksTimer {
  readonly at: number;
  readonly kind: "asks";
  readonly job: number;
  readonly first: number;
}

/** The deadline of one of a task's waits. */
export interface StepTimer {
  readonly at: number;
  readonly kind: "step";
  readonly job: number;
  readonly task: number;
}

export interface Timers {
  readonly heap: Timer[];
}

export function createTimers(): Timers {
  return { heap: [] };
}

export function addTimer(timers: Timers, timer: Timer): void {
  const heap = timers.heap;
  let i = heap.length;
  heap.push(timer);
  while (i > 0) {
    const parent = (i - 1) >> 1;
    const above = heap[parent];
    if (above === undefined || above.at <= timer.at) break;
    heap[i] = above;
    i = parent;
  }
  heap[i] = timer;
}

export function nextTimerAt(timers: Timers): number {
  return timers.heap[0]?.at ?? Number.MAX_SAFE_INTEGER;
}

/** Takes the earliest timer due at `time`, or undefined. */
export function takeTimer(timers: Timers, time: number): Timer | undefined {
  const heap = timers.heap;
  const first = heap[0];
  if (first === undefined || first.at > time) return undefined;
  const last = heap.pop();
  if (last !== undefined && heap.length > 0) sink(heap, last);
  return first;
}

function sink(heap: Timer[], timer: Timer): void {
  let i = 0;
  for (;;) {
    let child = 2 * i + 1;
    if (child >= heap.length) break;
    if ((heap[child + 1]?.at ?? Number.MAX_SAFE_INTEGER) < (heap[child]?.at ?? 0)) child++;
    const below = heap[child];
    if (below === undefined || below.at >= timer.at) break;
    heap[i] = below;
    i = child;
  }
  heap[i] = timer;
}
