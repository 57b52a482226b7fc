// Takes the limits of a task's start. Every assignment of a task with `uses` goes through `takeLimits`.

import { awaitedCharges } from "../batching/charges.ts";
import type { Job, ScannedJob } from "../state.ts";
import { emit, type Turn } from "../turn.ts";
import { chargesOfStart, usesOf } from "./charges.ts";
import { declare, sourceOfTask } from "./declarations.ts";
import { allowedAt, endInvitations, waitQueueOf, serveAgainAt } from "./lanes.ts";
import { bucketId, type Charge } from "./ledger.ts";

/** The charges that the task or its batch waits for, after its limits have been offered to the ledger. */
export function declaredCharges(turn: Turn, job: ScannedJob, task: number): Charge[] {
  const { state } = turn;
  const source = sourceOfTask(state, job.kind.spec, job.createdTime);
  for (const { limit } of usesOf(state, job.kind.spec) ?? []) declare(turn, limit, source);
  return (job.kind.spec.batch ? awaitedCharges : chargesOfStart)(state, job, task);
}

/**
 * Whether the charges fit, ignoring other waiters. It is for callers that start a task out of order. If they do not fit,
 * a turn is scheduled for when they may.
 */
export function fitsLimits(turn: Turn, charges: readonly Charge[]): boolean {
  const { state, time } = turn;
  for (const charge of charges) {
    const at = allowedAt(state, charge);
    if (at <= time) continue;
    if (at < Infinity) serveAgainAt(state, waitQueueOf(state, bucketId(charge)), at);
    return false;
  }
  return true;
}

/** Call this directly after the task has been assigned. The charges must fit, and its attempt holds them until it is over. */
export function takeLimits(turn: Turn, job: Job, task: number, charges: readonly Charge[]): void {
  emit(turn, { kind: "limitsTaken", v: 1, job: job.number, task, name: "", charges });
  endInvitations(turn.state, job.number, -1);
}
