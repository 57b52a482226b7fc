// A binary heap of deadlines, derived from the state. A timer may be stale, for example because its task has
// moved on, so the caller must check the state before acting on it.

import type { RateTimer } from "./rates/pace-state.ts";

export type Timer =
  | { readonly at: number; readonly kind: "backoff"; readonly job: number; readonly task: number }
  | QueuedTimer
  | HeldTimer
  | StepTimer
  | RateTimer
  | WakeTimer
  | { readonly at: number; readonly kind: "hook" }
  | { readonly at: number; readonly kind: "probation" }
  | { readonly at: number; readonly kind: "trial" }
  | { readonly at: number; readonly kind: "drain"; readonly worker: number }
  | { readonly at: number; readonly kind: "build"; readonly worker: number }
  | { readonly at: number; readonly kind: "forget"; readonly worker: number }
  | { readonly at: number; readonly kind: "key"; readonly key: string }
  | { readonly at: number; readonly kind: "pause"; readonly key: string }
  | { readonly at: number; readonly kind: "keys"; readonly client: string }
  | { readonly at: number; readonly kind: "name"; readonly name: string }
  | { readonly at: number; readonly kind: "payload"; readonly hash: string };

/** The end of a job's delay. */
export interface WakeTimer {
  readonly at: number;
  readonly kind: "wake";
  readonly job: number;
}

/** The queue timeout for a range of tasks within one part. */
export interface QueuedTimer {
  readonly at: number;
  readonly kind: "queued";
  readonly job: number;
  readonly first: number;
  readonly count: number;
}

/** The time at which a job's held tasks fail. The tasks before `first` have been looked at. */
export interface HeldTimer {
  readonly at: number;
  readonly kind: "held";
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

/**
 * Each waiting job has two timers, so the usual ones are not objects: `2 * job` stands for the end of a job's delay,
 * and `2 * job + 1` for a deadline of its first task.
 */
type Stored = Timer | number;

export interface Timers {
  readonly heap: Stored[];
  /** When each timer in `heap` is due. */
  readonly times: number[];
}

export function createTimers(): Timers {
  return { heap: [], times: [] };
}

export function clearTimers({ heap, times }: Timers): void {
  heap.length = times.length = 0;
}

export function addTimer({ heap, times }: Timers, timer: Timer): void {
  let i = heap.length;
  while (i > 0) {
    const parent = (i - 1) >> 1;
    const above = times[parent] ?? 0;
    if (above <= timer.at) break;
    heap[i] = heap[parent] ?? 0;
    times[i] = above;
    i = parent;
  }
  heap[i] = storedOf(timer);
  times[i] = timer.at;
}

function storedOf(timer: Timer): Stored {
  if (timer.kind === "wake") return 2 * timer.job;
  return timer.kind === "step" && timer.task === 0 ? 2 * timer.job + 1 : timer;
}

export function nextTimerAt({ times }: Timers): number {
  return times[0] ?? Number.MAX_SAFE_INTEGER;
}

/** The timer at a place in the heap. The earliest one is at 0. */
export function timerIn({ heap, times }: Timers, place: number): Timer | undefined {
  const stored = heap[place];
  if (typeof stored !== "number") return stored;
  const [at, job] = [times[place] ?? 0, Math.floor(stored / 2)];
  return stored % 2 === 0 ? { at, kind: "wake", job } : { at, kind: "step", job, task: 0 };
}

/** Takes the earliest timer due at `time`, or undefined. */
export function takeTimer(timers: Timers, time: number): Timer | undefined {
  if (nextTimerAt(timers) > time) return undefined;
  const first = timerIn(timers, 0);
  const [last = 0, at = 0] = [timers.heap.pop(), timers.times.pop()];
  if (timers.heap.length > 0) sink(timers, last, at);
  return first;
}

function sink({ heap, times }: Timers, timer: Stored, at: number): void {
  let i = 0;
  for (;;) {
    let child = 2 * i + 1;
    if (child >= heap.length) break;
    if ((times[child + 1] ?? Number.MAX_SAFE_INTEGER) < (times[child] ?? 0)) child++;
    const below = times[child] ?? 0;
    if (below >= at) break;
    heap[i] = heap[child] ?? 0;
    times[i] = below;
    i = child;
  }
  heap[i] = timer;
  times[i] = at;
}
