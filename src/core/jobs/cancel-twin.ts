// Cancels a task's current attempt, because an older attempt has succeeded first (K5).

import { endReasons } from "../../protocol/model.ts";
import { assignedWall, attemptOf, workerOf } from "../columns.ts";
import type { Effect } from "../effect.ts";
import { archivesSupersededAttempts } from "../masters/old-rules.ts";
import type { Job, State } from "../state.ts";

export function cancelTwin(state: State, job: Job, task: number, effects: Effect[]): void {
  const twin = {
    worker: workerOf(job.tasks, task),
    job: job.number,
    attempt: attemptOf(job.tasks, task),
    reason: endReasons.superseded.code,
  };
  effects.push({ kind: "cancel", ...twin, first: task, count: 1 });
  if (!archivesSupersededAttempts(state)) return;
  const unreported = { charged: false, micros: 0, logBytes: 0, error: null };
  effects.push({ kind: "attempt", ...twin, task, started: assignedWall(job, task), ...unreported });
}
