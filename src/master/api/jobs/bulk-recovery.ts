// Decides how a bulk request retries one job, and reports what a recovery needs to know about it (I21).

import { saysCancelled } from "../../../core/explain/stopped.ts";
import { orderedKeyOf } from "../../../core/settling/ordered-keys.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { fieldIs } from "../../../protocol/filter.ts";
import type { BulkItem, JobNames, OwedUndoView } from "../../../protocol/routes/bulk-view.ts";
import type { JobView } from "../../../protocol/views.ts";
import { readState, toError } from "../../deciding/loop/propose.ts";
import { ancestorsOf, sameWorkOf, type Lineage } from "../../lineage/lineage.ts";
import { failedTasks, jobWithId } from "../../lineage/load.ts";
import { verdict } from "../../lineage/verdict.ts";
import { decodeJob } from "../../storage/archive/job-json.ts";
import type { ApiContext, Call } from "../http/handler.ts";
import { mayHaveUndos, openUndo, openUndos, undoOfTask } from "../records/undo-views.ts";
import { handledWarning, runsAbove } from "./bulk-ancestors.ts";
import { tried } from "./bulk.ts";
import type { Match } from "./list.ts";
import { seeJob, storedJob } from "./lookup.ts";
import type { BulkChoices } from "./retry.ts";
import { jobView, viewOfRow } from "./view.ts";
import { loadForRetry } from "./retrying/findings.ts";
import { checkOnceAfterUndos } from "./retrying/runs.ts";

type Body = Call<"retryJobs">["body"];
type Act = (how: BulkChoices) => Promise<Partial<BulkItem>>;

/** Calls `retry`, which retries the job or checks that it could, unless an undo rules that out for now. */
export async function withFindings(
  context: ApiContext,
  match: Match,
  body: Body,
  retry: Act,
): Promise<BulkItem> {
  const act = warningIfHandled(context, match, retry);
  const { fromStart, recover, restartUndone, overtakenUndos } = body;
  const see = () => seeJob(context, match.number, jobView, viewOfRow);
  if (!recover && !restartUndone && !overtakenUndos) {
    // A plain retry reads nothing more, unless it is refused.
    const item = await tried(match, () => act({ fromStart, unlessSuperseded: true }));
    return item.code === "conflict" ? { ...item, ...(await marksOf(context, await see())) } : item;
  }
  const job = await see();
  const isSkipped = body.skipCancelled && job.ended !== null && wasCancelled(job);
  const marks = {
    ...(await marksOf(context, job)),
    ...(isSkipped && { cancelled: true as const }),
  };
  const how = {
    fromStart,
    unlessFutile: recover,
    restartUndone: restartUndone && marks.undone,
    unlessSuperseded: !(job.undoOf && overtakenUndos && !marks.cancelled),
  };
  // The held tasks of an unfinished job are retried in place, whatever becomes of its undos.
  const isHeld = job.ended === null && !job.undoOf;
  const { number, callerId, tenant } = job;
  const about = recover ? { ...marks, number, callerId, tenant } : marks;
  if (!recover || isHeld) return { ...(await tried(match, () => act(how))), ...about };
  const stored = await storedJob(context, job.number);
  const lineage = await loadForRetry(context.master, stored);
  const { own, needed } = await owedUndos(context, job, lineage);
  const item = await tried(match, async () => {
    if (isSkipped) throw new SkeinError("conflict", `Job ${job.id} was cancelled.`);
    const mayResume = !marks.undone || restartUndone;
    if (needed.length === 0 && mayResume) return act(how);
    const warnings = checkAfterUndos(lineage, how);
    if (!mayResume) throw mustStartOver(job);
    if (!body.dryRun) throw stillOwed(job, needed);
    await checkOnceAfterUndos(context.master, stored);
    return warnings.length > 0 ? { warnings } : {};
  });
  const undos = [...needed, ...own];
  const isOvertaken = !item.ok && !overtakenUndos && !marks.cancelled && hasOvertaker(lineage);
  // No recovery will retry a superseded job, so no other job should wait for it.
  const heldKey = lineage.job.successor === undefined ? orderedKeyOf(stored.spec) : undefined;
  const ancestors = body.ids && body.dryRun ? await runsAbove(context, match) : [];
  return {
    ...item,
    ...(ancestors.length > 0 && { ancestors: ancestors.map(({ id }) => id) }),
    ...about,
    ...(heldKey !== undefined && { heldKey }),
    ...(undos.length > 0 && { undos }),
    ...(job.undoOf && { isUndo: true, ...(isOvertaken && { overtaken: true }) }),
  };
}

