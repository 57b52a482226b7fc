// Plans the retry of a job that has ended: its tasks, their keys and their records. Manual retries and those of
// children all begin here, so this also finds what they would repeat (Q25). The records are read again
// when the parts are made, since they may not fit in memory.

import { isTerminating } from "../../core/columns.ts";
import type { State } from "../../core/state.ts";
import { recordsOfGang } from "../../core/steps/copy.ts";
import { originOfRetry } from "../../core/steps/origin.ts";
import { allSteps } from "../../core/steps/steps.ts";
import { afterUndo, planTask, unfinishedInvokes } from "../../core/steps/retry-plan.ts";
import type { RetryMode, TaskRetry } from "../../core/steps/retry-plan.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { stepsLabel, type JobSpec, type Origin } from "../../protocol/model.ts";
import { isOfSubmit, stepLabel, type StepRecord } from "../../protocol/model/steps.ts";
import { count } from "../../text/format.ts";
import { readState, toError } from "../deciding/loop/propose.ts";
import type { Risk } from "../lineage/verdict.ts";
import type { JobJson } from "../storage/archive/job-json.ts";
import type { Master } from "../wiring/parts.ts";
import { checkLastRecords, checkUndoRecords, mayLackUndo } from "../records/retry-copy.ts";
import { wholeRecords } from "../records/whole-records.ts";
import { leftBranchesOf, type LeftBranch } from "./branches.ts";
import { Repeats } from "./repeats.ts";
import { StillStopping } from "./stopping.ts";
import { checkOwnUndos } from "../../core/undos/retries.ts";

/** The job that is retried. */
export interface Source {
  readonly number: number;
  readonly id: string;
  readonly spec: JobSpec;
}

export interface RetryPlan {
  readonly source: Source;
  /** The tasks that run again, ascending. */
  readonly tasks: Uint32Array;
  readonly origin: Origin | undefined;
  /** The `invoked` records of the children that the new job will retry. */
  readonly invokes: readonly StepRecord[];
  /** The same for the submitted children that it can claim, including those that have succeeded (F2). */
  readonly submits: readonly StepRecord[];
  /** Set if the job is itself a run of a submitted child. */
  readonly firstRun: string | undefined;
  /** The names of the events that it does not inherit, because an undo may have reversed them. */
  readonly lostEvents: readonly string[];
  /** What it repeats because it discards records. Only a forced retry of this very job may have any. */
  readonly repeats: readonly Risk[];
  /** The branches that its tasks have left behind (Q37). */
  readonly branches: readonly LeftBranch[];
  readonly releases: JobSpec["releases"];
  /** Returns undefined at once for a task without records. */
  recordsOf(task: number): Promise<readonly StepRecord[]> | undefined;
}

