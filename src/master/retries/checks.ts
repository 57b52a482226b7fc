// Decides whether a retry may run. An obstacle always causes a refusal. A risk causes a refusal unless the request names
// this job and has `force`, in which case it becomes a warning (Q26). A bulk retry is also refused if it is certain to
// fail again (Q15).

import type { Refusal } from "../../core/refusal.ts";
import type { RetryMode } from "../../core/steps/retry-plan.ts";
import { shellWord } from "../../text/shell/command-line.ts";
import { incompleteJob, SkeinError } from "../../protocol/errors.ts";
import { limits } from "../../protocol/limits.ts";
import { shortId } from "../../text/format.ts";
import type { Bearer } from "../access/bearer.ts";
import { toError } from "../deciding/loop/propose.ts";
import { ancestorsOf, resumedChildrenOf, type Lineage } from "../lineage/lineage.ts";
import { failedTasks } from "../lineage/load.ts";
import { verdict, type Risk } from "../lineage/verdict.ts";
import type { JobJson } from "../storage/archive/job-json.ts";
import type { Master } from "../wiring/parts.ts";
import { jobIsGone } from "../storage/store-error.ts";
import { risksOfBatchKeys } from "./batch-keys.ts";
import { leftBranchesOf, risksOfBranches } from "./branches.ts";
import { loadForRetry } from "./findings.ts";
import { lostRetryWarning } from "./lost-retries.ts";
import { planRetry, type RetryPlan } from "./plan.ts";
import { Repeats } from "./repeats.ts";
import { heldTasksToCheck, refuseFutile, replayOf, replayWarning, type Replay } from "./replays.ts";
import { checkChildren } from "./runs.ts";
import { producerWaitMs, StillStopping } from "./stopping.ts";

export interface RetryChecks {
  readonly mode: RetryMode;
  readonly again?: boolean | undefined;
  readonly force?: boolean | undefined;
  readonly isBulk?: boolean | undefined;
  /** The request has been accepted before, and resumes its job. */
  readonly isRepeat?: boolean;
  readonly actor?: Bearer;
  /** Set for a retry by the caller's id. A task may use a producer instead of its task token. */
  readonly caller?: "producer" | "task" | undefined;
  readonly loaded?: { readonly lineage?: Lineage } | undefined;
}

export interface CheckedRetry {
  readonly plan: RetryPlan;
  readonly mode: RetryMode;
  /** The risks that `force` has accepted. */
  readonly risks: readonly Risk[];
  readonly replaces?: readonly number[];
  readonly replay?: Replay | undefined;
}

/** @throws StillStopping or SkeinError */
export async function planAndCheck(
  master: Master,
  source: JobJson,
  request: RetryChecks,
): Promise<CheckedRetry> {
  if (source.incomplete) throw incompleteJob("conflict", source);
  const tasks = await tasksToRetry(master, source, request);
  const lineage = request.loaded?.lineage ?? (await loadForRetry(master, source));
  const isOfUndo = ancestorsOf(lineage).some(({ isAboveUndo }) => isAboveUndo);
  // With new keys, an undo or its child would refund twice.
  const keepsKeys = isOfUndo && request.mode.kind === "fromStart";
  const mode: RetryMode = keepsKeys ? { kind: "fromStart", keepsKeys } : request.mode;
  // The job that a repeat resumes has passed these checks, and may have begun to retry the children.
  if (request.isRepeat)
    return { plan: await planRetry(master, source, tasks, mode), mode, risks: [] };
  const judge = () => judgeRetry(master, source, lineage, { ...request, mode });
  const early = judge();
  if (early.refusal && !early.isOwed) throw toError(early.refusal);
  // The plan waits for a cancelled attempt, whose report may show that it has not started and needs no undo.
  const plan = await planRetry(master, source, tasks, mode).catch((error: unknown) => {
    // Do not wait if the retry is certain to be refused afterward.
    if (error instanceof StillStopping) requireForce(source, early.risks, request);
    throw error;
  });
  if (early.refusal) throw errorOfOwedUndo(source, early.refusal, request);
  const ofChildren = await checkChildren(master, plan, lineage);
  const otherRun = early.risks.find((risk) => risk.otherRun)?.otherRun;
  const ofOtherRun = otherRun ? await Repeats.ofOtherRun(master, source, otherRun) : [];
  const ofBatches = await risksOfBatchKeys(master, source, tasks);
  const late = judge();
  if (late.refusal) throw toError(late.refusal);
  const risks = [...risksOfPlan(plan), ...ofChildren, ...ofBatches, ...late.risks, ...ofOtherRun];
  requireForce(source, risks, request);
  const keepsChildren = mode.kind === "resume" || mode.kind === "from";
  const replaces = keepsChildren ? [] : unsuccessfulChildrenOf(lineage);
  const replays = mode.kind !== "from" && mode.kind !== "fromStart" && plan.origin;
  const replay = replays ? await replayOf(master, source, tasks) : undefined;
  if (replay?.isFutile && request.isBulk) throw refuseFutile(replay, source);
  return { plan, mode, risks, replaces, replay };
}

