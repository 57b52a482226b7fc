// Predicts whether a retry would replay the failure of its job or of a child, and explains how to run that step again
// (Q15).

import { versionsWith } from "../../core/apps/ranks.ts";
import { isHeld } from "../../core/flows/held.ts";
import { recordsForRetry, recordsOfGang } from "../../core/steps/copy.ts";
import { retriedFailures, unfinishedInvokes } from "../../core/steps/retry-plan.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { outsideSteps, type StepRecord } from "../../protocol/model/steps.ts";
import { count, shortId } from "../../text/format.ts";
import { decisionOn } from "../lineage/decisions.ts";
import type { Decision } from "../lineage/lineage.ts";
import { failedTasks, jobWithId } from "../lineage/load.ts";
import type { Master } from "../wiring/parts.ts";
import { failureOf, remedyText, replayedIn, type Replayed } from "../records/replay-advice.ts";
import { lastRunOf, type Run } from "./chain.ts";
import type { Source } from "./plan.ts";

const sentencesMax = 5;

type ReplayedOutcome =
  | { readonly job: string; readonly replayed: Replayed; readonly isOnlyTask: boolean }
  | { readonly job: string; readonly decision: Decision };

export interface Replay {
  /** Those of children come first. */
  readonly outcomes: readonly ReplayedOutcome[];
  /** With unchanged code, every retried task fails again. */
  readonly isFutile: boolean;
  /** Set if only some of the tasks are affected, such as "2 of 5". */
  readonly share?: string | undefined;
  readonly isHeld?: boolean;
}

export async function replayOf(
  master: Master,
  job: Source,
  tasks: Uint32Array,
): Promise<Replay | undefined> {
  const stepped = new Set(await master.archive.steppedTasks(job.number));
  const found: Replay[] = [];
  for (const task of tasks) {
    const replay = stepped.has(task) && (await replayOfTask(master, job, task, tasks.length === 1));
    if (replay) found.push(replay);
  }
  const [first] = found;
  if (!first) return undefined;
  const isFutile = found.filter((one) => one.isFutile).length === tasks.length;
  const share = `${count(found.length)} of ${count(tasks.length)}`;
  return { outcomes: first.outcomes, isFutile, ...(found.length < tasks.length && { share }) };
}

/** All held tasks of a job that has any records, or runs in batches. */
export function heldTasksToCheck(master: Master, job: Source): Uint32Array {
  return master.loop.peek(({ jobs }) => {
    const live = jobs.get(job.number);
    const length = live && (live.steps ?? live.spec.batch) ? live.tasks.count : 0;
    const all = Uint32Array.from({ length }, (_, task) => task);
    return all.filter((task) => live && isHeld(live, task));
  });
}

/** What a plain retry of this task would replay, leaving aside its children's steps. */
export async function replayedBy(
  master: Master,
  job: Source,
  task: number,
): Promise<Replayed | undefined> {
  const own = (await replayOfTask(master, job, task, true))?.outcomes.at(-1);
  return own?.job === job.id && "replayed" in own ? own.replayed : undefined;
}

async function replayOfTask(
  master: Master,
  job: Source,
  task: number,
  isOnlyTask: boolean,
): Promise<Replay | undefined> {
  const { archive } = master;
  const all = await archive.steps(job.number, task, 0);
  // An undone task starts over.
  if (all.some(({ type }) => type === "undo")) return undefined;
  // A gang repeats all steps but those with `once`.
  const records = job.spec.gang ? recordsOfGang(all) : all;
  const failure = await failureOf(archive, job.number, task);
  const children: { readonly call: string; readonly replay: Replay | undefined }[] = [];
  const invoked = unfinishedInvokes(recordsForRetry(records));
  for (const record of invoked) {
    const last = await lastRunOf(master, record);
    const isNew = last?.state !== "succeeded" || (await isLateSuccess(master, job, last));
    const call = record.call?.submit?.step ?? record.name;
    if (isNew) children.push({ call, replay: last && (await replayOfChild(master, last)) });
  }
  const areFutile = (some: typeof children) => some.every(({ replay }) => replay?.isFutile);
  const isStuck =
    areFutile(children) &&
    retriedFailures(records).every(({ name }) => invoked.some((one) => one.name === name));
  const endedBy = failure?.endedBy;
  // An error of the function's own follows from the outcomes, unless it has awaited other work or was fixed since.
  const isOwn = failure && endedBy === undefined && isStuck;
  const isSame = isOwn && !hasNewerCode(master, job, records, failure.wall);
  const below = children.flatMap(({ replay }) => replay?.outcomes ?? []);
  // The error of a child that was submitted outside steps names no call. No deploy of the parent changes a child's outcome.
  const ofLastCall = children.filter(({ call }) => call === endedBy && call !== outsideSteps);
  const isOfChild = ofLastCall.length > 0 ? areFutile(ofLastCall) : isOwn && below.length > 0;
  const replayed = replayedIn(records, { failure, isStuck, isCertain: isSame && !isOfChild });
  const outcomes = [...below, ...(replayed ? [{ job: job.id, replayed, isOnlyTask }] : [])];
  const isFutile = isOfChild === true || replayed?.isCause === true;
  return outcomes.length > 0 ? { outcomes, isFutile } : undefined;
}

