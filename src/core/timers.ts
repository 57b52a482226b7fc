// A binary heap of deadlines, derived from the state. A timer may be stale, for example because its task has
// moved on, so the caller must check the state before acting on it.

import type { RateTimer } from "./rates/pace-state.ts";

export type Timer =
  | { readonly at: number; readonly kind: "backoff"; readonly job: number; readonly task: number }
  | QueuedTimer
  | HeldTimer
  | StepTimer
  | RateTimer
  | LimitTimer
  | WakeTimer
  | { readonly at: number; readonly kind: "inputBatch"; readonly key: string }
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

/** A wait queue of limits may move, a bucket may be forgotten, or an invitation may expire. */
export interface LimitTimer {
  readonly at: number;
  readonly kind: "limit";
  readonly of: "waitQueue" | "bucket" | "invitations";
  readonly id: string;
}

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
 * Each waiting job has up to three timers, so those of a job's first task are not objects. They are stored as
 * `4 * job` plus their position in this list.
 */
const compactKinds: readonly Timer["kind"][] = ["wake", "step", "backoff", "queued"];
type Stored = Timer | number;

export interface Timers {
  readonly heap: Stored[];
  /** When each timer in `heap` is due. */
  readonly times: number[];
  /** How many of them are objects. */
  objects: number;
}

export function createTimers(): Timers {
  return { heap: [], times: [], objects: 0 };
}

export function clearTimers(timers: Timers): void {
  timers.heap.length = timers.times.length = timers.objects = 0;
}

export function addTimer(timers: Timers, timer: Timer): void {
  const { heap, times } = timers;
  let i = heap.length;
  while (i > 0) {
    const parent = (i - 1) >> 1;
    const above = times[parent] ?? 0;
    if (above <= timer.at) break;
    heap[i] = heap[parent] ?? 0;
    times[i] = above;
    i = parent;
  }
  const stored = storedOf(timer);
  if (stored === timer) timers.objects++;
  heap[i] = stored;
  times[i] = timer.at;
}

function storedOf(timer: Timer): Stored {
  if (!("job" in timer) || timer.kind === "held") return timer;
  if ("task" in timer && timer.task > 0) return timer;
  if (timer.kind === "queued" && (timer.first > 0 || timer.count !== 1)) return timer;
  return 4 * timer.job + compactKinds.indexOf(timer.kind);
}

export function nextTimerAt({ times }: Timers): number {
  return times[0] ?? Number.MAX_SAFE_INTEGER;
}

/** The timer at a position in the heap. The earliest one is at 0. */
export function timerIn({ heap, times }: Timers, index: number): Timer | undefined {
  const stored = heap[index];
  if (typeof stored !== "number") return stored;
  const [at, job] = [times[index] ?? 0, Math.floor(stored / 4)];
  const kind = compactKinds[stored % 4];
  if (kind === "step" || kind === "backoff") return { at, kind, job, task: 0 };
  return kind === "queued" ? { at, kind, job, first: 0, count: 1 } : { at, kind: "wake", job };
}

/** Takes the earliest timer due at `time`, or undefined. */
export function takeTimer(timers: Timers, time: number): Timer | undefined {
  if (nextTimerAt(timers) > time) return undefined;
  const first = timerIn(timers, 0);
  if (first === timers.heap[0]) timers.objects--;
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
