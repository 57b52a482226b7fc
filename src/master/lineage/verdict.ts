// Decides what may happen to a lineage. Retries, deletions, cleanups, retention, dry runs and views all ask this pure
// function. The core repeats its check of owed undos when it decides, because the lineage may have changed by then.
//
// - Nothing reruns beside an effect that is not undone (Q19).
// - No success loses its caller's id, unless that run itself was selected for removal (A9, A10).
// - No step with `once` begins twice in the same work, unless a retry by id has asked for that (Q26).

import { refuse, type Refusal } from "../../core/refusal.ts";
import { refuseOvertaken } from "../../core/settling/retried-undos.ts";
import { shortId } from "../../protocol/text.ts";
import { standingClaims, type StandingClaim } from "./claims.ts";
import {
  ancestorsOf,
  namedOriginalsOf,
  originalsOf,
  resumedChildrenOf,
  runningRetriesOf,
  runsOf,
  sameWorkOf,
  withDescendants,
  withRetries,
  type Lineage,
  type Member,
} from "./lineage.ts";

interface RetryAction {
  readonly kind: "retry";
  readonly startsOver: boolean;
  readonly isBulk: boolean;
  /** The job whose task has sent the request. */
  readonly askedBy?: number | undefined;
}

export type Action =
  | RetryAction
  | { readonly kind: "delete" }
  /** The job, or its planned retry, would begin steps with `once`. */
  | { readonly kind: "claim" }
  /** `isSelected` says whether the filter matches a job, or whether its retention has ended. */
  | { readonly kind: "cleanup" | "expire"; readonly isSelected: (job: number) => boolean };

export interface Verdict {
  /** The code `stalled` means that the obstacle will pass. */
  readonly refusal: Refusal | undefined;
  /** Only an undo that has not succeeded stands in the way of the retry. */
  readonly isOwed?: boolean;
  /** The risks that a retry by id accepts. A bulk retry is refused for most of them. */
  readonly warnings: readonly string[];
  /** The jobs that are removed. The lineage's job is the first, and every other follows one that it is linked to. */
  readonly removed: readonly Member[];
  /** The claims that keep those steps from running. */
  readonly claims?: readonly StandingClaim[];
}

export function verdict(lineage: Lineage, action: Action): Verdict {
  if (action.kind === "retry") return verdictOnRetry(lineage, action);
  if (action.kind === "claim")
    return { refusal: undefined, warnings: [], removed: [], claims: standingClaims(lineage) };
  // An original that outlived its retry would get the caller's id back, and could be retried a second time.
  const runs = [lineage.job, ...namedOriginalsOf(lineage)];
  // Every other job follows the retention of its own queue.
  const removed = action.kind === "expire" ? runs : withDescendants(lineage, runs);
  const refusal =
    action.kind === "delete"
      ? undefined
      : (checkNeeded(lineage) ?? checkSelected(lineage, removed, action.isSelected));
  return { refusal, warnings: [], removed };
}

function verdictOnRetry(lineage: Lineage, { startsOver, isBulk, askedBy }: RetryAction): Verdict {
  const cancelled = checkCancelled(lineage);
  const superseded = checkSuccessors(lineage);
  const repeated = startsOver ? undefined : checkSuccesses(lineage);
  const rival = checkParentRetries(lineage, askedBy);
  const refusal =
    checkReversed(lineage) ??
    (isBulk ? (cancelled ?? superseded ?? repeated) : undefined) ??
    rival.refusal ??
    (startsOver ? undefined : checkChildRetries(lineage));
  const owed = refusal ? undefined : checkOwedUndos(lineage);
  const warnings = [
    cancelled?.message,
    superseded?.message,
    repeated?.message,
    rival.warning ?? checkHandled(lineage),
  ];
  return {
    refusal: refusal ?? owed,
    isOwed: owed !== undefined,
    warnings: warnings.filter((text) => text !== undefined),
    removed: [],
  };
}

