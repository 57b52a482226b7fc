// The partition guard delays the loss of workers that go silent together (L8). The cause is then more likely the
// network, a zone or the leader than the workers or their tasks.

import { limits } from "../../protocol/limits.ts";
import { isDrillWorker } from "../../protocol/model/drills.ts";
import type { Effect } from "../effect.ts";
import type { PartitionGuardSet } from "../entry.ts";
import { silenceOf } from "../explain/silence.ts";
import { regularWorkers } from "../on-worker.ts";
import type { Answer } from "../refusal.ts";
import type { State, Worker } from "../state.ts";
import { emit, type Turn } from "../turn.ts";

/** Whether the loss of this silent worker must wait. Engages the partition guard if many are silent. */
export function partitionGuardHolds(turn: Turn, worker: Worker): boolean {
  const { state } = turn;
  if (isDrillWorker(worker.info.id)) return false;
  if (state.brakeUntil > turn.time) return true;
  const live = regularWorkers(state).filter(
    (other) => other.state !== "gone" && other.state !== "lost",
  );
  const silent = live.filter((other) => other.state === "suspect" || other === worker).length;
  const many = silent >= limits.brakeWorkersMin && silent > live.length * limits.brakeShare;
  if (!many || isMassSilence(turn)) return false;
  emit(turn, { kind: "braked", v: 1, until: turn.time + limits.brakeMs, silent });
  return true;
}

/** Whether the partition guard holds or has just run out. A worker that is silent now is one of many. */
export function isMassSilence({ state, time }: Turn): boolean {
  return state.brakeUntil > 0 && time - state.brakeUntil <= limits.brakeWindowMs;
}

/** All of the leader's workers are reachable again. */
export interface ReleasePartitionGuardRequest {
  readonly kind: "releasePartitionGuard";
}

/** Without a release, the next outage would get only what is left of this partition guard's time. */
export function releasePartitionGuard(turn: Turn): Answer {
  const { state } = turn;
  if (isPartitionGuardOn(state) && silenceOf(state).silent === 0) {
    emit(turn, { kind: "braked", v: 1, until: 0, silent: 0 });
  }
  return { ok: true };
}

export function isPartitionGuardOn(state: State): boolean {
  return state.brakeUntil > state.time;
}

export function applyPartitionGuardSet(
  state: State,
  { until, silent }: PartitionGuardSet,
  effects: Effect[],
): void {
  state.brakeUntil = until;
  if (until === 0) return;
  effects.push({ kind: "note", note: { about: "cluster.braked", ...silenceOf(state), silent } });
}