/** @throws StillStopping, or SkeinError if the mode does not fit or records are missing */
export async function planRetry(
  master: Master,
  source: JobJson,
  tasks: Uint32Array,
  mode: RetryMode,
): Promise<RetryPlan> {
  const { code, gang } = source.spec;
  const keeps = mode.kind !== "fromStart" && code.kind !== "command";
  const keepsKeys = (mode.kind !== "fromStart" || mode.keepsKeys) && code.kind !== "command";
  const undoing = await readState(master, (state) => {
    if (mode.kind === "from") checkFrom(source, tasks);
    if (keeps) checkReleased(state, source, tasks);
    return tasksWithUndo(state, source, mode);
  });
  const hasSteps = !gang && code.kind !== "command";
  const stepped = new Set(await master.archive.steppedTasks(source.number));
  const isInDoubt = !keeps && stepped.size > 0 && (await mayLackUndo(master, source.number));
  const planOf = (task: number) =>
    planOfTask(master, source, task, { mode, isUndone: isInDoubt || undoing.has(task) });
  const repeats = new Repeats(master, source);
  // Any other plan is refused if the archive may lack records.
  if (mode.kind === "fromStart" || gang) await repeats.addGap();
  const lostEvents = new Set<string>();
  const branches: LeftBranch[] = [];
  const renew: string[] = [];
  const children: StepRecord[] = [];
  const undone = new Set(undoing);
  const mayLack = keeps && hasSteps && master.archive.lacks.length > 0;
  if (mayLack) await checkUndoRecords(master, source);
  for (const task of tasks) {
    if (mayLack && (stepped.has(task) || code.kind === "app"))
      await checkLastRecords(master, source, task);
    if (!stepped.has(task) && mode.kind !== "from") continue;
    const plan = await planOf(task);
    renew.push(...plan.renew);
    if (plan.isUndone) undone.add(task);
    children.push(...unfinishedInvokes(plan.records));
    branches.push(...plan.branches);
    await repeats.addTask(task, plan.all, plan.records);
    for (const { type, name } of plan.isUndone ? plan.all : [])
      if (type === "event") lostEvents.add(name);
  }
  const invokes = children.filter((record) => !isOfSubmit(record));
  const { risks } = repeats;
  const positions = mode.kind === "submitted" ? mode.positions : undefined;
  return {
    source,
    tasks,
    origin: keepsKeys ? originOfRetry(source, tasks, renew, undone, positions) : undefined,
    invokes,
    submits: children.filter(isOfSubmit),
    firstRun: firstRunOf(source),
    lostEvents: [...lostEvents],
    repeats: risks,
    branches,
    releases: risks.length > 0 ? { batch: master.archive.added } : undefined,
    recordsOf: (task) =>
      stepped.has(task) ? planOf(task).then(({ records }) => records) : undefined,
  };
}

async function planOfTask(
  master: Master,
  source: Source,
  task: number,
  { mode, isUndone }: { readonly mode: RetryMode; readonly isUndone: boolean },
): Promise<TaskRetry & { readonly all: StepRecord[]; readonly branches: LeftBranch[] }> {
  const { code, gang } = source.spec;
  const found = await recordsIn(master, source, task, mode);
  const hasSteps = !gang && code.kind !== "command";
  const all = hasSteps ? found : recordsOfGang(found);
  const startsOver =
    isUndone || mode.kind === "fromStart" || all.some(({ type }) => type === "undo");
  const from = mode.kind === "from" ? mode.from : undefined;
  const branches =
    hasSteps && !startsOver
      ? await leftBranchesOf(master, { job: source.number, task }, all, from)
      : [];
  const errors = branches.flatMap(({ finalError }) => finalError ?? []);
  const plan = isUndone ? afterUndo : planTask([...all, ...errors], mode);
  if (!plan.ok) throw toError(plan);
  return { ...plan, all, branches };
}

/** The new run of a submitted child waits for the undos that are still owed, and any other retry is refused. */
function tasksWithUndo(state: State, { number, id }: Source, mode: RetryMode): Set<number> {
  const refusal = mode.kind === "submitted" ? undefined : checkOwnUndos(state, id);
  if (refusal) throw toError(refusal);
  const steps = [...allSteps(state.jobs.get(number) ?? {})];
  return new Set(steps.filter(({ undo }) => undo).map(({ task }) => task));
}

function firstRunOf({ id, spec: { firstRun, childOf, labels } }: Source): string | undefined {
  return firstRun ?? (childOf && !(stepLabel in labels) ? id : undefined);
}

