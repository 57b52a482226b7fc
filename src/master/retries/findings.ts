// Loads the lineage of a job that may be retried, with what the verdict needs to know besides the jobs' rows.

import { isEnded } from "../../core/columns.ts";
import { isHeld } from "../../core/flows/held.ts";
import { overtakerOf } from "../../core/settling/retried-undos.ts";
import { isFinished } from "../../core/steps/append.ts";
import { knownSubmitsIn, recordsForRetry } from "../../core/steps/copy.ts";
import { unfinishedInvokes } from "../../core/steps/retry-plan.ts";
import { checkRetry, checkUndone } from "../../core/undos/retries.ts";
import { endReasons } from "../../protocol/model.ts";
import { readState } from "../deciding/loop/propose.ts";
import { decisionOn, hasMarkedSuccess } from "../lineage/decisions.ts";
import {
  ancestorsOf,
  originalsOf,
  resumedChildrenOf,
  runningRetriesOf,
  sameWorkOf,
  withRetries,
  type Lineage,
  type Member,
} from "../lineage/lineage.ts";
import {
  failedTasks,
  jobWithId,
  loadAbove,
  loadBelow,
  memberOf,
  possibleLinks,
  retriesOf,
  type Links,
  type LoadedLineage,
} from "../lineage/load.ts";
import type { JobJson } from "../storage/archive/job-json.ts";
import type { ArchivedStep } from "../storage/archive/step-records.ts";
import type { Master } from "../wiring/parts.ts";
import { undoOfTask } from "../records/undo-views.ts";
import { leftBranchesOf } from "./branches.ts";
import { startedSuccessorOf, successorOf } from "./successors.ts";

/** The search below the job stops after about `jobsMax` jobs. */
export async function loadForRetry(
  master: Master,
  job: JobJson,
  jobsMax = Infinity,
): Promise<Lineage> {
  const lineage = await loadAbove(master.archive, job);
  await findAbove(master, lineage);
  if (!lineage.job.isNamed) lineage.job.lostRetry = await lostRetryOf(master, job);
  const isMarked = job.state === "succeeded" && (await hasMarkedSuccess(master.archive, job));
  lineage.job.decision = isMarked ? "marked as succeeded" : await decisionOn(master.archive, job);
  // An ended job with a pending undo is always among the predecessors.
  const mayOwe = master.loop.peek((state) => state.failedUndos.size + state.predecessors.size > 0);
  const linksOf = (one: Member): Links =>
    mayOwe
      ? { ...possibleLinks(one), ...linksToRetries(one) }
      : { parent: one.state !== "succeeded" && possibleLinks(one).parent, ...linksToRetries(one) };
  const runs = [lineage.job, ...originalsOf(lineage, lineage.job)];
  const lost = runs.at(-1)?.retryOf;
  const inherited = lost ? await inheritedChildren(master, job, jobsMax) : [];
  const forks = lost && !lineage.job.isNamed ? await retriesOf(master.archive, lost) : [];
  await loadBelow(master.archive, lineage, [...runs, ...inherited, ...forks], linksOf, jobsMax);
  if (lineage.members.size < jobsMax) await findForgotten(master, lineage);
  await readState(master, (state) => {
    for (const one of sameWorkOf(lineage)) one.owed = checkUndone(state, job.id, one.id);
    lineage.job.owed = checkRetry(state, { ...job.spec, retryOf: job.id });
    if (job.spec.undoOf) lineage.job.overtakenBy = overtakerOf(state, job.spec);
  });
  return lineage;
}

/** A named job is marked by its retry, so most failed jobs need no search. */
function linksToRetries(one: Member): Links {
  return { retryOf: one.isNamed ? one.isRetried : possibleLinks(one).retryOf };
}

async function findAbove(master: Master, lineage: LoadedLineage): Promise<void> {
  const ancestors = ancestorsOf(lineage);
  await loadBelow(
    master.archive,
    lineage,
    ancestors.flatMap(({ job }) => [job, ...originalsOf(lineage, job)]),
    linksToRetries,
  );
  for (const { job, via, isAboveUndo } of ancestors) {
    if (isAboveUndo || !via.above) continue;
    via.isReversed = Boolean(await undoOfTask(master, { job: job.number, task: via.above.task }));
    via.abandonment = await abandonmentOf(master, lineage, via, {
      job: job.number,
      task: via.above.task,
    });
    const latest = withRetries(lineage, job).at(-1) ?? job;
    const row = await jobWithId(master.archive, latest.id);
    latest.decision = row && (await decisionOn(master.archive, row));
    for (const { number } of runningRetriesOf(lineage, job))
      via.isClaimed ||= (await master.archive.neededChildren([via.number], number)).length > 0;
  }
  for (const { job, isAboveUndo } of [{ job: lineage.job, isAboveUndo: false }, ...ancestors]) {
    const row = lineage.rows.get(job.id);
    if (row && isAboveUndo) job.overtakenBy = await startedSuccessorOf(master, row);
    else if (row) job.successor = await successorOf(master, row);
  }
}

