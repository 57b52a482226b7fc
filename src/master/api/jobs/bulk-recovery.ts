// Decides whether a bulk retry may retry a given job, and reports what the recovering client needs to know about it
// (I21). A bulk retry is never forced, so it also skips any job that the lineage check refuses.

import { lostCommitsWaitText } from "../../../core/explain/lost-commits.ts";
import { withheldOf, type CommitLoss } from "../../../core/lost-commits/commit-loss.ts";
import { blockingLoss, openLoss } from "../../../core/lost-commits/exposure.ts";
import type { Job, State } from "../../../core/state.ts";
import { orderedKeyOf } from "../../../core/settling/ordered-keys.ts";
import { undoBackoffMs } from "../../../core/undos/wake.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { fieldIs } from "../../../protocol/filter.ts";
import type { BulkItem, OwedUndoView } from "../../../protocol/routes/bulk-view.ts";
import type { UndoView } from "../../../protocol/apps/step-views.ts";
import { shortId } from "../../../text/format.ts";
import { readState } from "../../deciding/loop/propose.ts";
import { originalsOf, sameWorkOf, type Lineage } from "../../lineage/lineage.ts";
import { failedTasks } from "../../lineage/load.ts";
import type { JobJson } from "../../storage/archive/job-json.ts";
import type { ApiContext, Call } from "../http/handler.ts";
import { mayHaveUndosBy, openUndo, openUndos, undoOfTask } from "../../records/undo-views.ts";
import { tried } from "./bulk.ts";
import { resolveAfter } from "./dependencies.ts";
import type { Match } from "./matching-jobs.ts";
import { storedJob } from "./lookup.ts";
import type { BulkChoices } from "./retry.ts";
import { loadForRetry } from "../../retries/findings.ts";
import { checkAfterUndos } from "../../retries/checks.ts";

type Body = Pick<Call<"retryJobs">["body"], "fromStart" | "restartUndone" | "dryRun">;
type Act = (how: BulkChoices) => Promise<Partial<BulkItem>>;

/** Calls `act`, which retries the job or checks that it could, unless that is ruled out. */
export async function withFindings(
  context: ApiContext,
  match: Match,
  { fromStart, restartUndone = fromStart, dryRun }: Body,
  act: Act,
): Promise<BulkItem> {
  const { master } = context;
  const term = await readState(master, (state) => state.term);
  const job = await storedJob(context, match.number);
  const { id, number, callerId, ended } = job;
  const { tenant, undoOf } = job.spec;
  const undone = ended !== null && (await hasUndo(master, job));
  const about = { number, callerId, tenant, ...(undone && { undone }) };
  const how = { isBulk: true, restartUndone: restartUndone && undone };
  // The held tasks of an unfinished job are retried in place, whatever becomes of its undos.
  if (ended === null && !undoOf) return { ...(await tried(match, () => act(how))), ...about };
  const lineage = await loadForRetry(master, job);
  const { own, needed } = await owedUndos(context, job, lineage);
  const parent = parentOf(lineage);
  const item = await tried(match, async () => {
    if (parent !== undefined) throw isChild(id, parent);
    await checkUpstream(context, job);
    if (fromStart && !undone && !undoOf) await checkNothingRecorded(context, job);
    const mayResume = !undone || restartUndone;
    if (needed.length === 0 && mayResume)
      return act({ ...how, loaded: ended === null ? undefined : { term, source: job, lineage } });
    await checkAfterUndos(master, job, lineage, { isUndone: undone });
    if (!mayResume) throw mustStartOver(id);
    if (!dryRun) throw stillOwed(id, needed);
    return {};
  });
  const undos = [...needed, ...own];
  // No bulk retry will take an undo, a child or a job with a successor, so no other job should wait for their ordered
  // key.
  const isInLine = !undoOf && parent === undefined && lineage.job.successor === undefined;
  const heldKey = isInLine ? orderedKeyOf(job.spec) : undefined;
  // A user's decision about one of several tasks does not mean that the other tasks are unwanted.
  const isOfAll = job.tasks === 1 || job.reason !== null || job.cancelledAfterFailure;
  return {
    ...item,
    ...about,
    ...(!item.ok && lineage.job.decision && isOfAll && { cancelled: true }),
    ...(parent !== undefined && { parent }),
    ...(heldKey !== undefined && { heldKey }),
    ...(undos.length > 0 && { undos }),
    ...(undoOf && { isUndo: true }),
  };
}

/** Checks the job's tasks, because retention may remove an undo's job before the job that it has undone. */
async function hasUndo(
  master: ApiContext["master"],
  { number: job, spec }: JobJson,
): Promise<boolean> {
  if ((await readState(master, (state) => openUndos(state, job, 0))).total > 0) return true;
  if (!mayHaveUndosBy(master, spec)) return false;
  const stepped = new Set(await master.archive.steppedTasks(job));
  for (const task of await failedTasks(master.archive, job))
    if (stepped.has(task) && (await undoOfTask(master, { job, task }))) return true;
  return false;
}

