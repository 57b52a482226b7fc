// Decides what may happen to a lineage. Retries, deletions, cleanups, retention, dry runs and views all ask this pure
// function. The core repeats its check of owed undos when it decides, because the lineage may have changed by then.
//
// - Nothing reruns while a related undo has not succeeded (Q19).
// - No success loses its caller's id, unless that run itself was selected for removal (A9, A10).
// - A flow has a single chain of runs, and no outcome in it is reversed without `force` (Q26).

import { refuse, type Refusal } from "../../core/refusal.ts";
import { riskOfOvertaken } from "../../core/settling/retried-undos.ts";
import { shortId } from "../../text/format.ts";
import {
  ancestorsOf,
  namedOriginalsOf,
  originalsOf,
  parentsOf,
  resumedChildrenOf,
  runningRetriesOf,
  sameWorkOf,
  withDescendants,
  withRetries,
  type Lineage,
  type Member,
} from "./lineage.ts";

interface RetryAction {
  readonly kind: "retry";
  readonly startsOver: boolean;
  /** The request has an option that shows a deliberate resume, so an earlier cancel of the job itself is not a risk. */
  readonly overridesCancel?: boolean;
  /** The job whose task has sent the request. */
  readonly askedBy?: number | undefined;
}

export type Action =
  | RetryAction
  | { readonly kind: "delete" }
  /** `isSelected` says whether the filter matches a job, or whether its retention has ended. */
  | { readonly kind: "cleanup" | "expire"; readonly isSelected: (job: number) => boolean };

/** Two sentences: what a retry would reverse or repeat, and what to check before forcing it. */
export interface Risk {
  readonly what: string;
  readonly check: string;
  /** The job that has done the same work with other records. */
  readonly otherRun?: string;
}

export interface Verdict {
  /** The code `stalled` means that the obstacle is temporary. */
  readonly refusal: Refusal | undefined;
  /** Only an undo that has not succeeded stands in the way of the retry. */
  readonly isOwed?: boolean;
  /** A retry needs `force` for any of these. */
  readonly risks: readonly Risk[];
  /** The jobs that are removed. The lineage's job is the first, and every other follows one that it is linked to. */
  readonly removed: readonly Member[];
}

export function verdict(lineage: Lineage, action: Action): Verdict {
  if (action.kind === "retry") return verdictOnRetry(lineage, action);
  // An original that outlived its retry would get the caller's id back, and could be retried a second time.
  const runs = [lineage.job, ...namedOriginalsOf(lineage)];
  // Every other job follows the retention of its own queue.
  const removed = action.kind === "expire" ? runs : withDescendants(lineage, runs);
  const refusal =
    action.kind === "delete"
      ? undefined
      : (checkNeeded(lineage) ?? checkSelected(lineage, removed, action.isSelected));
  return { refusal, risks: [], removed };
}

function verdictOnRetry(lineage: Lineage, action: RetryAction): Verdict {
  const { startsOver, askedBy } = action;
  const refusal =
    checkRetried(lineage) ??
    checkReversed(lineage) ??
    checkParentRetries(lineage, askedBy) ??
    (startsOver ? undefined : checkChildRetries(lineage));
  const owed = refusal ? undefined : checkOwedUndos(lineage);
  const risks = [
    riskOfDecision(lineage, action),
    riskOfSuccessor(lineage),
    riskOfOtherRun(lineage) ?? riskOfParent(lineage, askedBy),
    startsOver ? undefined : riskOfForgottenChild(lineage),
  ];
  return {
    refusal: refusal ?? owed,
    isOwed: owed !== undefined,
    risks: risks.filter((risk) => risk !== undefined),
    removed: [],
  };
}

/** A job that is marked as retried never gets here, because the request returns the existing retry. */
function checkRetried(lineage: Lineage): Refusal | undefined {
  const { job } = lineage;
  const retry = withRetries(lineage, job).findLast((run) => run !== job && !run.isIncomplete);
  if (!retry) return undefined;
  return refuse("conflict", `Job ${job.id} has already been retried by job ${retry.id}.`, {
    hint: `Continue with that job: \`skein job get ${shortId(retry.id)}\`.`,
  });
}

