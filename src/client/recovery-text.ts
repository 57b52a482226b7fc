// How the command line and the dashboard sum up a recovery.

import type { BulkItem, JobNames } from "../protocol/routes/bulk-view.ts";
import { plural } from "../text/format.ts";
import { isOwed, type RecoveredUndo, type Recovery } from "./recovery.ts";

export function recoverySummary({ dryRun, undos, jobs }: Recovery): string {
  if (undos.length + jobs.length === 0) return "No matching job needs a retry.";
  const undosThat = (wanted: RecoveredUndo["outcome"]) =>
    undos.filter(({ outcome }) => outcome === wanted).length;
  const retried = jobs.filter(({ ok }) => ok);
  const restarted = retried.filter(({ undone }) => undone).length;
  const inDoubt = retried.filter(isInDoubt).length;
  const resumed = retried.length - restarted - inDoubt;
  const skipped = jobs.length - retried.length;
  const parts: readonly (readonly [number, (n: number) => string])[] = dryRun
    ? [
        [undosThat("planned"), (n) => `retry ${plural(n, "undo")}`],
        [undosThat("unfinished"), (n) => `wait for ${plural(n, "unfinished undo")}`],
        [restarted, (n) => `start ${plural(n, "undone job")} over`],
        [resumed, (n) => `resume ${plural(n, "job")}`],
        [inDoubt, (n) => `retry ${plural(n, "job")} that may fail again`],
        [undosThat("refused"), (n) => `skip ${plural(n, "undo")}`],
        [skipped, (n) => `skip ${plural(n, "job")}`],
      ]
    : [
        [undosThat("succeeded"), (n) => `${plural(n, "undo")} succeeded`],
        [restarted, (n) => `${plural(n, "undone job")} started over`],
        [resumed, (n) => `${plural(n, "job")} resumed`],
        [inDoubt, (n) => `${plural(n, "job")} retried that may fail again`],
        [
          undos.filter(({ dismissed }) => dismissed).length,
          (n) => `${plural(n, "undo")} dismissed`,
        ],
        [undos.filter(isOwed).length, (n) => `${plural(n, "undo")} still owed`],
        [skipped, (n) => `${plural(n, "job")} skipped`],
      ];
  const text = parts.flatMap(([n, say]) => (n > 0 ? say(n) : [])).join(", ");
  return `${dryRun ? "Would " : ""}${text}.`;
}

/**
 * Whether a job was retried with a warning. A warning names an error or a missing result that the retry inherits. It is
 * never about a repeated side effect, because such a retry is refused.
 */
export function isInDoubt({ ok, undone, warnings = [] }: BulkItem): boolean {
  return ok && !undone && warnings.length > 0;
}

/** The text that follows a job's id, such as " (id 7, tenant acme)". It is empty if the job has neither. */
export function namesText({ callerId, tenant }: JobNames): string {
  const names = [callerId && `id ${callerId}`, tenant && `tenant ${tenant}`].filter(Boolean);
  return names.length === 0 ? "" : ` (${names.join(", ")})`;
}
