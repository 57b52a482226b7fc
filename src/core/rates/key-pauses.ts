// Pauses a concurrency key, because one of its jobs was told to retry later (S11). A paused key counts as full.
// An entry begins a pause and another one ends it, so all masters agree on it without looking at a timer. It
// outlives the key's jobs, or the next job would call the same service at once.
//
// A job without a key pauses its queue. That is stored as the pause of a key which no job can have, so it is apart from an
// operator's pause, and cannot end one.

import { limits } from "../../protocol/limits.ts";
import type { KeyPaused, KeyResumed } from "../entry.ts";
import { keyChanged } from "../open-jobs.ts";
import type { Job, KeyPause, State } from "../state.ts";
import { addTimer } from "../timers.ts";
import { emit, type Turn } from "../turn.ts";

/** No key contains a tab. */
const queuePrefix = "\tqueue ";

/** The pause of the job's key or of its queue, whichever ends later. */
export function pauseOf({ keyPauses, queues }: State, { spec }: Job): KeyPause | undefined {
  const ofKey = spec.concurrency === null ? undefined : keyPauses.get(spec.concurrency.key);
  const ofQueue = queues.get(spec.queue)?.retryPause;
  return ofQueue && ofQueue.until > (ofKey?.until ?? 0) ? ofQueue : ofKey;
}

/** A pause is only ever extended, because the responses to concurrent calls arrive in any order. */
export function pauseKey(turn: Turn, job: Job, ms: number): void {
  const { state, time } = turn;
  const { concurrency, queue } = job.spec;
  const key = concurrency?.key ?? queuePrefix + queue;
  const before = state.keyPauses.get(key);
  if (time + ms <= Math.max(time, before?.until ?? 0)) return;
  if (!before && concurrency && state.keyPauses.size >= limits.pausedKeysMax) return;
  emit(turn, { kind: "keyPaused", v: 1, key, until: time + ms, by: job.id });
}

export function applyKeyPaused(state: State, { key, until, by }: KeyPaused): void {
  state.keyPauses.set(key, { until, by });
  addTimer(state.timers, { at: until, kind: "pause", key });
  pauseChanged(state, key);
}

/** For an operator who resumes the queue. */
export function endRetryPause(turn: Turn, queue: string): void {
  const key = queuePrefix + queue;
  if (turn.state.keyPauses.has(key)) emit(turn, { kind: "keyResumed", v: 1, key });
}

/** Called by a timer, which is stale if the pause has grown. */
export function resumeKey(turn: Turn, key: string): void {
  const pause = turn.state.keyPauses.get(key);
  if (pause && pause.until <= turn.time) emit(turn, { kind: "keyResumed", v: 1, key });
}

export function applyKeyResumed(state: State, { key }: KeyResumed): void {
  state.keyPauses.delete(key);
  pauseChanged(state, key);
}

function pauseChanged(state: State, key: string): void {
  const queue = key.startsWith(queuePrefix) && state.queues.get(key.slice(queuePrefix.length));
  if (queue) queue.retryPause = state.keyPauses.get(key) ?? null;
  else keyChanged(state, key);
}

/** Also derives the pauses of queues, which a snapshot omits. */
export function armPauses({ keyPauses, queues, timers }: State): void {
  for (const [key, { until }] of keyPauses) addTimer(timers, { at: until, kind: "pause", key });
  for (const queue of queues.values())
    queue.retryPause = keyPauses.get(queuePrefix + queue.name) ?? null;
}
