// POST /v1/jobs/:job/retry: creates a new job from the inputs of the tasks that did not succeed (K3). A repeated
// request with the same key resumes the same job. If the job has not ended, its tasks that ask are retried in
// place instead (F9).

import { findKey } from "../../../core/jobs/keys.ts";
import { wholeSpec } from "../../../core/jobs/kinds.ts";
import { stepsLevel } from "../../../core/masters/feature-level.ts";
import { refuseVersion } from "../../../core/jobs/stop.ts";
import type { RequestKey } from "../../../core/entry.ts";
import type { Refusal } from "../../../core/refusal.ts";
import type { RetryMode } from "../../../core/steps/retry-plan.ts";
import { checkRetry } from "../../../core/undos/retries.ts";
import { incompleteJob, SkeinError } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import type { JobSpec } from "../../../protocol/model.ts";
import { count, listed } from "../../../protocol/text.ts";
import type { JobView } from "../../../protocol/views.ts";
import type { Bearer } from "../../access/bearer.ts";
import { readState, toError } from "../../deciding/loop/propose.ts";
import { withScheduled } from "../../workers/orders.ts";
import { retryAsking } from "./retry-asking.ts";
import type { ApiContext, Call } from "../http/handler.ts";
import { fromCommand, replayedBy } from "../records/replay-advice.ts";
import { resolveAfter } from "./dependencies.ts";
import { requestKey } from "./idempotency-key.ts";
import { checkArchived, jobIsGone, seeJob } from "./lookup.ts";
import { findOwnJob } from "./owner.ts";
import { traceSubmit, type TraceHeader } from "./submit-trace.ts";
import { checkCapacity, newJobId } from "./submit.ts";
import { jobView, specOfRow, viewOfRow } from "./view.ts";
import { locksOfLine, onlyRetryOf } from "./retry-named.ts";
import { refusalIfUndoOwed } from "./retrying/owed-undos.ts";
import { failedTasks, planRetry, type RetryPlan, type Source } from "./retrying/plan.ts";
import { checkChildren, checkParents, isIncomplete, isInvoked } from "./retrying/runs.ts";
import { producerWaitMs, StillStopping, whenStopped } from "./retrying/stopping.ts";
import { submitRetry, type PlaceInOrder } from "./retrying/submit-retry.ts";
import { ancestorsOf } from "../../storage/archive/job-ancestors.ts";
import { pagesOf } from "../../storage/archive/job-kin.ts";
import { checkNotReversed, refusalIfSuperseded } from "./retrying/superseded.ts";

interface RetrySource extends Source {
  readonly ended: boolean;
  readonly tasks: number;
  readonly hasChildren?: boolean;
}

export async function handleRetryJob(
  context: ApiContext,
  call: Call<"retryJob">,
): Promise<JobView> {
  const number = await findOwnJob(context, call);
  const { request, bearer: actor, body } = call;
  const keyOf: KeyOf = (scope, content) => requestKey({ request, own: undefined, scope, content });
  return retry(context, number, { ...body, actor, keyOf, trace: request.headers["traceparent"] });
}

/** Returns the request's idempotency key for a scope and content. */
export type KeyOf = (scope: string, content: Uint8Array) => RequestKey | null;

export interface RetryRequest extends NonNullable<Call<"retryJob">["body"]> {
  /** The new job belongs to whoever asks for the retry. */
  readonly actor: Bearer;
  readonly keyOf: KeyOf;
  /** The new job belongs to this request's trace, not to the failed job's. */
  readonly trace: TraceHeader;
  /** Set for a retry by the caller's id. A task may use a producer instead of its pass. */
  readonly caller?: "producer" | "task";
  /** Set in a bulk retry, which already holds the locks of the job. */
  readonly place?: PlaceInOrder;
  /** Called if the returned job is the retry that another request has created. */
  readonly onAlreadyRetried?: () => void;
}

