// Decides whether the leader may sleep after a batch, instead of taking another turn that would find nothing to do.
//
// Many decisions rely on another turn after their batch, such as those that work in slices. So this file lists the
// entries that are known not to need one, and any other batch is followed by a turn. It also lists the requests that may
// be answered before their batch is performed.

import type { Entry } from "../../../core/entry.ts";
import type { Request } from "../../../core/machine.ts";
import { isCrowdedByFinished } from "../../../core/timeouts.ts";
import type { Turn } from "../../../core/turn.ts";

/** The entries of a job that is enqueued, runs and ends, and those of an idle leader. */
const routineKinds: ReadonlySet<Entry["kind"]> = new Set([
  "jobAdded",
  "partAdded",
  "jobClosed",
  "assigned",
  "outcomes",
  "reported",
  "retired",
  "digest",
  "renewed",
]);

/** This is far below the size of any slice. After a larger batch, the cost of another turn is negligible. */
const entriesMax = 32;

export function isRoutine(turn: Turn): boolean {
  const { state, entries } = turn;
  // Ready tasks may have been held back by a limit of this turn.
  if (state.classes.size > 0 || entries.length > entriesMax) return false;
  if (!entries.every(isRoutineEntry)) return false;
  // A job cannot retire in the batch in which it ends, so it may have to in the next.
  return state.deleting.size === 0 && !turn.isArchiveCrowded && !isCrowdedByFinished(turn);
}

/** A step that has succeeded begins and ends no wait. */
function isRoutineEntry(entry: Entry): boolean {
  if (entry.kind !== "stepsAdded") return routineKinds.has(entry.kind);
  return entry.records.every(({ type }) => type === "value" || type === "defaults");
}

/**
 * Whether the request's callback reads only the state, and so need not wait until the workers, the archive and the
 * hub have the batch (L1). Its client cannot notice, because they have it before any further request is read.
 */
export function mayAnswerFirst(request: Request): boolean {
  if (request.kind === "publish") return true;
  if (request.kind !== "submit") return request.kind === "recordSteps" || request.kind === "report";
  return request.enqueued !== undefined && request.enqueued.retries === undefined;
}
