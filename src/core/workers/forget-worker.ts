// Removes lost and gone workers from the state: after a time, when there are too many, or on request.

import { limits } from "../../protocol/limits.ts";
import type { WorkerForgotten } from "../entry.ts";
import { present } from "../invariants.ts";
import { tasksOn } from "../on-worker.ts";
import { refuse, type Answer } from "../refusal.ts";
import type { State, Worker } from "../state.ts";
import { addTimer } from "../timers.ts";
import { emit, type Turn } from "../turn.ts";
import { isAway } from "./worker.ts";

const forgottenPerTurn = 256;

/**
 * Many lost workers never return, so they are forgotten after a day, or sooner if there are too many. A worker with the
 * last copy of a blob is kept, so that operators can see which machine to restart (B14).
 */
export function forgetWorkers(turn: Turn): void {
  const { state, time } = turn;
  let forgotten = 0;
  for (const number of state.away) {
    const worker = present(state.workers.get(number), `worker ${number}`);
    const old = time - worker.lostTime > limits.lostWorkerMs;
    if (!old && state.away.size <= limits.lostWorkersMax) return;
    if (!isBare(state, worker) || turn.blobs.holdsLast?.(number)) continue;
    emit(turn, { kind: "workerForgotten", v: 1, worker: number });
    if (++forgotten === forgottenPerTurn) return;
  }
}

/** Each start of an application has a new worker id, so a hosted worker that has left is soon forgotten. */
export function armForgetting({ timers }: State, { hosted, lostTime, number }: Worker): void {
  if (!hosted) return;
  addTimer(timers, { at: lostTime + limits.lostHostedWorkerMs, kind: "forget", worker: number });
}

/** The worker may have returned since its timer was set, and may have been lost again. */
export function forgetHosted(turn: Turn, number: number): void {
  const worker = turn.state.workers.get(number);
  if (!worker?.hosted || worker.lostTime + limits.lostHostedWorkerMs > turn.time) return;
  forgetWorker(turn, { kind: "forgetWorker", worker: number, force: !worker.holdsData });
}

export interface ForgetWorkerRequest {
  readonly kind: "forgetWorker";
  readonly worker: number;
  /** Forgets it even if it has the last copy of a blob. */
  readonly force?: boolean | undefined;
}

/** Forgets a worker on request. If it returns anyway, it is treated as a new worker. */
export function forgetWorker(turn: Turn, request: ForgetWorkerRequest): Answer {
  const worker = turn.state.workers.get(request.worker);
  if (!worker) return refuse("not_found", "There is no such worker.");
  if (!isAway(worker)) {
    const hint = "Only a worker that is lost or gone can be removed. Drain it first.";
    return refuse("conflict", `Worker ${worker.info.id} is ${worker.state}.`, { hint });
  }
  if (!isBare(turn.state, worker)) {
    return refuse("conflict", `Worker ${worker.info.id} still has attempts assigned.`);
  }
  if (!request.force && turn.blobs.holdsLast?.(worker.number)) {
    const { id } = worker.info;
    return refuse("conflict", `Worker ${id} may have the last copy of data that is still in use.`, {
      hint: `Restart it. To discard that data instead, run \`skein worker remove ${id} --force\`.`,
    });
  }
  emit(turn, { kind: "workerForgotten", v: 1, worker: worker.number });
  return { ok: true };
}

/** Whether the worker holds no attempts. Losing a worker removes them all, so this is only a safeguard. */
function isBare(state: State, worker: Worker): boolean {
  return worker.activeCount + worker.aheadCount === 0 && tasksOn(state, worker).length === 0;
}

export function applyWorkerForgotten(state: State, entry: WorkerForgotten): void {
  const worker = state.workers.get(entry.worker);
  if (!worker) return;
  state.away.delete(entry.worker);
  state.workers.delete(entry.worker);
  state.workerNumbers.delete(worker.info.id);
  state.touched.workers.add(entry.worker);
}