export async function retry(
  context: ApiContext,
  number: number,
  request: RetryRequest,
): Promise<JobView> {
  const { master } = context;
  const mode = modeOf(request);
  checkCapacity(master, request.actor);
  const source = await sourceOf(context, number);
  if (source.spec.serves) throw toError(refuseVersion(source));
  if (mode.kind === "from" && !source.ended) {
    const message = `Job ${source.id} has not finished, and --from creates a new job.`;
    const hint =
      "Cancel it first, even if it is held. The retry keeps the steps before the one you specify.";
    throw new SkeinError("conflict", message, { hint });
  }
  const key = request.keyOf(`${source.spec.namespace} retry`, Buffer.from(`retry ${source.id}`));
  if (await retryAsking(master, { job: number, key, actor: request.actor })) {
    return seeJob(context, number, jobView, viewOfRow);
  }
  if (!source.ended) {
    throw new SkeinError("conflict", `Job ${source.id} has not finished.`, {
      // A cancel of the flow would lose the steps that have succeeded.
      hint: source.hasChildren
        ? "To retry a held child, retry the child's own job. Find it with `skein job list --children --filter asks:true`."
        : "Wait for it to finish, or cancel it first.",
    });
  }
  if (request.again && !isNamed(source)) {
    const message = `Job ${source.id} is not a named job, so only its failed tasks can be retried.`;
    throw new SkeinError("invalid", message, { hint: "Submit a new job." });
  }
  const create = () => retryEnded(context, source, { ...request, mode, key });
  const locked = async () => context.idLocks.holding(await locksOfLine(context, number), create);
  return whenStopped(context.clock, request.place ? create : locked);
}

/** For a dry run: throws what a bulk retry of the job would throw now, and changes nothing. */
export async function checkBulkRetry(
  context: ApiContext,
  number: number,
  fromStart: boolean | undefined,
): Promise<void> {
  const source = await sourceOf(context, number);
  // Its held tasks are retried in place.
  if (!source.ended) return;
  const old = await seeJob(context, number, jobView, viewOfRow);
  const checks = {
    mode: modeOf({ fromStart }),
    unlessSuperseded: true,
    isRepeat: false,
    isBulk: true,
  };
  await checkedPlan(context, source, old, checks).catch((error: unknown) => {
    // The retry would wait for that.
    if (!(error instanceof StillStopping)) throw error;
  });
  const spec = { ...source.spec, retryOf: source.id };
  const refusal = await readState(context.master, (state) => checkRetry(state, spec, true));
  if (refusal && refusal.code !== "stalled") throw toError(refusal);
}

async function sourceOf(context: ApiContext, number: number): Promise<RetrySource> {
  await checkArchived(context, number);
  return seeJob<RetrySource>(
    context,
    number,
    (job) => ({
      number,
      id: job.id,
      spec: wholeSpec(job),
      ended: job.ended !== "",
      tasks: job.tasks.count,
      hasChildren: Boolean(job.flow?.children),
    }),
    (row) => ({
      number,
      id: row.id,
      spec: specOfRow(row),
      ended: true,
      tasks: viewOfRow(row).tasks,
    }),
  );
}

function modeOf({ fromStart, again, from, later }: Partial<RetryRequest>): RetryMode {
  const startsOver = fromStart === true || again === true;
  if (from === undefined && later !== undefined) {
    const hint = "Specify the step with --from, or omit --later.";
    throw new SkeinError("invalid", "--later requires --from.", { hint });
  }
  if (from === undefined) return { kind: startsOver ? "fromStart" : "resume" };
  if (!startsOver) return { kind: "from", from, later };
  const message = `--from keeps the earlier steps, and ${again ? "--again" : "--from-start"} repeats them.`;
  throw new SkeinError("invalid", message, { hint: "Use only one of the two options." });
}

/** With new keys, an undo or its child would refund twice. */
function modeOfUndo({ mode, isBulk }: RetryChecks): RetryMode {
  if (mode.kind !== "fromStart") return mode;
  // In a bulk retry, the flag is meant for the undone jobs that the same filter matches.
  return isBulk ? { kind: "resume" } : { ...mode, keepsKeys: true };
}

/** The only task of a named job may run again however it ended. */
function isNamed({ spec, tasks }: RetrySource): boolean {
  return spec.code.kind === "app" && tasks === 1;
}