interface Objection {
  readonly refusal?: Refusal | undefined;
  readonly warning?: string | undefined;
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

/** Nobody wants the work of a job that was cancelled after it had failed, apart from its undo (I19). */
function checkCancelled(lineage: Lineage): Refusal | undefined {
  const { id } = lineage.job;
  const job = ownersOf(lineage).find(({ isCancelledLate }) => isCancelledLate);
  if (!job) return undefined;
  const what = job.id === id ? "" : ` belongs to job ${job.id}, which`;
  return refuseInBulk(id, `Job ${id}${what} was cancelled after it had failed.`);
}

/**
 * The job, and the ancestors whose work it does. Their retries count too, because a cancel or a reuse of the caller's id
 * marks only the latest run, while a child stays with the run that created it.
 */
function ownersOf(lineage: Lineage): Member[] {
  const ancestors = ancestorsOf(lineage).filter(({ isAboveUndo }) => !isAboveUndo);
  return [lineage.job, ...ancestors.flatMap(({ job }) => withRetries(lineage, job))];
}

/** Old work must not run after newer work (I14). An undo is still owed, so only a successor that has started counts. */
function checkSuccessors(lineage: Lineage): Refusal | undefined {
  const { id } = lineage.job;
  const line = [lineage.job, ...ancestorsOf(lineage).map(({ job }) => job)];
  const overtaker = line.find(({ overtakenBy }) => overtakenBy !== undefined)?.overtakenBy;
  if (overtaker !== undefined) return refuseOvertaken(id, overtaker);
  const job = ownersOf(lineage).find(({ successor }) => successor !== undefined);
  if (job) {
    const what = job.id === id ? "" : ` belongs to job ${job.id}, which`;
    const message = `Job ${id}${what} was superseded by job ${job.successor}, a later job with the same id or unique name.`;
    return refuseInBulk(id, message);
  }
  // Retention may remove a parent before its child. Nothing would then use or undo what the child does.
  if (!line.at(-1)?.isInvoked) return undefined;
  const message = `Job ${id} is part of a job that is no longer retained, and that may have been undone or superseded.`;
  return refuseInBulk(id, message);
}

/** Finds a success that the retry would repeat under other step keys, so that no provider could detect it. */
function checkSuccesses(lineage: Lineage): Refusal | undefined {
  const { id, lostRetry } = lineage.job;
  if (lostRetry !== undefined) {
    const message = `Job ${id} has already run again as job ${lostRetry}, which is no longer retained. A retry may repeat what succeeded there.`;
    return refuseInBulk(id, message);
  }
  const ancestors = ancestorsOf(lineage).filter(({ isAboveUndo }) => !isAboveUndo);
  for (const job of [lineage.job, ...ancestors.map((one) => one.job)]) {
    const originals = originalsOf(lineage, job);
    const later = withRetries(lineage, job);
    // Only a later run is certain to have this one's tasks, unless the other has completed them all.
    const hasDoneIt = (run: Member) =>
      later.includes(run) ? run.hasSuccess : run.state === "succeeded" && !originals.includes(run);
    const other = runsOf(lineage, job).find((run) => run.seed !== job.seed && hasDoneIt(run));
    if (!other) continue;
    const what = job.id === id ? "" : ` belongs to job ${job.id}, which`;
    const message = `Job ${id}${what} has already run again as job ${other.id}. A retry repeats what succeeded there, without the same step keys.`;
    return refuseInBulk(id, message);
  }
  const forgotten = resumedChildrenOf(lineage).filter(({ isForgotten }) => isForgotten);
  const child = withDescendants(lineage, forgotten, () => false).find((one) => one.hasSuccess);
  if (!child) return undefined;
  const message = `A retry of job ${id} cannot reuse its child ${child.id}. Unless a recorded step contains the submit, that child repeats its successful tasks with new step keys.`;
  return refuseInBulk(id, message);
}

function refuseInBulk(id: string, message: string): Refusal {
  const hint = `To run it anyway, retry it by its id: \`skein job retry ${shortId(id)}\`.`;
  return refuse("conflict", message, { hint });
}

/** A child is continued either by its parent's retry or by its own, and never by both (Q14). */
function checkParentRetries(lineage: Lineage, askedBy: number | undefined): Objection {
  let warning: string | undefined;
  let isInvoked = true;
  for (const { job, via, isAboveUndo } of ancestorsOf(lineage)) {
    isInvoked &&= via.isInvoked;
    const rival = runningRetriesOf(lineage, job).find(({ number }) => number !== askedBy);
    if (!rival || isAboveUndo) continue;
    const message = `Job ${lineage.job.id} is part of job ${job.id}, whose retry ${rival.id} has not finished.`;
    const hint =
      "That job retries the child when it reaches it. Wait for it to finish, or cancel it first.";
    if (isInvoked || via.isClaimed) return { refusal: refuse("conflict", message, { hint }) };
    warning ??= `${message} That retry does not reuse this job, and may submit the same work again.`;
  }
  return { warning };
}

/** The parent may have done something else instead. This only warns, because released programs retry such children in bulk. */
function checkHandled(lineage: Lineage): string | undefined {
  const [parent] = ancestorsOf(lineage);
  if (!parent || parent.isAboveUndo) return undefined;
  const runs = withRetries(lineage, parent.job);
  const run = runs.find(({ state }) => state === "succeeded" || state === null);
  if (!run) return undefined;
  const state = run.state === null ? "has not finished" : "has succeeded";
  return `Job ${lineage.job.id} is a child of job ${run.id}, which ${state}. If that job has handled the failure, it will not learn of the retry's outcome.`;
}

function checkChildRetries(lineage: Lineage): Refusal | undefined {
  const rival = sameWorkOf(lineage).find(({ isContested }) => isContested);
  if (!rival) return undefined;
  const message = `Job ${rival.id} is retrying a child of job ${lineage.job.id} and has not finished.`;
  return refuse("conflict", message, {
    hint: "Wait for it to finish, or cancel it. The parent's retry then reuses its completed work.",
  });
}

/** An undo that needs a person is reported before one that the request could wait for. */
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