/** Throws as a bulk retry would once all its undos had succeeded. The refusals that need those are left to that retry. */
export async function checkAfterUndos(
  master: Master,
  source: JobJson,
  lineage: Lineage,
  { isUndone }: { readonly isUndone: boolean },
): Promise<void> {
  const request = { mode: { kind: isUndone ? "invoked" : "resume" }, isBulk: true } as const;
  const { refusal, isOwed, risks } = judgeRetry(master, source, lineage, request);
  if (refusal && !isOwed) throw toError(refusal);
  const positions = await failedTasks(master.archive, source.number);
  try {
    // Only this mode can be planned before the undos have succeeded.
    const plan = await planRetry(master, source, positions, { kind: "submitted", positions });
    risks.unshift(...risksOfPlan(plan));
    risks.push(...(await checkChildren(master, plan, lineage, { areUndosOwed: true })));
  } catch (error) {
    const isGone = error instanceof SkeinError && error.code === "archive_gone";
    if (!(error instanceof StillStopping) && !isGone) throw error;
  }
  requireForce(source, risks, request);
}

/** Held tasks are retried in place, so they need no plan. Returns the warnings. */
export async function checkHeld(
  master: Master,
  source: JobJson,
  request: Pick<RetryChecks, "force" | "isBulk"> & { readonly task?: number },
): Promise<string[]> {
  const tasks = heldTasksToCheck(master, source).filter((one) => one === (request.task ?? one));
  const branches = [];
  for (const task of tasks) {
    const records = await master.archive.steps(source.number, task, 0);
    branches.push(...(await leftBranchesOf(master, { job: source.number, task }, records)));
  }
  const risks = [...risksOfBranches(branches), ...(await risksOfBatchKeys(master, source, tasks))];
  requireForce(source, risks, { ...request, mode: { kind: "resume" } });
  const found = await replayOf(master, source, tasks);
  const replay = found && { ...found, isHeld: true };
  if (replay?.isFutile && request.isBulk) throw refuseFutile(replay, source);
  return [...risks.map(({ what }) => what), ...(replay ? [replayWarning(replay, source.id)] : [])];
}

/** The verdict on the lineage, with the risk of a lost retry. */
export function judgeRetry(
  master: Master,
  source: JobJson,
  lineage: Lineage,
  request: RetryChecks,
) {
  const { mode, actor } = request;
  const { refusal, isOwed, risks } = verdict(lineage, {
    kind: "retry",
    startsOver: mode.kind === "fromStart",
    overridesCancel: mode.kind === "fromStart" || mode.kind === "from",
    askedBy: actor?.taskToken?.job,
  });
  const lost = master.loop.peek((state) => lostRetryWarning(state, source));
  const ofLoss: Risk[] = lost
    ? [{ what: lost, check: "Verify that it did not run in the lost span." }]
    : [];
  return { refusal, isOwed, risks: [...risks, ...ofLoss] };
}

function risksOfPlan({ repeats, branches }: RetryPlan): Risk[] {
  return [...repeats, ...risksOfBranches(branches.filter(({ finalError }) => !finalError))];
}

function requireForce(
  source: JobJson,
  risks: readonly Risk[],
  request: RetryChecks & { readonly task?: number },
): void {
  if (risks.length === 0 || (request.force && !request.isBulk)) return;
  const said = (field: "what" | "check") =>
    [...new Set(risks.map((risk) => risk[field]))].join(" ");
  throw new SkeinError("conflict", said("what"), {
    hint: `${said("check")} To retry it anyway, use \`${commandOf(source, request)} --force\`.`,
    needsForce: true,
  });
}

function commandOf(
  { id }: JobJson,
  { mode, again, task }: RetryChecks & { readonly task?: number },
) {
  if (task !== undefined) return `skein task retry ${shortId(id)}/${task}`;
  const command = `skein job retry ${shortId(id)}`;
  if (mode.kind === "resume") return command;
  if (mode.kind !== "from") return `${command} ${again ? "--again" : "--from-start"}`;
  return `${command} --from ${shellWord(mode.from)}${mode.later ? ` --later ${mode.later}` : ""}`;
}

/** The only task of a named job may run again however it ended. */
export function isNamed({ spec, tasks }: Pick<JobJson, "spec" | "tasks">): boolean {
  return spec.code.kind === "app" && tasks === 1;
}

/** A job that starts over creates new children, so nobody needs to retry these (I20). They all go into one batch. */
function unsuccessfulChildrenOf(lineage: Lineage): number[] {
  return resumedChildrenOf(lineage)
    .filter(({ state, isRetried }) => (state === "failed" || state === "cancelled") && !isRetried)
    .slice(0, limits.sliceTasksMax)
    .map(({ number }) => number);
}

/** A task would repeat a `stalled` request forever (T6), although it may be the undo itself, or occupy its slot. */
function errorOfOwedUndo({ id }: JobJson, owed: Refusal, { actor, caller }: RetryChecks): Error {
  if (owed.code !== "stalled") return toError(owed);
  if (actor?.taskToken || caller === "task")
    return new StillStopping(id, { ...owed, code: "conflict" });
  return new StillStopping(id, owed, caller === "producer" ? producerWaitMs : limits.retryWaitMs);
}

async function tasksToRetry(
  { archive }: Master,
  source: JobJson,
  { again }: RetryChecks,
): Promise<Uint32Array> {
  const { id, state } = source;
  if (isNamed(source)) {
    if (state !== "succeeded" || again) return Uint32Array.of(0);
    const hint = `To rerun it from the beginning, use \`skein job retry ${id} --again\` or the \`again\` option.`;
    throw new SkeinError("conflict", `Job ${id} has succeeded.`, { hint });
  }
  const tasks = await failedTasks(archive, source.number);
  if (tasks.length > 0) return tasks;
  if ((await archive.job(source.number)).length === 0) throw jobIsGone();
  throw new SkeinError("conflict", `All tasks of job ${id} succeeded.`, {
    hint: "There is nothing to retry; submit a new job to run it again.",
  });
}
