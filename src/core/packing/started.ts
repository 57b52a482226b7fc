// Counts the packed jobs that have had an attempt and wait for the next. The API reports them as `running`, like those
// in `state.underway`, and dashboards ask for that number too often for a scan.

import { jobPhases, type JobPhase } from "../../protocol/model.ts";
import { phaseOf } from "../jobs/phases.ts";
import type { Kind, ScannedJob, State } from "../state.ts";
import { isChild } from "./scanned.ts";

/** For a job that is packed, or could be. A suspended one counts as waiting. */
export function hasStarted(job: ScannedJob): boolean {
  return phaseOf(job) !== "suspended" && job.startedWall !== 0;
}

/** Call this with 1 when a job is packed into a row, and with -1 when that row is removed. */
export function countStarted({ packing: { started } }: State, job: ScannedJob, sign: 1 | -1): void {
  const phase = phaseOf(job);
  if (!phase || !hasStarted(job)) return;
  const counts = started.get(job.kind) ?? Array.from({ length: 2 * jobPhases.length }, () => 0);
  const index = indexOf(phase, isChild(job));
  counts[index] = (counts[index] ?? 0) + sign;
  if (counts.some(Boolean)) started.set(job.kind, counts);
  else started.delete(job.kind);
}

export function startedRows(
  state: State,
  kind: Kind,
  phase: JobPhase,
  areChildren: boolean,
): number {
  return state.packing.started.get(kind)?.[indexOf(phase, areChildren)] ?? 0;
}

function indexOf(phase: JobPhase, areChildren: boolean): number {
  return jobPhases.indexOf(phase) + (areChildren ? jobPhases.length : 0);
}