/** `needed` must succeed before the job is retried. If the job is an undo, `own` has its latest run. */
function owedUndos({ master }: ApiContext, { spec: { undoOf } }: JobJson, lineage: Lineage) {
  return readState(master, (state) => {
    const jobOf = (id: string | null) => state.jobs.get(state.jobNumbers.get(id ?? "") ?? 0);
    const viewOf = (of: string, undo: UndoView): OwedUndoView => {
      const [original, run] = [jobOf(of), jobOf(undo.job)];
      const names = { callerId: original?.callerId || undefined, tenant: original?.spec.tenant };
      const loss = run?.ended === "" && holdingLoss(state, run);
      const held = loss && { waitsFor: lostCommitsWaitText(loss) };
      return { ...undo, of, ...names, ...held, backoffMs: run && undoBackoffMs(state, run) };
    };
    const needed = sameWorkOf(lineage).flatMap(({ id, number }) =>
      openUndos(state, number).items.map((undo) => viewOf(id, undo)),
    );
    const own = undoOf && openUndo(state, jobOf(undoOf.job)?.number ?? 0, undoOf.task);
    return { needed, own: own ? [viewOf(undoOf.job, own)] : [] };
  });
}

function holdingLoss(state: State, run: Job): CommitLoss | undefined {
  const isWithheld = withheldOf(state, run.number, 0) !== undefined;
  return blockingLoss(state, run) ?? (isWithheld ? openLoss(state, run.spec.queue) : undefined);
}

/** The manual retry of a child belongs to the parent of its original. */
function parentOf(lineage: Lineage): string | undefined {
  const runs = [lineage.job, ...originalsOf(lineage, lineage.job)];
  return runs.find(({ above, isUndo }) => above && !isUndo)?.above?.job;
}

/** Either the parent has handled the failure, or the parent's own retry continues the child. */
function isChild(id: string, parent: string): SkeinError {
  const message = `Job ${id} is a child of job ${parent}, and a bulk retry continues a child only through its parent.`;
  return new SkeinError("conflict", message, {
    hint: `If the parent has handled the failure, \`skein job retry ${shortId(id)} --force\` runs the child anyway.`,
  });
}

/** A retry depends on the same jobs as its original, even if those have been retried. */
async function checkUpstream(context: ApiContext, { id, spec }: JobJson): Promise<void> {
  const needed = spec.after.filter(({ mode, on }) => mode === "all" && on !== "ended");
  const { archived } = await resolveAfter(context, needed, "leave out");
  const [upstream] = [...archived].find(([, state]) => state !== "succeeded") ?? [];
  if (upstream === undefined) return;
  const message = `Job ${id} depends on job ${upstream}, which did not succeed, so its retry would be cancelled.`;
  throw new SkeinError("conflict", message, {
    hint: "Retry that job, and submit this one again with --after and the new id.",
  });
}

/**
 * A job without step records always restarts from the beginning. If it has records, restarting under new keys would
 * repeat their effects.
 */
async function checkNothingRecorded({ master: { archive } }: ApiContext, job: JobJson) {
  const stepped = new Set(await archive.steppedTasks(job.number));
  const tasks = stepped.size > 0 ? await failedTasks(archive, job.number) : [];
  if (!tasks.some((task) => stepped.has(task))) return;
  const message = `Job ${job.id} has steps that no undo has reversed, and a retry from the start would repeat them.`;
  throw new SkeinError("conflict", message, {
    hint: `Resume it instead, or name it: \`skein job retry ${shortId(job.id)} --from-start\`.`,
  });
}

function mustStartOver(id: string): SkeinError {
  return new SkeinError("conflict", `Job ${id} has an undo, so it can only start over.`);
}

function stillOwed(id: string, [first]: readonly OwedUndoView[]): SkeinError {
  const undo = first?.of === id ? "its undo" : `the undo of the related job ${first?.of}`;
  return new SkeinError(
    "conflict",
    `Job ${id} was not retried, because ${undo} has not succeeded.`,
  );
}

/** Until 0.11.0, the retry of a job that was submitted with its code did not set `retriedBy`. */
export async function hasRetry({ master }: ApiContext, { id, number }: Match): Promise<boolean> {
  const { archive } = master;
  if (await archive.mayBeLinked(number, id)) {
    const terms = [fieldIs("retryOf", id)];
    const [newest] = await archive.jobHeads({ terms, order: "newest", limit: 1 });
    // A retry that was interrupted before it had all its tasks does not stand for the others.
    if (newest) return !newest.isIncomplete;
  }
  // Retention or a cleanup may remove a successful retry before its failed original.
  return (await archive.jobHead(number))?.replacedBy !== undefined;
}