/**
 * Whether a manual retry may have completed the child with which the job has failed. If it had ended before the job was
 * created, the job has only ever seen its success.
 */
async function isLateSuccess(master: Master, { id }: Source, last: Run): Promise<boolean> {
  if (last.spec.childOf) return false;
  const job = await jobWithId(master.archive, id);
  return !job || !last.ended || Date.parse(last.ended) >= Date.parse(job.created);
}

async function replayOfChild(master: Master, last: Run): Promise<Replay | undefined> {
  if (last.ended === null) return undefined;
  const decision = await decisionOn(master.archive, last);
  if (decision) return { outcomes: [{ job: last.id, decision }], isFutile: true };
  return replayOf(master, last, await failedTasks(master.archive, last.number));
}

/** A job moves to a new version without a record, so one that is older than the failure may have caused it. */
function hasNewerCode(
  master: Master,
  { spec }: Source,
  records: readonly StepRecord[],
  failedWall: number,
): boolean {
  const own = records.reduce((most, { call }) => Math.max(most, call?.versionRank ?? 0), 0);
  return (
    own > 0 &&
    master.loop.peek((state) =>
      versionsWith(state, spec.task).some(
        ({ rank, version }) => rank > own && version.seenWall > failedWall,
      ),
    )
  );
}

/** `retry` is the id of the job that has taken the place of `source`, if there is one yet. */
export function replayWarning(replay: Replay, source: string, retry = source): string {
  const { outcomes, isFutile, share } = replay;
  const sentences = outcomes.slice(-sentencesMax).map((outcome) => {
    const child = shortId(outcome.job);
    if ("decision" in outcome) {
      const remedy = `To reverse that, use \`skein job retry ${child} --force\`, and then retry the parent.`;
      return `Its child ${child} was ${outcome.decision}, and does not run again. ${remedy}`;
    }
    const { job, replayed, isOnlyTask } = outcome;
    if (job === source) {
      const cancel = ` The job is held, so that requires \`skein job cancel ${shortId(job)}\` first.`;
      const remedy = remedyText(retry, replayed, isOnlyTask);
      return `It ${replayed.what}. ${remedy}${replay.isHeld ? cancel : ""}`;
    }
    // The retry is about to replace the child by a job whose id is not known yet.
    const remedy =
      retry === source
        ? `${remedyText(job, replayed, isOnlyTask)} Then retry the parent.`
        : `Once it has failed, \`skein job retry ${shortId(retry)} --dry-run\` shows how to run that step again.`;
    return `Its child ${child} ${replayed.what}. ${remedy}`;
  });
  if (isFutile)
    sentences.unshift("Unless its code has changed, the retry is expected to fail again.");
  if (outcomes.length > sentencesMax)
    sentences.push(
      `It replays ${count(outcomes.length - sentencesMax)} more failures of children.`,
    );
  if (share) sentences.push(`This affects ${share} tasks.`);
  return sentences.join(" ");
}

export function refuseFutile(replay: Replay, { id }: Source): SkeinError {
  const anyway = `To replay it anyway, use \`skein job retry ${shortId(id)}\`.`;
  return new SkeinError("conflict", `${replayWarning(replay, id)} ${anyway}`);
}