function warningIfHandled(context: ApiContext, match: Match, retry: Act): Act {
  return async (how) => {
    const handled = await handledWarning(context, match);
    const item = await retry(how);
    return handled.length > 0
      ? { ...item, warnings: [...(item.warnings ?? []), ...handled] }
      : item;
  };
}

function wasCancelled({ state, reason }: JobView): boolean {
  return state === "cancelled" || saysCancelled(reason);
}

async function marksOf({ master }: ApiContext, job: JobView): Promise<Partial<BulkItem>> {
  const undone = job.ended !== null && (await hasUndo(master, job.number));
  return { ...(undone && { undone }), ...(job.cancelledAfterFailure && { cancelled: true }) };
}

/** It asks the tasks, because retention may remove the job of an undo before the job that it has undone. */
async function hasUndo(master: ApiContext["master"], job: number): Promise<boolean> {
  if ((await readState(master, (state) => openUndos(state, job, 0))).total > 0) return true;
  if (!(await mayHaveUndos(master, job))) return false;
  const stepped = new Set(await master.archive.steppedTasks(job));
  for (const task of await failedTasks(master.archive, job))
    if (stepped.has(task) && (await undoOfTask(master, { job, task }))) return true;
  return false;
}

/** `needed` must succeed before the job is retried. If the job is an undo, `own` has its latest run. */
function owedUndos({ master }: ApiContext, { undoOf }: JobView, lineage: Lineage) {
  return readState(master, (state) => {
    const namesOf = (number: number): JobNames => {
      const job = state.jobs.get(number);
      return { callerId: job?.callerId || undefined, tenant: job?.spec.tenant };
    };
    const needed = sameWorkOf(lineage).flatMap(({ id, number }) =>
      openUndos(state, number).items.map((undo) => ({ ...undo, of: id, ...namesOf(number) })),
    );
    const original = state.jobNumbers.get(undoOf?.job ?? "") ?? 0;
    const own = undoOf && openUndo(state, original, undoOf.task);
    return { needed, own: own ? [{ ...own, of: undoOf.job, ...namesOf(original) }] : [] };
  });
}

/** Throws or warns as the retry would once all its undos had succeeded. */
function checkAfterUndos(
  lineage: Lineage,
  { unlessSuperseded: isBulk = true }: BulkChoices,
): string[] {
  const action = { kind: "retry", startsOver: false, isBulk } as const;
  const { refusal, isOwed, warnings } = verdict(lineage, action);
  if (refusal && !isOwed) throw toError(refusal);
  return [...warnings];
}

function hasOvertaker(lineage: Lineage): boolean {
  const line = [lineage.job, ...ancestorsOf(lineage).map(({ job }) => job)];
  return line.some(({ overtakenBy }) => overtakenBy !== undefined);
}

function mustStartOver({ id }: JobView): SkeinError {
  return new SkeinError("conflict", `Job ${id} has an undo, so it can only start over.`);
}

function stillOwed({ id }: JobView, [first]: readonly OwedUndoView[]): SkeinError {
  const undo = first?.of === id ? "its undo" : `the undo of the related job ${first?.of}`;
  return new SkeinError(
    "conflict",
    `Job ${id} was not retried, because ${undo} has not succeeded.`,
  );
}

/** A job that was submitted with its code may have any number of retries, but a recovery must be safe to repeat. */
export async function hasRetry({ master }: ApiContext, { id }: Match): Promise<boolean> {
  const terms = [fieldIs("retryOf", id)];
  const [newest] = (await master.archive.jobs({ terms, order: "newest", limit: 1 })).items;
  // A retry that was interrupted before it had all its tasks does not stand for the others.
  if (newest) return !decodeJob(newest.json).incomplete;
  // Retention or a cleanup may remove a successful retry before its failed original.
  return (await jobWithId(master.archive, id))?.replacedBy !== undefined;
}
