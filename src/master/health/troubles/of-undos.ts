// Reports failed undos. One is enough, because it stands for a refund or a release that is still owed, and nobody waits
// for its result. The state keeps such a job until its undo succeeds or it is deleted (Q19), so no restart forgets it.

import { jobNumbered } from "../../../core/invariants.ts";
import type { Job, State } from "../../../core/state.ts";
import { undoneName } from "../../../protocol/apps/undos.ts";
import { isTerm } from "../../../protocol/filter-fields.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import { count, shortId } from "../../../protocol/text.ts";
import { asTrouble, warn, type Problem } from "./problem.ts";

interface FailedUndos {
  oldest: Job;
  undos: number;
}

/** One problem per task, which names its oldest failed undo. */
export function ofUndos(state: State): Problem[] {
  const byTask = new Map<string, FailedUndos>();
  for (const number of state.failedUndos) {
    const undo = jobNumbered(state, number);
    const failed = byTask.get(undo.spec.task) ?? { oldest: undo, undos: 0 };
    if (number < failed.oldest.number) failed.oldest = undo;
    if (failed.undos++ === 0) byTask.set(undo.spec.task, failed);
  }
  return [...byTask.values()]
    .toSorted((a, b) => a.oldest.number - b.oldest.number)
    .slice(0, pastLimits.troublesEachMax)
    .map(problemOf);
}

function problemOf({ oldest: { id, spec, ended }, undos }: FailedUndos): Problem {
  const task = undoneName(spec.task) ?? spec.task;
  const original = spec.undoOf?.job ?? "";
  const end = ended === "cancelled" ? "was cancelled" : "failed";
  const what =
    ended === ""
      ? "failed, and its retry has not finished"
      : `${end}, so its work has not been reversed`;
  const all = undos > 1 ? ` In all, ${count(undos)} undos of ${task} are still owed.` : "";
  const text = `The undo of job ${shortId(original)} (${task}) ${what}.${all}`;
  // The hint is not a retry, which could reverse the work of a successor that has started since.
  const problem = warn(text, `skein why ${shortId(id)}`, `/jobs/${id}`);
  const failures = `${isTerm("undoOf", original)} state:failed`;
  return asTrouble({ ...problem, failures }, { name: "UndoFailed", about: task });
}
