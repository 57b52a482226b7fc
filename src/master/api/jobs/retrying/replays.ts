// Foresees that a retry would replay the failure of its job or of a child, and says how to run that step again (Q15).

import { isHeld } from "../../../../core/flows/held.ts";
import { recordsForRetry } from "../../../../core/steps/copy.ts";
import { unfinishedInvokes } from "../../../../core/steps/retry-plan.ts";
import { SkeinError } from "../../../../protocol/errors.ts";
import { isOfSubmit, type StepRecord } from "../../../../protocol/model/steps.ts";
import { count, shortId } from "../../../../protocol/text.ts";
import { failedTasks } from "../../../lineage/load.ts";
import type { Master } from "../../../wiring/parts.ts";
import { failureOf, remedyText, replayedIn } from "../../records/replay-advice.ts";
import type { Failure, Replayed } from "../../records/replay-advice.ts";
import type { Source } from "./plan.ts";
import { runsOf, type Run } from "./runs.ts";

/** Each costs a read of the archive, and a parent usually fails with the first. */
const quotedErrorsMax = 10;

export interface Replay {
  /** The steps to run again, those of children first. */
  readonly steps: readonly { job: string; replayed: Replayed; isOnlyTask: boolean }[];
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
  if (job.spec.gang) return undefined;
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
  return { steps: first.steps, isFutile, ...(found.length < tasks.length && { share }) };
}

/** The same for the held tasks of an unfinished job. */
export async function replayOfHeld(master: Master, job: Source): Promise<Replay | undefined> {
  const tasks = master.loop.peek(({ jobs }) => {
    const live = jobs.get(job.number);
    const all = Uint32Array.from({ length: live?.steps ? live.tasks.count : 0 }, (_, task) => task);
    return all.filter((task) => live && isHeld(live, task));
  });
  const replay = await replayOf(master, job, tasks);
  return replay && { ...replay, isHeld: true };
}

async function replayOfTask(
  master: Master,
  { id, number }: Source,
  task: number,
  isOnlyTask: boolean,
): Promise<Replay | undefined> {
  const { archive } = master;
  const records = await archive.steps(number, task, 0);
  // An undone task starts over.
  if (records.some(({ type }) => type === "undo")) return undefined;
  const failure = await tracedFailure(master, number, task, records);
  const replayed = replayedIn(records, failure);
  const steps = replayed ? [{ job: id, replayed, isOnlyTask }] : [];
  const isFutile = replayed?.isCause === true;
  for (const record of failure ? recordsForRetry(records) : []) {
    if (record.type !== "invoked") continue;
    const runs = await runsOf(master, record).catch(unlessGone);
    const last = runs.at(-1);
    // The error of a child names its job.
    if (last?.state !== "failed" || !runs.some((run) => failure?.text.includes(run.id))) continue;
    const below = await replayOf(master, last, await failedTasks(archive, last.number));
    if (below) return { steps: [...below.steps, ...steps], isFutile: isFutile || below.isFutile };
  }
  return replayed && { steps, isFutile };
}

/** What a plain retry of this task would replay, leaving aside its children's steps. */
export async function replayedBy(
  master: Master,
  job: number,
  task: number,
): Promise<Replayed | undefined> {
  const records = await master.archive.steps(job, task, 0);
  return replayedIn(records, await tracedFailure(master, job, task, records));
}

async function tracedFailure(
  master: Master,
  job: number,
  task: number,
  records: readonly StepRecord[],
): Promise<Failure | undefined> {
  const failure = await failureOf(master.archive, job, task);
  // Only a recorded error could be blamed in place of a child.
  if (!failure || !records.some(({ type }) => type === "error")) return failure;
  for (const record of unfinishedInvokes(records).filter(isOfSubmit)) {
    for (const run of await runsOf(master, record).catch(unlessGone))
      if (await stemsFrom(master, failure, run)) return { ...failure, isOfChild: true };
  }
  return failure;
}

/** Whether the error names this run of a child, or quotes one of its first errors. */
async function stemsFrom({ archive }: Master, { text }: Failure, run: Run): Promise<boolean> {
  if (run.state !== "failed") return false;
  if (text.includes(run.id)) return true;
  for (const task of (await failedTasks(archive, run.number)).subarray(0, quotedErrorsMax)) {
    const own = await failureOf(archive, run.number, task);
    if (own?.message && text.includes(own.message)) return true;
  }
  return false;
}

/** The plan refuses a retry that needs such a child. */
function unlessGone(error: unknown): never[] {
  if (error instanceof SkeinError && error.code === "archive_gone") return [];
  throw error;
}

/** `retry` is the id of the job that has taken the place of `source`, if there is one yet. */
export function replayWarning(replay: Replay, source: string, retry = source): string {
  const { steps, isFutile, share } = replay;
  const sentences = steps.map(({ job, replayed, isOnlyTask }) => {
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
    return `Its child ${shortId(job)} ${replayed.what}. ${remedy}`;
  });
  if (isFutile)
    sentences.unshift("Unless its code has changed, the retry is expected to fail again.");
  if (share) sentences.push(`This affects ${share} tasks.`);
  return sentences.join(" ");
}

/** A recovery creates no such retry, which could also run other branches after a compensation. */
export function refuseFutile(replay: Replay, { id }: Source): SkeinError {
  const anyway = `To replay it anyway, use \`skein job retry ${shortId(id)}\`.`;
  return new SkeinError("conflict", `${replayWarning(replay, id)} ${anyway}`);
}