/** A cancelled shipment must not continue after its order was refunded. */
function checkReversed(lineage: Lineage): Refusal | undefined {
  const undone = ancestorsOf(lineage).find((one) => !one.isAboveUndo && one.via.isReversed)?.job;
  if (!undone) return undefined;
  const message = `Job ${lineage.job.id} cannot be retried, because it is part of job ${undone.id}, whose undo reverses its work.`;
  return refuse("conflict", message, {
    hint: `Once that undo has succeeded, use \`skein job retry ${shortId(undone.id)} --from-start\`.`,
  });
}

/** An undo is still owed after a cancel of its job (I19). */
function riskOfDecision(lineage: Lineage, { overridesCancel }: RetryAction): Risk | undefined {
  const job = ownersOf(lineage).find(
    (one) =>
      one.decision &&
      !(one === lineage.job && overridesCancel && one.decision.startsWith("cancel")),
  );
  if (!job) return undefined;
  return {
    what: `${subjectOf(lineage, job)} was ${job.decision}.`,
    check: "Check that its work should run after all.",
  };
}

/** Returns the subject for a message about the lineage's job, or about an ancestor whose work that job does. */
function subjectOf({ job }: Lineage, { id }: Member): string {
  return id === job.id ? `Job ${id}` : `Job ${job.id} belongs to job ${id}, which`;
}

/**
 * The job, and the ancestors whose work it does. Their retries count too, because a cancel or a reuse of the caller's id
 * marks only the latest run, while a child stays with the run that created it.
 */
function ownersOf(lineage: Lineage): Member[] {
  return [lineage.job, ...parentsOf(lineage).flatMap(({ job }) => withRetries(lineage, job))];
}

/** Old work must not run after newer work (I14). An undo is still owed, so only a successor that has started counts. */
function riskOfSuccessor(lineage: Lineage): Risk | undefined {
  const { id } = lineage.job;
  const line = [lineage.job, ...ancestorsOf(lineage).map(({ job }) => job)];
  const overtaker = line.find(({ overtakenBy }) => overtakenBy !== undefined)?.overtakenBy;
  if (overtaker !== undefined) return riskOfOvertaken(id, overtaker);
  const job = ownersOf(lineage).find(({ successor }) => successor !== undefined);
  const check = "Check that no later job has done or replaced its work.";
  if (job) {
    const what = `${subjectOf(lineage, job)} was superseded by job ${job.successor}, a later job with the same id or unique name.`;
    return { what, check };
  }
  // Retention may remove a parent before its child. Nothing would then use or undo what the child does.
  const top = line.at(-1) ?? lineage.job;
  const isOrphan = [top, ...originalsOf(lineage, top)].some(
    (run) => run.isInvoked || (run.above && !run.isUndo),
  );
  if (!isOrphan) return undefined;
  const what = `Job ${id} is part of a job that is no longer retained, and that may have been undone or superseded.`;
  return { what, check };
}

/** Finds a run that has done the same work without the records and step keys that this retry would have. */
function riskOfOtherRun(lineage: Lineage): Risk | undefined {
  const { id, lostRetry } = lineage.job;
  const check = "Check what that job has done, because the retry may repeat it.";
  if (lostRetry !== undefined) {
    const what = `Job ${id} has already run again as job ${lostRetry}, which is no longer retained.`;
    return { what, check };
  }
  for (const job of [lineage.job, ...parentsOf(lineage).map((one) => one.job)]) {
    const line = [job, ...originalsOf(lineage, job)];
    const later = withRetries(lineage, job);
    // Until 0.11.0, a job could have several retries.
    const isFork = (run: Member) =>
      run.retryOf !== null &&
      !line.includes(run) &&
      line.some((one) => one.retryOf === run.retryOf);
    const other = [...lineage.members.values()].find(
      (run) => !run.isIncomplete && (isFork(run) || (later.includes(run) && run.seed !== job.seed)),
    );
    if (!other) continue;
    const what = `${subjectOf(lineage, job)} has also run as job ${other.id}.`;
    return { what, check, otherRun: other.id };
  }
  return undefined;
}

/** Only the retry of a flow's root is certain to use a child's outcome. The parent's own code may retry the child. */
function riskOfParent(lineage: Lineage, askedBy: number | undefined): Risk | undefined {
  const what = (run: Member, state: string) =>
    `Job ${lineage.job.id} is part of job ${run.id}, which ${state}.`;
  for (const { job, via } of parentsOf(lineage)) {
    const runs = withRetries(lineage, job);
    if (runs.some(({ number }) => number === askedBy)) return undefined;
    const later = runs.find((run) => run !== job && (run.state ?? "succeeded") === "succeeded");
    const why = later ? (later.state ? "handled" : "running") : via.abandonment;
    if (!why) continue;
    const state = why === "handled" ? "has continued without it" : "has not finished";
    return {
      what: `${what(later ?? job, state)} That job may never use the retry's outcome.`,
      check: "Check that it has not done something else instead, such as a fallback or a refund.",
    };
  }
  return undefined;
}

