// Decides a submit. It may be a duplicate request, a new job, a new child, a child that an earlier attempt created, or
// a job whose unique name is taken.

import { limits } from "../../protocol/limits.ts";
import type { JobSpec } from "../../protocol/model.ts";
import { stepLabel } from "../../protocol/model/steps.ts";
import { memberOf } from "../batching/members.ts";
import { unfollowForChild } from "../settling/unkeyed-jobs.ts";
import { withInputKeys } from "./input-keys.ts";
import { findKey } from "./keys.ts";
import { stopJob } from "./stop.ts";
import { checkJob, createJob, type EarlierRuns, type SubmitRequest } from "./create.ts";
import { present } from "../invariants.ts";
import { checkDelayMax, debounced, isOverdue } from "../flows/debounce.ts";
import { checkUniqueScope, namesakesOf, withUniqueScope } from "../flows/unique.ts";
import { withFormerKey } from "../apps/former-keys.ts";
import { withDeclaredKey, withDeclaredOrderedKey } from "../apps/retry-keys.ts";
import type { Actor } from "../audit.ts";
import { isOfApp } from "../flows/families.ts";
import { refuse, type Answer, type Refusal } from "../refusal.ts";
import type { Job, State } from "../state.ts";
import { emit, type Turn } from "../turn.ts";
import type { Parent } from "../flows/flow.ts";
import { recordChild, recordDetached } from "../flows/child-records.ts";
import { attemptOver, checkChild, childSpec, runningJob } from "../flows/children.ts";
import { findChild, isClaimable, isInvoke, isUnsuccessful } from "../flows/claims.ts";
import { stepBody, type Match } from "../flows/claims.ts";
import { checkWait, lendFor, unrelatedWait } from "../flows/wait.ts";
import { causeOfChild, withCause } from "../steps/causes.ts";
import { addRecords } from "../steps/record.ts";
import { enqueue } from "../ids/enqueue.ts";
import { isAwaited } from "../undos/status.ts";
import { awaitedKeyOf } from "../settling/key-checks.ts";
import { checkOwnTask } from "../apps/scope.ts";
import { blocksReplacement, replacedChild } from "../settling/replacements.ts";
import { inheritedTenant, senderOf } from "../tenancy/inheritance.ts";
import { checkNamesakes } from "../tenancy/shared-names.ts";

export type Submitted = Answer<{ job: number; isNew: boolean; skipped?: true }>;

export function submit(
  turn: Turn,
  request: SubmitRequest & { readonly actor?: Actor | undefined },
): Submitted {
  const { parent, key } = request;
  const { state } = turn;
  const foreign = checkOwnTask(state, request.actor?.scope?.app, request.spec);
  if (foreign) return foreign;
  const job = parent && runningJob(state, parent);
  if (parent && !job) return refuseParent(state, parent);
  const known = key === null ? null : findKey(state, key);
  if (known?.ok === false) return known;
  if (request.enqueued && !known) {
    const retriesChild = parent && job && request.enqueued.retries !== undefined;
    return enqueue(turn, request, request.enqueued, (_, timed) =>
      retriesChild ? submitFrom(turn, timed, job, parent) : submitJob(turn, timed),
    );
  }
  if (!parent || !job || job.spec.serves) {
    return known ? { ...known, isNew: false } : submitJob(turn, request);
  }
  const answer = known ? { ...known, isNew: false } : submitFrom(turn, request, job, parent);
  if (!answer.ok || !parent.waits) return answer;
  const refusal = checkWait(state, job, parent.task, answer.job);
  if (!refusal) lendFor(turn, job, parent, answer.job);
  return refusal ?? answer;
}

function refuseParent(state: State, parent: Parent): Refusal {
  if (!memberOf(state, { number: parent.job }, parent.task)) return attemptOver(parent);
  const hint = "Enqueue the job, or submit it from a task that invokes the batch task.";
  return refuse("invalid", "A task that runs in batches cannot have children.", { hint });
}

