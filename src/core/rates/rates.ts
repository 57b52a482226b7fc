// Keeps the rates of queues and concurrency keys (S7). Only starts advance a rate, so all masters agree on it.
//
// - While `waits` is set, placement treats the queue or key as full, and a timer is due at the next start.
// - key-limits.ts chooses the rate of a key. It holds for all jobs of the key, until those that name
//   one have ended. Its state is kept until it expires. Otherwise a series of short jobs would evade the rate.

import { limits } from "../../protocol/limits.ts";
import type { JobSpec, Rate } from "../../protocol/model.ts";
import { byText } from "../classes.ts";
import { present } from "../invariants.ts";
import { keyChanged } from "../open-jobs.ts";
import { refuse, type Refusal } from "../refusal.ts";
import type { Job, Queue, State } from "../state.ts";
import { addTimer } from "../timers.ts";
import { emit, type Turn } from "../turn.ts";
import type { KeyPace, Pace, RateTimer, StoredPace } from "./pace-state.ts";
import { changeRate, freeStarts, lapsesAt, makePace, nextStartAt, useStarts } from "./pace.ts";

/** How many of the job's tasks the rates of its queue and its key allow to start at `time`. */
export function rateRoom(state: State, queue: Queue, job: Job, time: number): number {
  const ofKey = keyPaceOf(state, job);
  return Math.min(
    queue.pace ? freeStarts(queue.pace, time) : Number.MAX_SAFE_INTEGER,
    ofKey ? freeStarts(ofKey, time) : Number.MAX_SAFE_INTEGER,
  );
}

/** Whether a rate or a concurrency key applies to the job's starts. */
export function isThrottled({ pace }: Queue, { spec }: Job): boolean {
  return pace !== null || spec.concurrency !== null;
}

export function keyPaceOf(state: State, { spec }: Pick<Job, "spec">): KeyPace | undefined {
  return spec.concurrency === null ? undefined : state.keyPaces.get(spec.concurrency.key);
}

/** Counts attempts that were just assigned. */
export function countStarts(state: State, queue: Queue, job: Job, starts: number): void {
  if (queue.pace) {
    useStarts(queue.pace, state.time, starts);
    watchQueue(state, queue, state.time);
  }
  const pace = keyPaceOf(state, job);
  if (!pace || pace.jobs === 0) return;
  useStarts(pace, state.time, starts);
  watchKey(state, present(job.spec.concurrency, "concurrency key").key, state.time);
}

/** Called after the queue's settings have been set. */
export function setQueueRate(state: State, queue: Queue): void {
  const { rate } = queue.settings;
  if (!rate) queue.pace = null;
  else if (queue.pace) changeRate(queue.pace, state.time, rate);
  else queue.pace = makePace(rate);
  watchQueue(state, queue, state.time);
}

/** Keys outlive their jobs, so the memory limit of jobs does not bound their number. */
export function checkKeyRate(state: State, { concurrency }: JobSpec): Refusal | undefined {
  const { keyPaces } = state;
  if (!concurrency?.rate || keyPaces.has(concurrency.key)) return undefined;
  if (keyPaces.size < limits.rateKeysMax) return undefined;
  const message = `${limits.rateKeysMax} concurrency keys already have a rate limit.`;
  return refuse("overloaded", message, { retryAfter: 5 });
}

/** Called when a job that names a rate for its key is created. */
export function holdKeyRate(state: State, key: string, rate: Rate): void {
  const pace = state.keyPaces.get(key) ?? { ...makePace(rate), jobs: 0 };
  state.keyPaces.set(key, pace);
  changeRate(pace, state.time, rate);
  pace.jobs++;
  watchKey(state, key, state.time);
}

/** Does nothing unless an unfinished job names a rate for the key. */
export function changeKeyRate(state: State, key: string, rate: Rate): void {
  const pace = state.keyPaces.get(key);
  if (!pace?.jobs || (rate.count === pace.rate.count && rate.perMs === pace.rate.perMs)) return;
  changeRate(pace, state.time, rate);
  watchKey(state, key, state.time);
}

/** Called when a job that names a rate for its key has ended. */
export function releaseKeyRate(state: State, key: string): void {
  const pace = present(state.keyPaces.get(key), `rate of key ${key}`);
  if (--pace.jobs === 0) watchKey(state, key, state.time);
}

export function forgetKeyRate(state: State, key: string): void {
  state.keyPaces.delete(key);
  keyChanged(state, key);
}

export function fireRate(turn: Turn, { of, name, at }: RateTimer): void {
  const { state, time } = turn;
  const pace = of === "key" ? state.keyPaces.get(name) : undefined;
  if (pace?.jobs === 0 && time >= lapsesAt(pace)) {
    emit(turn, { kind: "keysForgotten", v: 2, clients: [], userKeys: [], rateKeys: [name] });
  } else if (pace) {
    // Whatever postponed the next start has added a timer for the new time.
    if (at >= nextStartAt(pace)) watchKey(state, name, time);
  } else if (of === "queue") {
    const queue = present(state.queues.get(name), `queue ${name}`);
    if (queue.pace && at >= nextStartAt(queue.pace)) watchQueue(state, queue, time);
  }
}

/**
 * Recomputes `waits` and the timers. An election needs that, too: its time may be earlier than a timer that
 * this master fired in its last term.
 */
export function armRates(state: State): void {
  for (const queue of state.queues.values()) watchQueue(state, queue, state.time);
  for (const key of state.keyPaces.keys()) watchKey(state, key, state.time);
}

function watchQueue(state: State, { name, pace }: Queue, time: number): void {
  if (!pace) return;
  const at = nextStartAt(pace);
  pace.waits = at > time;
  if (pace.waits) addTimer(state.timers, { at, kind: "rate", of: "queue", name });
}

function watchKey(state: State, name: string, time: number): void {
  const pace = present(state.keyPaces.get(name), `rate of key ${name}`);
  pace.waits = nextStartAt(pace) > time;
  keyChanged(state, name);
  if (!pace.waits && pace.jobs > 0) return;
  const at = pace.waits ? nextStartAt(pace) : lapsesAt(pace);
  addTimer(state.timers, { at, kind: "rate", of: "key", name });
}

/** All rates as plain data, for snapshots and digests. It is empty if nothing has a rate. */
export function storedPaces({ queues, keyPaces }: State): StoredPace[] {
  const numbers = ({ rate, freeAt, rest }: Pace) => [rate.count, rate.perMs, freeAt, rest] as const;
  const stored: StoredPace[] = [];
  for (const { name, pace } of queues.values()) if (pace) stored.push([name, ...numbers(pace)]);
  for (const [key, pace] of keyPaces) stored.push([key, ...numbers(pace), pace.jobs]);
  return stored.toSorted(([a], [b]) => byText(a, b));
}

/** `armRates` must follow. */
export function restorePaces(state: State, stored: readonly StoredPace[]): void {
  for (const [name, count, perMs, freeAt, rest, jobs] of stored) {
    const pace = { rate: { count, perMs }, freeAt, rest, waits: false };
    if (jobs === undefined) present(state.queues.get(name), `queue ${name}`).pace = pace;
    else state.keyPaces.set(name, { ...pace, jobs });
  }
}