/** The spec of the retry. Its hidden label is the stored marker that `retriesChildren` reads. */
export function plannedSpec(
  given: JobSpec,
  plan: Pick<RetryPlan, "source" | "origin" | "invokes" | "firstRun" | "releases">,
): JobSpec {
  const { source, origin, invokes, firstRun, releases } = plan;
  const { origin: _origin, childOf: _childOf, releases: _releases, ...spec } = given;
  const { [stepsLabel.name]: label, ...others } = spec.needs.required;
  // The retry has the old inputs, even if another version of the parent asks for it.
  const { parentRank, datesFrom } = source.spec;
  const required =
    invokes.length > 0 || needsStepsLabel(spec)
      ? { ...others, [stepsLabel.name]: stepsLabel.value }
      : others;
  return {
    ...(spec.keysFrom ? withKeysOf(source.spec, spec) : spec),
    ...((spec.batch ?? source.spec.batch) && batchOf(source.spec)),
    // The core recognizes a kind much faster if its fields are the same objects as last time.
    needs: required === others && label === undefined ? spec.needs : { ...spec.needs, required },
    retryOf: source.id,
    ...(origin && { origin }),
    ...(firstRun && { firstRun }),
    ...(releases && { releases }),
    ...(parentRank !== undefined && { parentRank }),
    ...(datesFrom !== undefined && { datesFrom }),
  };
}

/** A retry keeps the keys that came from its inputs, even if its parent has submitted it under another declaration (K18). */
function withKeysOf(source: JobSpec, { keysFrom, tenant, ...spec }: JobSpec): JobSpec {
  const ofTenant = keysFrom?.tenant ? source : { tenant, keysFrom };
  const ofKey = keysFrom?.key ? source : { concurrency: spec.concurrency, keysFrom };
  const [tenantFrom, keyFrom] = [ofTenant.keysFrom?.tenant, ofKey.keysFrom?.key];
  return {
    ...spec,
    ...(ofTenant.tenant !== undefined && { tenant: ofTenant.tenant }),
    concurrency: ofKey.concurrency,
    keysFrom: { ...(tenantFrom && { tenant: tenantFrom }), ...(keyFrom && { key: keyFrom }) },
  };
}

/** A retry takes no keys from its inputs, so it is grouped as its source was. */
function batchOf({ batch, batchKey }: JobSpec): Pick<JobSpec, "batch" | "batchKey"> {
  return { batch, batchKey };
}

/** A bundle's task with an undo has the label in any case, and so does that undo. */
function needsStepsLabel({ code, undo, undoOf }: JobSpec): boolean {
  return code.kind === "function" && Boolean(undo ?? undoOf);
}

/** Whether `plannedSpec` has marked the job as one that retries its children. */
export function retriesChildren({ retryOf, needs }: Pick<JobSpec, "retryOf" | "needs">): boolean {
  return retryOf !== null && stepsLabel.name in needs.required;
}

function checkFrom({ id, spec }: Source, tasks: Uint32Array): void {
  if (spec.gang || spec.code.kind === "command") {
    const what = spec.gang
      ? "a gang, whose retry repeats all steps"
      : "a command, which has no steps";
    throw new SkeinError("invalid", `Job ${id} is ${what}.`, { hint: "Retry it without --from." });
  }
  if (tasks.length <= 1) return;
  const message = `Job ${id} has ${count(tasks.length)} tasks to retry, and --from applies to a single task.`;
  throw new SkeinError("invalid", message, {
    hint: "Retry it without --from to keep their finished steps, or with --from-start to repeat them with new keys.",
  });
}

/** The attempt of a cancelled task may record a step until it is released (Q12). */
function checkReleased(state: State, { number, id }: Source, tasks: Uint32Array): void {
  const columns = state.jobs.get(number)?.tasks;
  if (!columns || columns.terminating === 0) return;
  const mayRecord = (task: number) => isTerminating(columns, task);
  if (tasks.some(mayRecord)) throw new StillStopping(id);
}

/** A retry from the start is the remedy for a gap in the archive, so it accepts incomplete records. */
async function recordsIn(master: Master, { number: job }: Source, task: number, mode: RetryMode) {
  if (mode.kind !== "fromStart") return wholeRecords(master, { job, task }, { after: 0, count: 0 });
  const rows = await master.archive.steps(job, task, 0);
  return rows.map(({ n: _n, wall: _wall, ...record }) => record);
}