/** Decides a submit that a running task has sent. */
function submitFrom(turn: Turn, request: SubmitRequest, job: Job, parent: Parent): Submitted {
  const mayRunAlone = mayStandAlone(turn.state, job, request);
  if (parent.outlive) {
    if (parent.waits && !mayRunAlone) return unrelatedWait("a job with `detached`");
    const detached = submitJob(turn, { ...request, sender: senderOf(job, parent) });
    if (detached.ok) recordDetached(turn, parent, detached.job);
    return detached;
  }
  const step = request.spec.labels[stepLabel];
  const named =
    step === undefined
      ? parent
      : { ...parent, body: stepBody(step), work: undefined, step: undefined };
  const match = findChild(turn.state, job, named);
  if (!match && parent.isClaimOnly)
    return refuse("replay_diverged", "The task has no earlier child with this input.");
  const answer = match
    ? submitAgain(turn, request, { ...match, job, parent: named })
    : addChild(turn, request, job, named);
  // Without an idempotency key, each attempt would create another job.
  const runsAlone = !answer.ok && !answer.lookUp && mayRunAlone && request.key?.kind === "user";
  return runsAlone ? submitJob(turn, request) : answer;
}

/** A command may wait for a job that is not its child (F7), unless an ordered key could make that wait deadlock. */
function mayStandAlone(state: State, job: Job, { spec, parts, open }: SubmitRequest): boolean {
  if (job.spec.code.kind !== "command") return false;
  const keyed = withInputKeys(spec, parts, open);
  return awaitedKeyOf(state, keyed.ok ? keyed.spec : spec) === undefined;
}

interface Claim extends Match {
  readonly job: Job;
  readonly parent: Parent;
}

/** Handles a submit that repeats an earlier one. It returns the existing child, a finished run of it, or a new run (F2). */
function submitAgain(turn: Turn, request: SubmitRequest, claim: Claim): Submitted {
  const { job, parent, record, child } = claim;
  const first = present(record.first ?? child?.id, "the first run of a child");
  // The child is from before level 10, or a worker before 0.10.0 submitted it.
  if (record.first === undefined || (record.step === undefined && parent.step !== undefined))
    recordChild(turn, job, parent, { first, inParts: record.inParts });
  if (child && isClaimable(job, parent.task, claim))
    return claimRun(turn, request, claim, { child: child.number });
  const { earlier } = request;
  if (earlier?.first !== first || earlier.term !== turn.term) {
    const lookUp = { first, final: record.final };
    return refuse("stalled", `The runs of job ${first} are being looked up.`, { lookUp });
  }
  if (!earlier.spec) return claimRun(turn, request, claim, { child: earlier.run, first });
  return continueChild(turn, { ...request, spec: earlier.spec }, claim, earlier);
}

function claimRun(
  turn: Turn,
  { key }: SubmitRequest,
  { job, parent: { task, attempt } }: Claim,
  run: { readonly child: number; readonly first?: string },
): Submitted {
  emit(turn, { kind: "claimed", v: run.first ? 2 : 1, job: job.number, task, attempt, ...run });
  if (key) emit(turn, { kind: "keyNoted", v: 1, job: run.child, key, skipped: false });
  return { ok: true, job: run.child, isNew: false };
}

/** The new run stays open until the leader has added the progress of the earlier ones. */
function continueChild(
  turn: Turn,
  request: SubmitRequest,
  { job, parent }: Claim,
  { run, all = [] }: EarlierRuns,
): Submitted {
  const { state } = turn;
  // The last run may have been cancelled while it was itself waiting for the undo of an earlier one.
  const follows = all
    .flatMap((number) => state.jobs.get(number) ?? [])
    .findLast((one) => blocksReplacement(state, one));
  const spec = { ...request.spec, ifClientGone: "cancel" } as const;
  const held = { ...request, spec, open: true };
  const answer = createChild(turn, held, job, { parent, inParts: request.open, follows });
  if (!answer.ok) return answer;
  emit(turn, { kind: "jobRetried", v: 1, job: run, by: request.id });
  return { ...answer, isNew: false };
}