async function abandonmentOf(
  master: Master,
  lineage: LoadedLineage,
  child: Member,
  parent: { readonly job: number; readonly task: number },
): Promise<Member["abandonment"]> {
  const { job, task } = parent;
  const { outcome } = await master.archive.task(job, task);
  if (outcome?.code === endReasons.succeeded.code) return "handled";
  const records = await master.archive.steps(job, task, 0);
  const ids = [child, ...originalsOf(lineage, child)].map(({ id }) => id);
  const call = unfinishedInvokes(recordsForRetry(records)).find(({ value }) => ids.includes(value));
  if (!call) return "handled";
  const branches = await leftBranchesOf(master, parent, records);
  if (branches.some(({ name }) => name === call.name)) return "handled";
  const isRunning = master.loop.peek(({ jobs }) => {
    const live = jobs.get(job);
    return live !== undefined && !isEnded(live.tasks, task) && !isHeld(live, task);
  });
  return isRunning ? "running" : undefined;
}

/** Only the archive marks a replaced job. */
async function lostRetryOf({ archive }: Master, { id }: JobJson): Promise<string | undefined> {
  const retry = (await jobWithId(archive, id))?.replacedBy;
  return retry && (await jobWithId(archive, retry)) ? undefined : retry;
}

/** Once an original has expired, only the job's records lead to the children of that run. */
async function inheritedChildren(
  { archive }: Master,
  { number }: JobJson,
  jobsMax: number,
): Promise<Member[]> {
  const children: Member[] = [];
  for (const task of (await archive.steppedTasks(number)).slice(0, jobsMax)) {
    for (const { type, value } of await archive.steps(number, task, 0)) {
      const child = type === "invoked" && (await jobWithId(archive, value));
      if (child) children.push({ ...memberOf(child), isInherited: true });
      if (children.length >= jobsMax) return children;
    }
  }
  return children;
}

async function findForgotten({ archive }: Master, lineage: Lineage): Promise<void> {
  const submitted = new Map<string, Map<number, Member[]>>();
  for (const child of resumedChildrenOf(lineage)) {
    const { above } = child;
    if (!above || child.isInvoked || child.retryOf !== null) continue;
    const byTask = submitted.get(above.job) ?? new Map<number, Member[]>();
    const siblings = byTask.get(above.task) ?? [];
    siblings.push(child);
    submitted.set(above.job, byTask.set(above.task, siblings));
  }
  for (const [id, byTask] of submitted) {
    const parent = lineage.members.get(id);
    for (const task of parent ? await failedTasks(archive, parent.number) : []) {
      const children = byTask.get(task);
      if (parent && children) markForgotten(children, await archive.steps(parent.number, task, 0));
    }
  }
}

/**
 * A retry cannot claim a child from before level 10, or one that an older worker may have submitted in a step (F2).
 * That is harmless if a replay has passed the child without claiming it, because the retry then skips it too.
 */
function markForgotten(children: readonly Member[], records: readonly ArchivedStep[]): void {
  // An undone task has no success left to repeat.
  if (records.some(({ type }) => type === "undo")) return;
  const known = new Set(knownSubmitsIn(records));
  const passedWall = lastReplayedStep(records)?.wall ?? 0;
  for (const child of children)
    child.isForgotten = !known.has(child.id) && child.createdWall >= passedWall;
}

/**
 * The last finished step that a replay is known to have passed while it skipped children. A new call alone does not
 * show that, because a deploy may have inserted it anywhere. So the call must have been caused by an earlier record.
 */
function lastReplayedStep(records: readonly ArchivedStep[]): ArchivedStep | undefined {
  const calls = records.filter(({ call }) => call?.skipsChildren);
  const causes = new Set(calls.flatMap(({ call }) => call?.cause || []));
  const firstCall = calls[0]?.n ?? 0;
  const lastCause = records.findLast(({ n, name }) => n < firstCall && causes.has(name))?.n ?? 0;
  return records.findLast((record) => record.n <= lastCause && isFinished(record));
}