function riskOfForgottenChild(lineage: Lineage): Risk | undefined {
  const forgotten = resumedChildrenOf(lineage).filter(({ isForgotten }) => isForgotten);
  const child = withDescendants(lineage, forgotten, () => false).find((one) => one.hasSuccess);
  if (!child) return undefined;
  return {
    what: `A retry of job ${lineage.job.id} cannot reuse its child ${child.id}. Unless a recorded step contains the submit, that child repeats its successful tasks with new step keys.`,
    check: "Check that they may run again.",
  };
}

/** A child is continued either by its parent's retry or by its own, and never by both (Q14). */
function checkParentRetries(lineage: Lineage, askedBy: number | undefined): Refusal | undefined {
  let isInvoked = true;
  for (const { job, via } of parentsOf(lineage)) {
    isInvoked &&= via.isInvoked;
    const rival = runningRetriesOf(lineage, job).find(({ number }) => number !== askedBy);
    if (!rival || !(isInvoked || via.isClaimed || rival.seed !== job.seed)) continue;
    const message = `Job ${lineage.job.id} is part of job ${job.id}, whose retry ${rival.id} has not finished.`;
    const hint =
      "That job runs the child again when it reaches it. Wait for it to finish, or cancel it first.";
    return refuse("conflict", message, { hint });
  }
  return undefined;
}

function checkChildRetries(lineage: Lineage): Refusal | undefined {
  const rival = sameWorkOf(lineage).find(({ isContested }) => isContested);
  return rival && refuseBesideChild(lineage.job, rival);
}

/** No flag overrules this, because nobody can check the effects of a job that is still running. */
export function refuseBesideChild(parent: Pick<Member, "id">, rival: Pick<Member, "id">): Refusal {
  const message = `Job ${rival.id} is retrying a child of job ${parent.id} and has not finished.`;
  return refuse("conflict", message, { hint: "Wait for it to finish, or cancel it." });
}

/** An undo that needs manual action is reported before an undo that the request could simply wait for. */
function checkOwedUndos(lineage: Lineage): Refusal | undefined {
  const owed = sameWorkOf(lineage).flatMap((one) => one.owed ?? []);
  return owed.find(({ code }) => code !== "stalled") ?? owed[0];
}

/** Without such a child, its parent could be retried only from the start, with new keys (Q14). */
function checkNeeded({ job }: Lineage): Refusal | undefined {
  if (!job.isNeeded) return undefined;
  const message =
    "The job was not deleted, because its parent or a retry of the parent may need it. Delete the parent instead.";
  return refuse("conflict", message);
}

/** Removing a success along with a failure would release the id of finished work, and a duplicate would repeat it. */
function checkSelected(
  lineage: Lineage,
  removed: readonly Member[],
  isSelected: (job: number) => boolean,
): Refusal | undefined {
  const { job } = lineage;
  const other = otherRunsIn(lineage, removed).find(({ run, relation }) => {
    const outranks = run.state === "succeeded" && job.state !== "succeeded";
    return (relation === "retry" || outranks) && !isSelected(run.number);
  });
  if (!other) return undefined;
  const run = `the ${other.relation} ${other.run.id} (${other.run.state ?? "unfinished"})`;
  const message = `The job was not deleted, because that would also delete ${run}, which the filter does not match. To delete both, delete the job by its id.`;
  return refuse("conflict", message);
}

/** The removed jobs that exist in their own right. Children, undos and the retries of invoked children are only parts. */
export function otherRunsIn(lineage: Lineage, removed: readonly Member[]) {
  const ids = new Set(removed.map(({ id }) => id));
  const isBelow = ({ above }: Member) => ids.has(above?.job ?? "");
  const isPart = (one: Member) =>
    isBelow(one) || (one.isInvoked && !one.above && originalsOf(lineage, one).some(isBelow));
  const originals = namedOriginalsOf(lineage);
  return removed
    .filter((one) => one !== lineage.job && !isPart(one))
    .map((run) => ({ run, relation: originals.includes(run) ? "original" : "retry" }) as const);
}