function addChild(turn: Turn, request: SubmitRequest, job: Job, parent: Parent): Submitted {
  const { state } = turn;
  const inParts = request.open;
  // A new child arrives with an origin only if it is invoked.
  const step = request.spec.origin && request.spec.labels[stepLabel];
  const ifClientGone = inParts ? "cancel" : "close";
  const spec =
    step === undefined
      ? withCause(request.spec, causeOfChild(job, parent, inParts))
      : ({ ...request.spec, ifClientGone } as const);
  const follows = replacedChild(state, job, parent);
  const answer = createChild(turn, { ...request, spec }, job, { parent, inParts, follows });
  if (!answer.ok) return answer;
  recordChild(turn, job, parent, { first: request.id, inParts });
  // The attempt may end before it records its wait, and a retry of the parent must still find the child (Q14).
  if (step !== undefined && spec.retryOf === null) {
    const records = [{ type: "invoked", name: step, value: request.id }] as const;
    addRecords(turn, { job: job.number, task: parent.task, records });
  }
  return answer;
}

interface Birth {
  readonly parent: Parent;
  readonly inParts: boolean;
  /** The job whose undos the child must wait for. */
  readonly follows: Job | undefined;
}

function createChild(turn: Turn, request: SubmitRequest, job: Job, birth: Birth): Submitted {
  const { state } = turn;
  const { parent, inParts, follows } = birth;
  const { task, attempt, body } = parent;
  const keyed = withInputKeys(request.spec, request.parts, request.open);
  if (!keyed.ok) return keyed;
  const spec = childSpec(state, withCurrentKey(state, keyed.spec, request), job, parent);
  const asChild = { ...request, spec };
  makeRoom(turn, job, parent, spec);
  if (spec.concurrency?.hold) unfollowForChild(turn, spec);
  const unfit = checkChild(state, spec, job, parent);
  if (unfit && mayStandAlone(state, job, request)) {
    const message = `This job cannot be a child of the command that submits it. ${unfit.message}`;
    const hint =
      "Give it a --key. It then runs as an independent job, which the command's next attempt finds again.";
    return refuse(unfit.code, message, { hint });
  }
  const refusal = unfit ?? checkJob(turn, asChild);
  if (refusal) return refusal;
  const child = createJob(turn, asChild, follows && [follows]);
  emit(turn, { kind: "childAdded", v: 1, job: job.number, task, attempt, child, body, inParts });
  return { ok: true, job: child, isNew: true };
}

/** The failed children of earlier attempts must not keep a task from creating others. */
function makeRoom(turn: Turn, job: Job, { task, attempt }: Parent, { firstRun }: JobSpec): void {
  const all = job.flow?.families.get(task)?.children;
  if (attempt === 1 || !all || all.size < limits.childrenMax) return;
  const children: number[] = [];
  for (const [number, record] of all) {
    // A new run of an earlier child is exempt from the limit, so it does not evict children that may still be claimed.
    if (isInvoke(record) || record.final || (firstRun && !record.continuedBy)) continue;
    const child = turn.state.jobs.ifUnpacked(number);
    if (!child || isAwaited(turn.state, child) || blocksReplacement(turn.state, child)) continue;
    if (record.attempt < attempt && isUnsuccessful(child)) children.push(number);
  }
  if (children.length > 0)
    emit(turn, { kind: "childrenLeft", v: 1, job: job.number, task, children });
}

/** A job without a parent. */
function submitJob(turn: Turn, given: SubmitRequest): Submitted {
  const keyed = withInputKeys(given.spec, given.parts, given.open);
  if (!keyed.ok) return keyed;
  const { state } = turn;
  const alone = keyed.spec.childOf ? withoutParent(keyed.spec) : keyed.spec;
  const tenant = given.sender && inheritedTenant(alone, given.sender);
  const owned = tenant === undefined ? alone : Object.assign({}, alone, { tenant });
  const mayHaveKey = owned.concurrency !== null || owned.retryOf !== null;
  const current = mayHaveKey
    ? withCurrentKey(state, withDeclaredOrderedKey(state, owned, given.parts), given)
    : owned;
  const spec = withUniqueScope(state, current);
  const request = spec === given.spec ? given : { ...given, spec };
  const misused = checkDelayMax(spec) ?? (spec.uniqueScope && checkUniqueScope(state, spec));
  if (misused) return misused;
  if (spec.unique !== undefined) return submitUnique(turn, request);
  return checkJob(turn, request) ?? { ok: true, job: createJob(turn, request), isNew: true };
}