async function retryEnded(
  context: ApiContext,
  source: RetrySource,
  request: RetryRequest & { readonly mode: RetryMode; readonly key: RequestKey | null },
): Promise<JobView> {
  const { master } = context;
  const { key, actor, place, unlessSuperseded } = request;
  const see = (job: number) => seeJob(context, job, jobView, viewOfRow);
  const { term, isRepeat } = await readState(master, (state) => ({
    term: state.term,
    isRepeat: Boolean(key && findKey(state, key)),
  }));
  const old = await see(source.number);
  const earlier = await onlyRetryOf(context, old);
  if (earlier && !isIncomplete(old, earlier) && !(isRepeat && earlier.open)) {
    if (!isRepeat) request.onAlreadyRetried?.();
    return earlier;
  }
  const checks = { ...request, isRepeat, isBulk: place !== undefined };
  const { plan, mode, restarting, superseded } = await checkedPlan(context, source, old, checks);
  const hasKeys = master.loop.peek(({ featureLevel }) => featureLevel >= stepsLevel);
  // A second retry with the same keys would reuse them after the undo of the first.
  const mayBeUndone = source.spec.undo === true && plan.origin !== undefined;
  const isOfSubmits = plan.firstRun !== undefined || plan.submits.length > 0;
  const isOnly =
    isNamed(source) ||
    mayBeUndone ||
    isOfSubmits ||
    (hasKeys && (isInvoked(source) || plan.invokes.length > 0));
  const atWall = isNamed(source) ? 0 : undefined;
  // A job whose id was reused has none to pass on (I10).
  const callerId = old.idReusedBy === undefined ? (old.callerId ?? "") : "";
  const id = newJobId();
  const { spec, span } = traceSubmit(request.trace, specOfRetry(source.spec), id);
  span?.end();
  const submit = {
    kind: "submit",
    id,
    spec: { ...spec, by: actor.name },
    key,
    strictQueues: master.settings.strictQueues,
    enqueued: isOnly ? { callerId, term, atWall, retries: old.number } : undefined,
    actor,
    unlessSuperseded,
  } as const;
  context.receipts.noteFormerJob(old);
  const { job, skipped } = await submitRetry(context, plan, submit, place);
  const view = await see(job);
  if (skipped) throw nameIsTaken(view);
  const warnings = await warningsOf(context, view, { plan, mode, restarting });
  // The job exists now, so a failed read must not fail the request.
  warnings.push(...(await upstreamWarnings(context, source.spec).catch(() => [])));
  if (old.children && mode.kind !== "fromStart")
    warnings.push(...(await childWarnings(context, plan).catch(() => [])));
  if (superseded) warnings.unshift(superseded.message);
  return warnings.length > 0 ? { ...view, warnings } : view;
}

interface RetryChecks extends Pick<RetryRequest, "again" | "unlessSuperseded" | "caller"> {
  readonly mode: RetryMode;
  readonly isRepeat: boolean;
  readonly isBulk: boolean;
  readonly actor?: Bearer;
}

async function checkedPlan(
  context: ApiContext,
  source: RetrySource,
  old: JobView,
  request: RetryChecks,
) {
  const { master } = context;
  const { isRepeat, unlessSuperseded } = request;
  if (old.incomplete) throw incompleteJob("conflict", old);
  const tasks = await tasksToRetry(context, source, old, request);
  const ancestors = await ancestorsOf(master.archive, source.spec);
  if (!isRepeat) await checkNotReversed(master, source, ancestors);
  const superseded = isRepeat ? undefined : await refusalIfSuperseded(master, source, ancestors);
  if (superseded && unlessSuperseded) throw toError(superseded);
  const isOfUndo = ancestors.some(({ isAboveUndo }) => isAboveUndo);
  const mode = isOfUndo ? modeOfUndo(request) : request.mode;
  const plan = await planRetry(master, source, tasks, mode);
  // The job that a repeat resumes may have begun to retry the children.
  if (!isRepeat) await checkParents(master, source);
  const restarting = isRepeat ? [] : await checkChildren(master, plan);
  const owed = isRepeat ? undefined : await refusalIfUndoOwed(master, source);
  if (owed) throw errorOfOwedUndo(source, owed, request);
  return { plan, mode, restarting, superseded };
}

