// Pauses a concurrency key, because one of its jobs was told to retry later (S11). A paused key counts as full.
// An entry begins a pause and another one ends it, so all masters agree on it without looking at a timer. It
// outlives the key's jobs, or the next job would call the same service at once.

import { limits } from "../../protocol/limits.ts";
import type { KeyPaused, KeyResumed } from "../entry.ts";
import { keyChanged } from "../open-jobs.ts";
import type { Job, KeyPause, State } from "../state.ts";
import { addTimer } from "../timers.ts";
import { emit, type Turn } from "../turn.ts";

export function pauseOf({ keyPauses }: State, { spec }: Job): KeyPause | undefined {
  return spec.concurrency === null ? undefined : keyPauses.get(spec.concurrency.key);
}

/** A pause only grows. The answers to calls that ran at the same time come in any order. */
export function pauseKey(turn: Turn, job: Job, ms: number): void {
  const { state, time } = turn;
  if (job.spec.concurrency === null) return;
  const before = pauseOf(state, job);
  if (time + ms <= Math.max(time, before?.until ?? 0)) return;
  if (!before && state.keyPauses.size >= limits.pausedKeysMax) return;
  const { key } = job.spec.concurrency;
  emit(turn, { kind: "keyPaused", v: 1, key, until: time + ms, by: job.id });
}

export function applyKeyPaused(state: State, { key, until, by }: KeyPaused): void {
  state.keyPauses.set(key, { until, by });
  addTimer(state.timers, { at: until, kind: "pause", key });
  keyChanged(state, key);
}

/** Called by a timer, which is stale if the pause has grown. */
export function resumeKey(turn: Turn, key: string): void {
  const pause = turn.state.keyPauses.get(key);
  if (pause && pause.until <= turn.time) emit(turn, { kind: "keyResumed", v: 1, key });
}

export function applyKeyResumed(state: State, { key }: KeyResumed): void {
  state.keyPauses.delete(key);
  keyChanged(state, key);
}

export function armPauses({ keyPauses, timers }: State): void {
  for (const [key, { until }] of keyPauses) addTimer(timers, { at: until, kind: "pause", key });
}
