// Remembers until when each task had an undo, because a job can outlast the record of its version (Q16).

import { undoName } from "../../protocol/apps/undos.ts";
import { isDeclared, isLive, type AppVersion } from "../apps/app.ts";
import type { ScannedJob, State } from "../state.ts";

/** Whether a version with the job's undo has had a worker since the job started. */
export function hasOverlappedUndo({ definitions, removedUndos }: State, job: ScannedJob): boolean {
  const since = job.startedWall || job.createdWall;
  const kept = definitions.get(undoName(job.spec.task))?.version;
  if (kept && (isLive(kept) || kept.leftWall >= since)) return true;
  return (removedUndos.get(job.spec.task) ?? -Infinity) >= since;
}

/** Called when a version is dropped. Only tasks that have jobs are remembered, which bounds the table. */
export function noteRemovedUndos(state: State, version: AppVersion): void {
  const { removedUndos, kinds, wall } = state;
  if (isDeclared(version)) return;
  for (const [name, { undo }] of version.byName) {
    if (undo)
      removedUndos.set(name, Math.max(removedUndos.get(name) ?? 0, version.leftWall || wall));
  }
  if (removedUndos.size === 0) return;
  const used = new Set<string>();
  for (const { jobs, spec } of kinds.byNumber.values()) if (jobs > 0) used.add(spec.task);
  for (const name of removedUndos.keys()) if (!used.has(name)) removedUndos.delete(name);
}