/** A task would repeat a `stalled` request forever (T6), although it may be the undo itself, or occupy its slot. */
function errorOfOwedUndo({ id }: Source, owed: Refusal, { actor, caller }: RetryChecks): Error {
  if (owed.code !== "stalled") return toError(owed);
  if (actor?.pass || caller === "task") return new StillStopping(id, { ...owed, code: "conflict" });
  return new StillStopping(id, owed, caller === "producer" ? producerWaitMs : limits.retryWaitMs);
}

async function tasksToRetry(
  { master: { archive } }: ApiContext,
  source: RetrySource,
  { id, state }: JobView,
  { again }: RetryChecks,
): Promise<Uint32Array> {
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

/** A retry is no scheduled run. It repeats old work, so it must not replace a newer job. */
function specOfRetry({ scheduled, ...spec }: JobSpec): JobSpec {
  // The work is still that of the time that was meant, and a command may depend on it.
  const code = scheduled ? withScheduled(spec.code, scheduled.wall) : spec.code;
  return { ...spec, code, ...(spec.unique !== undefined && { overlap: "skip" }) };
}

function nameIsTaken({ id, unique }: JobView): SkeinError {
  const message = `Job ${id} has the same unique name, ${JSON.stringify(unique)}, and has not finished.`;
  return new SkeinError("conflict", message, {
    hint: "Wait for it to finish, or cancel it first.",
  });
}

interface Retried {
  readonly plan: RetryPlan;
  readonly mode: RetryMode;
  /** The names of the tasks whose children will start over. */
  readonly restarting: readonly string[];
}

async function warningsOf(
  { master }: ApiContext,
  { id }: JobView,
  { plan: { source, tasks, origin, lostEvents }, mode, restarting }: Retried,
): Promise<string[]> {
  const replays = mode.kind === "resume" && tasks.length === 1 && origin && !source.spec.gang;
  // The job exists now, so a failed read must not fail the request.
  const replayed =
    replays &&
    (await replayedBy(master.archive, source.number, tasks[0] ?? 0).catch(() => undefined));
  return [
    mode.kind === "fromStart" &&
      origin &&
      "It is part of an undo, so it repeats its steps with the same keys.",
    lostEvents.length > 0 &&
      `It does not inherit the events that an undo may have reversed, and needs new ones: ${listed(lostEvents)}.`,
    replayed &&
      `It ${replayed.what}. If it fails again, use \`${fromCommand(id, replayed.name)}\`.`,
    restarting.length > 0 &&
      `Only workers older than 0.8.0 serve ${listed(restarting)}, so its unfinished invocations start over and repeat their steps.`,
    origin?.seed === "" &&
      `Its tasks have more than ${count(limits.retryGapsMax)} gaps between them, so ctx.stepKey throws in them.`,
  ].filter((text) => typeof text === "string");
}

/** A retry cannot claim a child from before level 10, or one that an older worker may have submitted in a step (F2). */
async function childWarnings(
  { master }: ApiContext,
  { source, tasks, knownSubmits: known }: RetryPlan,
): Promise<string[]> {
  const retried = new Set(tasks);
  const term = { kind: "is", field: "parent", not: false, values: [source.id] } as const;
  for await (const rows of pagesOf(master.archive, { terms: [term] })) {
    const child = rows.find((row) => {
      const spec = specOfRow(row);
      const mayRepeat = spec.childOf && retried.has(spec.childOf.task) && !isInvoked({ spec });
      return (
        mayRepeat && !known.has(spec.firstRun ?? row.id) && viewOfRow(row).counts.succeeded > 0
      );
    });
    if (!child) continue;
    return [
      `It cannot reuse children that a release before 0.10.0 has submitted, such as job ${child.id}. Unless a recorded step contains the submit, they run again with new step keys.`,
    ];
  }
  return [];
}

/** A retry has the old inputs, and a reference in them does not follow the retry of its job. */
async function upstreamWarnings(context: ApiContext, { after }: JobSpec): Promise<string[]> {
  const paired = after.filter(({ mode, on }) => mode === "each" && on !== "ended");
  const { archived } = await resolveAfter(context, paired, "leave out");
  return [...archived]
    .filter(([, state]) => state !== "succeeded")
    .map(
      ([id]) =>
        `Tasks that need a missing result of job ${id} will fail, even if that job is retried. Submit a new job with the results of that retry.`,
    );
}
