// Lets placement start a task that has `uses`, or sets its job aside until its turn comes (S20).
//
// A job is set aside only when a worker could take it, and only once per wait. So a backlog costs one check per job, and
// neither a full tenant nor a task without workers holds up anybody else.

import { asciiJson } from "../ascii-json.ts";
import { costFault } from "../../protocol/model/call-limits.ts";
import { endReasons } from "../../protocol/model.ts";
import { keyOfClass } from "../classes.ts";
import { firstReady } from "../columns.ts";
import { peekFront } from "../wait-queue.ts";
import { sweep } from "../jobs/stop.ts";
import { hideJob } from "../open-jobs.ts";
import { isPacked } from "../packing/scanned.ts";
import type { Job, ScannedJob, State, TaskClass } from "../state.ts";
import type { Turn } from "../turn.ts";
import { usesOf } from "./charges.ts";
import { addJob, allowedAt, endInvitations, isBlocked } from "./lanes.ts";
import { taskKey, type Charge } from "./ledger.ts";
import { declaredCharges } from "./take.ts";

/** Setting a packed job aside reads its row, which costs about as much as this many worker checks. */
const checksPerJob = 20;

/**
 * Call this when a worker has room for the task. Returns false if the job must wait. It has then left the class's open
 * wait queue, together with the jobs directly behind it that must wait too.
 */
export function admit(
  turn: Turn,
  own: TaskClass,
  { job, task }: { readonly job: Job; readonly task: number },
  room: { checks: number },
): boolean {
  if (!setAsideIfBlocked(turn, own, job, task)) return true;
  for (room.checks -= checksPerJob; room.checks > 0; room.checks -= checksPerJob) {
    const next = peekFront(own.open);
    if (!next || !usesOf(turn.state, next.kind.spec)) break;
    // The cost of a batch is read from all of its inputs.
    room.checks -= checksPerJob * (next.kind.spec.batch?.size ?? 0);
    if (!setAsideIfBlocked(turn, own, next, isPacked(next) ? 0 : firstReady(next.tasks))) break;
  }
  return false;
}

function setAsideIfBlocked(turn: Turn, own: TaskClass, job: ScannedJob, task: number): boolean {
  const { state, time } = turn;
  const charges = declaredCharges(turn, job, task);
  const isInvited = state.waiters.invited.has(taskKey(job.number, -1));
  const blocker = charges.find((one) =>
    isInvited ? allowedAt(state, one) > time : isBlocked(state, one, time),
  );
  if (!blocker) return false;
  endInvitations(state, job.number, -1);
  hideJob(state, own, job);
  addJob(state, task, keyOfClass(job), job, charges, blocker.per === "key");
  return true;
}

/** A deploy may have lowered a rate below the cost of a task that was accepted. Returns whether that has failed it. */
export function failIfTooCostly(
  turn: Turn,
  { job, task }: { readonly job: ScannedJob; readonly task: number },
  charges: readonly Charge[],
): boolean {
  const fault = costFaultOf(turn.state, charges);
  const whole = fault && turn.state.jobs.get(job.number);
  if (!whole) return false;
  const error = asciiJson({ name: "SkeinError", ...fault });
  sweep(turn, whole, task, 1, endReasons.badInput.code, error);
  return true;
}

export function costFaultOf({ ledger }: State, charges: readonly Charge[]) {
  for (const { limit, cost } of charges) {
    const declared = ledger.limits.get(limit);
    const fault = declared && costFault(declared.limit, cost);
    if (fault) return fault;
  }
  return undefined;
}