/** After a deploy, a job must share its key with both the later and the earlier jobs of its task. */
function withCurrentKey(state: State, spec: JobSpec, { parts }: SubmitRequest): JobSpec {
  return withFormerKey(state, withDeclaredKey(state, spec, parts));
}

/** If unfinished jobs have the same unique name, the new job is skipped, replaces them, or waits for them. */
function submitUnique(turn: Turn, request: SubmitRequest): Submitted {
  const { spec, key, id } = request;
  const earlier = namesakesOf(turn.state, spec);
  const newest = earlier.at(-1);
  if (newest && spec.overlap === "skip") {
    const foreign = checkNamesakes(spec, [newest]);
    if (foreign) return foreign;
    if (key) emit(turn, { kind: "keyNoted", v: 1, job: newest.number, key, skipped: true });
    return { ok: true, job: newest.number, isNew: false, skipped: true };
  }
  const refusal = checkJob(turn, request);
  if (refusal) return refusal;
  const follows = spec.overlap === "replace" ? [] : toFollow(turn, earlier);
  const replaced = earlier.filter((other) => !follows.includes(other));
  const foreign = checkNamesakes(spec, replaced);
  if (foreign) return foreign;
  for (const other of replaced) {
    const forbidden = checkMayReplace(turn.state, request, other);
    if (forbidden) return forbidden;
    if (!needsSuccessOf(spec, other)) continue;
    const message = `This job would replace job ${other.id}, which it depends on, so neither would run.`;
    return refuse("conflict", message, { hint: "Give the two jobs different unique names." });
  }
  for (const other of replaced) stopJob(turn, other.number, "replaced", id);
  const bounded = debounced(turn, spec, newest === replaced.at(-1) ? newest : undefined);
  const created = bounded === spec ? request : { ...request, spec: bounded };
  return { ok: true, job: createJob(turn, created, follows), isNew: true };
}

/**
 * Returns the earlier jobs that the new job waits for instead of replacing them.
 * Several jobs may have begun, if their scopes differ. An overdue job behind a running one can still be replaced, because
 * its replacement starts just as soon.
 */
function toFollow(turn: Turn, earlier: readonly Job[]): Job[] {
  const [oldest] = earlier;
  const begun = earlier.filter(hasBegun);
  return oldest && begun.length === 0 && isOverdue(turn, oldest) ? [oldest] : begun;
}

/** The task token of a job outside any app may not cancel the jobs of other submitters, not even by replacing them (U6). */
function checkMayReplace(
  state: State,
  { spec, parent, actor }: SubmitRequest & { readonly actor?: Actor | undefined },
  other: Job,
): Refusal | undefined {
  const sender = state.jobs.get((parent ?? actor?.taskToken)?.job ?? 0);
  if (other.spec.by === spec.by || !sender || isOfApp(state, sender)) return undefined;
  const message = `This job would replace job ${other.id} of another submitter, which only the task token of an app's task may do.`;
  return refuse("forbidden", message, {
    hint: 'Use a token from `skein token create NAME --role producer`, or uniqueScope "submitter".',
  });
}

function hasBegun({ startedWall }: Job): boolean {
  return startedWall !== 0;
}

function needsSuccessOf({ after }: JobSpec, { id }: Job): boolean {
  return after.some(({ job, on }) => job === id && on !== "ended");
}

/** A retry repeats the spec of a job, which may have been a child. */
function withoutParent({ childOf: _childOf, ...spec }: JobSpec): JobSpec {
  return spec;
}
