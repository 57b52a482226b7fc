// Reports undos that have failed, or have been failing for a long time. One is enough, because it stands for a refund
// or a release that is still owed, and nobody waits for its result. The state keeps such a job until its undo succeeds
// or it is deleted (Q19), so no restart forgets it.

import { jobNumbered } from "../../../core/invariants.ts";
import { lossHidingRetry } from "../../../core/lost-commits/exposure.ts";
import { overtakerOf } from "../../../core/settling/retried-undos.ts";
import type { Job, State } from "../../../core/state.ts";
import { overdueUndos, type OverdueUndo } from "../../../core/undos/failing.ts";
import type { Alert } from "../../../protocol/model/alerts.ts";
import { undoneName } from "../../../protocol/apps/undos.ts";
import { shellWord } from "../../../text/shell/command-line.ts";
import { isTerm } from "../../../protocol/filter-fields.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import { count, duration, shortId } from "../../../text/format.ts";
import { raise } from "./raise.ts";

interface FailedUndos {
  first: Job;
  undos: number;
  /** The number of undos that a recovery would retry. It skips a cancelled undo, and an undo with an unfinished retry. */
  recoverable: number;
}

/** At most two alerts per task, each of which names one undo. Those that fail `skein doctor` come first. */
export function checkUndos(state: State, time: number): Alert[] {
  const failed = failedByTask(state).map((one) => failedUndoAlert(state, one));
  const failing = overdueUndos(state, time)
    .toSorted((a, b) => b.forMs - a.forMs)
    .slice(0, pastLimits.alertsEachMax)
    .map(failingUndoAlert);
  return [...failed, ...failing].toSorted((a, b) => +(b.level === "bad") - +(a.level === "bad"));
}

function failedByTask(state: State): FailedUndos[] {
  const byTask = new Map<string, FailedUndos>();
  for (const number of state.failedUndos) {
    const undo = jobNumbered(state, number);
    const failed = byTask.get(undo.spec.task) ?? { first: undo, undos: 0, recoverable: 0 };
    if (byUrgency(undo, failed.first) < 0) failed.first = undo;
    if (undo.ended === "failed") failed.recoverable++;
    if (failed.undos++ === 0) byTask.set(undo.spec.task, failed);
  }
  return [...byTask.values()]
    .toSorted((a, b) => byUrgency(a.first, b.first))
    .slice(0, pastLimits.alertsEachMax);
}

/** An undo that nobody has retried comes before one that is running again, and then the older comes first. */
function byUrgency(a: Job, b: Job): number {
  return +(a.ended === "") - +(b.ended === "") || a.number - b.number;
}

function failedUndoAlert(state: State, { first: undo, undos, recoverable }: FailedUndos): Alert {
  const { task, original, subject, hint, link } = namesOf(undo);
  const all = undos > 1 ? ` In all, ${count(undos)} undos of ${task} are still owed.` : "";
  const end = undo.ended === "cancelled" ? "was cancelled" : "failed";
  const advice = end === "failed" && recoverable > 1 ? recovery(undo) : remedies(state, undo);
  const loss = lossHidingRetry(state, undo, undo.endedWall);
  const effect = loss
    ? `but the lost commits at batch ${loss.batch} may hide a retry that has reversed its work, so check that first`
    : "so its work has not been reversed";
  const failures = `${isTerm("undoOf", original)} state:failed`;
  const fields = { about: task, hint, link, failures };
  if (undo.ended !== "")
    return raise("UndoFailed", `${subject} ${end}, ${effect}.${all} ${advice}`, fields);
  const text = `${subject} failed, and its retry has not finished.${all}`;
  return raise("UndoFailed", text, { ...fields, level: "warn" });
}

function recovery(undo: Job): string {
  const filter = shellWord(isTerm("task", namesOf(undo).task, undo.spec.task));
  return `Remove the cause, and then preview their recovery with \`skein job recover --filter ${filter} --dry-run\`.`;
}

function remedies(state: State, undo: Job): string {
  const successor = overtakerOf(state, undo.spec);
  const check =
    successor === undefined
      ? ""
      : ` if that cannot reverse the work of job ${shortId(successor)}, which has started since`;
  const dismiss = `skein job delete ${shortId(namesOf(undo).original)}`;
  return `Retry it with \`skein job retry ${shortId(undo.id)}\`${check}, or reverse the work manually and dismiss it with \`${dismiss}\`.`;
}

function failingUndoAlert({ oldest, forMs, failing }: OverdueUndo): Alert {
  const { task, subject, hint, link } = namesOf(oldest);
  const { concurrency } = oldest.spec;
  const key = concurrency?.hold ? ` Later jobs with its ordered key wait for it.` : "";
  const all = failing > 1 ? ` In all, ${count(failing)} undos of ${task} are failing.` : "";
  const text = `${subject} has been failing for ${duration(forMs)}, and is still being retried.${key}${all}`;
  return raise("UndoFailing", text, { about: task, hint, link });
}

function namesOf({ id, spec }: Job) {
  const task = undoneName(spec.task) ?? spec.task;
  const original = spec.undoOf?.job ?? "";
  const subject = `The undo of job ${shortId(original)} (${task})`;
  // The hint is not a retry, which could reverse the work of a successor that has started since.
  return { task, original, subject, hint: `skein why ${shortId(id)}`, link: `/jobs/${id}` };
}
