// POST /v1/enqueue: creates a job for each member whose caller's id has no job (I1), or, with `reuseId`, only an ended
// job (I10). All asynchronous work is done first, so that the members reach the loop together and in order. Usually there
// is none, because the filter of ids shows that the archive has never seen these ids (I2).

import { jobStateOf } from "../../../core/explain/job-status.ts";
import { roomForCall } from "../../../core/flows/flow.ts";
import { jobOfCaller } from "../../../core/ids/caller-ids.ts";
import { findKey } from "../../../core/jobs/keys.ts";
import { workOfNamedTask } from "../../../core/jobs/phases.ts";
import type { RequestKey } from "../../../core/jobs/request-key.ts";
import type { Submitted } from "../../../core/jobs/submit.ts";
import { checkPublisher } from "../../../core/topics/sharing.ts";
import { present } from "../../../core/invariants.ts";
import type { TaskTokenClaims } from "../../../protocol/access/token.ts";
import { IdConflict } from "../../../protocol/apps/id-conflict.ts";
import type { EnqueuedView } from "../../../protocol/routes/enqueue-routes.ts";
import { SkeinError, toProblem } from "../../../protocol/errors.ts";
import { awaitsRepair } from "../../../protocol/masters/archive-gaps.ts";
import { isEndState } from "../../../protocol/model.ts";
import { toError } from "../../deciding/loop/propose.ts";
import type { Sequence } from "../../deciding/loop/sequence.ts";
import { fullStorage } from "../../health/alerts/full-storage.ts";
import { confirmLead, dependsOnState, requireLead } from "../http/final-answers.ts";
import { JsonText, type ApiContext, type LinkedCall, type RouteResponse } from "../http/handler.ts";
import { IdLocks } from "../http/id-locks.ts";
import { blockedIfFull } from "../http/problems.ts";
import { isFromOwnClient, statusOfRejections } from "../http/rejections.ts";
import { requestSubmit, resolveAfter } from "../jobs/dependencies.ts";
import { checkReserve, newJobId } from "../jobs/submit.ts";
import { EnqueueTry } from "../resends/enqueue-try.ts";
import { commonSpecOf } from "./common-specs.ts";
import { earlierOutcome } from "./earlier-job.ts";
import { findArchived, foundOf, type FoundJob } from "./find.ts";
import { refuseIdsInGap } from "./ids-in-gap.ts";
import { retryableIfFreed, type LargeInput } from "./large-inputs.ts";
import { readMembers, type Member } from "./members.ts";
import { findEach, fitForBatch, liveJobOf, mayBeArchived } from "./messages.ts";
import { subscriberSpecs } from "./messages.ts";
import {
  changing,
  isForeign,
  isSameCall,
  judgeRepeats,
  withTenantSource,
  type Repeat,
} from "./repeats.ts";
import type { AppScope } from "../../../protocol/access/app-scope.ts";
import { checkNameScope, requireUpstreamInScope } from "../jobs/app-scope.ts";
import type { Answer, Sender, PendingEnqueue } from "./pending-enqueue.ts";
import { prepare, prepareMessage, runningJob, type Sending } from "./core-request.ts";

export async function handleEnqueue(
  context: ApiContext,
  call: LinkedCall<"enqueue">,
): Promise<RouteResponse<"enqueue">> {
  const { master, clock } = context;
  // A task may enqueue with an ordinary token, so only the core can distinguish new work from accepted work.
  checkReserve(master);
  context.poisoned.check(call.bytes);
  const all = readMembers(call.bytes, Math.floor(clock.wall()), context.memory);
  const { scope } = call.bearer;
  const checked = scope ? all.map((one) => inScope(context, scope, one)) : all;
  const members = checked.every(isChecked)
    ? checked
    : await Promise.all(checked.map(async (one) => one));
  const { bearer: actor, bytes, request } = call;
  // A member that repeats an id may be decided in a later round. The next request then waits for this one's end (I13).
  const onQueued = (count: number) => void (count === members.length && call.onQueued?.());
  const thisTry = EnqueueTry.of(context.receipts, call);
  const described = (answer: EnqueuedView, i: number) => {
    const [member, item] = [members[i], withTenantSource(context, answer, members[i])];
    if (member instanceof SkeinError || member?.topic === undefined) return item;
    // The jobs of a message may belong to other apps, and none of them stands for it.
    return { id: item.id, created: item.created, tenantFrom: item.tenantFrom };
  };
  // If this try has created every job, no later round and no confirmation of the lead can change the response.
  const onDecided: Sender["onDecided"] = (items) => {
    if (items.length === members.length && items.every(isCreated) && !thisTry?.createdBefore)
      call.respond?.({ items: items.map(described) });
  };
  const { traceparent } = request.headers;
  const sender = { actor, bytes, traceparent, thisTry, onQueued, onDecided };
  const term = await requireLead(context);
  master.loop.peek((state) => thisTry?.checkBody(state));
  const answers = await enqueueMembers(context, sender, members, term);
  if (answers.every(isAccepted)) return { items: answers.map(described) };
  const problemOf = (error: SkeinError) => toProblem(blockedIfFull(master, request, error));
  const items = answers.map((one, i) =>
    isAccepted(one) ? described(one, i) : { problem: problemOf(one) },
  );
  const errors = answers.filter((one) => one instanceof SkeinError);
  const status = statusOfRejections({ errors, items, isOwnClient: isFromOwnClient(request) });
  return new JsonText(JSON.stringify({ items }), status);
}

function isChecked(member: Member | SkeinError | Promise<unknown>): member is Member | SkeinError {
  return !(member instanceof Promise);
}

function isAccepted(answer: Answer): answer is EnqueuedView {
  return !(answer instanceof SkeinError);
}

function isCreated(answer: Answer | undefined): answer is EnqueuedView {
  return answer !== undefined && !(answer instanceof SkeinError) && answer.created;
}

/** This precedes the lookup of the caller's id, whose answer would reveal another app's job. */
function inScope(context: ApiContext, scope: AppScope, member: Member | SkeinError) {
  if (member instanceof SkeinError) return member;
  const { topic } = member;
  const foreign =
    topic && context.master.loop.peek((state) => checkPublisher(state, topic, scope.app));
  if (foreign) return toError(foreign);
  const outside = checkNameScope(context, scope, member.task);
  if (outside) return outside;
  const refs = member.own?.after?.map(({ job }) => job) ?? [];
  if (refs.length === 0) return member;
  return requireUpstreamInScope(context, scope, refs).then(() => member, asAnswer);
}

/** Answers each member once its job is durable. It creates jobs only in `term`. */
export async function enqueueMembers(
  context: ApiContext,
  sender: Sender,
  members: readonly (Member | SkeinError)[],
  term: number,
): Promise<Answer[]> {
  const fitted = [...members];
  for (const [i, one] of members.entries())
    if (!(one instanceof SkeinError) && one.topic) fitted[i] = fitForBatch(context.master, one);
  const answers = await answerMembers(context, sender, fitted, term);
  const counts = { created: 0, repeated: 0, refused: 0 };
  for (const one of answers) {
    counts[one instanceof SkeinError ? "refused" : one.created ? "created" : "repeated"]++;
  }
  const createdBefore = sender.thisTry?.createdBefore ?? 0;
  counts.created -= createdBefore;
  counts.repeated += createdBefore;
  // Only a new job shows that this master still leads. A successor may have deleted the jobs that it found, or may
  // know a task that it refused (L5).
  if (counts.created === 0 && (counts.repeated > 0 || answers.some(dependsOnState)))
    await confirmLead(context, term);
  context.master.metrics.enqueued(counts);
  return answers;
}

/** Of the members with one id, only the first is decided, and the others repeat its job. */
async function answerMembers(
  context: ApiContext,
  sender: Sender,
  members: readonly (Member | SkeinError)[],
  term: number,
): Promise<Answer[]> {
  const firsts = new Map<string, PendingEnqueue>();
  const entries = members.map((member, i) => {
    if (member instanceof SkeinError) return member;
    const wanted = pendingOf(member, i, sender);
    const known = firsts.get(wanted.name);
    if (!known) firsts.set(wanted.name, wanted);
    return known ?? wanted;
  });
  await answerAll(context, sender, [...firsts.values()], term);
  // An ended job does not satisfy a member with `reuseId`, so such a member is decided in a later round.
  const later = new Map<number, Member>();
  const twins = new Map<number, Repeat>();
  const answers = entries.map((entry, i) => {
    if (entry instanceof SkeinError) return entry;
    const [member, answer] = [members[i], present(entry.answer, "the response for a member")];
    const job = answer instanceof IdConflict ? entry.found : answer;
    if (entry.member === member || !member || member instanceof SkeinError) return answer;
    if (!job || job instanceof SkeinError) return answer;
    const found = { ...job, created: false };
    // The job of an earlier try may have ended since, but was the answer for both members.
    const wasFresh = job.created && Boolean(sender.thisTry?.createdBefore);
    if (member.reusesId && isEndState(job.state) && !wasFresh) later.set(i, member);
    else if (!job.skipped && (job !== answer || !isSameCall(member, entry.member)))
      twins.set(i, { member, found, hasCreated: () => job.created });
    return found;
  });
  if (twins.size > 0) {
    const judged = await judgeRepeats(context, [...twins.values()], sender.actor.taskToken);
    for (const [n, i] of [...twins.keys()].entries()) answers[i] = present(judged[n], "an answer");
  }
  if (later.size === 0) return answers;
  sender.thisTry?.nextRound();
  // The first round may have created jobs, so a failure must not be the response (I25).
  const own = await answerMembers(context, sender, [...later.values()], term).catch(asAnswer);
  for (const [n, i] of [...later.keys()].entries())
    answers[i] = own instanceof SkeinError ? own : present(own[n], "a later answer");
  return answers;
}

function pendingOf(member: Member, index: number, { thisTry }: Sender): PendingEnqueue {
  const { task, id: given } = member;
  const known = given === undefined ? thisTry?.nameAt(index) : IdLocks.nameOf({ task, id: given });
  const jobId = thisTry && known ? thisTry.mark(newJobId(), known) : newJobId();
  const id = given ?? jobId;
  const name = known ?? IdLocks.nameOf({ task, id });
  // oxfmt-ignore
  return { task, id, name, index, member, jobId, thisTry, upstream: undefined, reuses: 0, found: undefined, answer: undefined };
}

/** A repeat of a job in the state takes no lock, so many requests for the same id are not serialized. */
async function answerAll(
  context: ApiContext,
  sender: Sender,
  all: readonly PendingEnqueue[],
  term: number,
) {
  const live = inState(context, all);
  const rest = live.size === 0 ? all : all.filter((one) => !live.has(one));
  const names = rest.map(({ name }) => name);
  const deciding = context.idLocks.holding(names, (hasWaited) => {
    // The previous holder of the lock may have created some of these jobs.
    const repeats = hasWaited ? inState(context, rest) : noRepeats;
    return decideAll(context, sender, { all: rest, repeats, term });
  });
  await (live.size === 0
    ? deciding
    : Promise.all([deciding, answerRepeats(context, sender, live)]));
  // Their jobs have ended meanwhile.
  const open = all.filter(({ answer }) => !answer);
  if (open.length === 0) return;
  await answerAll(context, sender, open, term).catch((error: unknown) => {
    for (const one of open) one.answer ??= asAnswer(error);
  });
}

/**
 * Returns the members that repeat a job in the state. Among the other members, it answers those that have a receipt, and
 * marks those that take over an id.
 */
function inState({ master }: ApiContext, some: readonly PendingEnqueue[]): Set<PendingEnqueue> {
  const repeats = new Set<PendingEnqueue>();
  for (const one of some) {
    one.answer ??= master.loop.peek((state) => one.thisTry?.recall(state, one));
    if (one.answer) continue;
    const job = master.loop.peek((state) =>
      one.member.topic ? liveJobOf(state, one) : jobOfCaller(state, one.task, one.id),
    );
    const isReused =
      job && takesOver(one, foundOf(job)) && !isForeign(master, one.member, job.spec);
    one.reuses = isReused ? job.number : 0;
    if (job && one.reuses === 0) repeats.add(one);
  }
  return repeats;
}

/** The job that has the member's key was created by an earlier try of the same call. */
function takesOver(wanted: PendingEnqueue, job: FoundJob): boolean {
  const { reusesId, callKey } = wanted.member;
  if (!reusesId || !isEndState(job.state) || wanted.thisTry?.hasCreated(wanted, job.id))
    return false;
  return callKey === undefined || callKey !== job.callKey;
}

function conclude(wanted: PendingEnqueue, answer: Answer): void {
  const { thisTry } = wanted;
  wanted.answer =
    !thisTry || answer instanceof SkeinError ? answer : thisTry.conclude(wanted, answer);
}

interface Locked {
  readonly all: readonly PendingEnqueue[];
  /** The members whose jobs were created while they waited for the lock. */
  readonly repeats: ReadonlySet<PendingEnqueue>;
  readonly term: number;
}

const noRepeats: Locked["repeats"] = new Set();

/**
 * Decides all members, except for repeats whose jobs end in the meantime. No other request can create a job for these ids
 * while this runs.
 */
async function decideAll(
  context: ApiContext,
  sender: Sender,
  { all, repeats: live, term }: Locked,
) {
  const { master } = context;
  const isOpen = (one: PendingEnqueue) => !one.answer && !live.has(one);
  const unconfirmed = all.filter(
    (one) =>
      isOpen(one) &&
      one.reuses === 0 &&
      one.member.id !== undefined &&
      (one.member.topic ? mayBeArchived(master, one) : master.archive.mayHave(one)),
  );
  if (unconfirmed.length > 0) {
    const find = unconfirmed.some(({ member }) => member.topic) ? findEach : findArchived;
    await answerFrom(context, sender, unconfirmed, find(master, unconfirmed));
  }
  // The missing batches may have a job with the id (I2). Once they are lost permanently, nothing is gained by waiting.
  if (master.archive.lacks.length > 0 && awaitsRepair(master.repair.gaps))
    await refuseIdsInGap(context, all.filter(isOpen));
  const fresh = all.filter(isOpen);
  const dependent = fresh.filter(({ member }) => member.own?.after?.length);
  if (dependent.length > 0) await Promise.all(dependent.map((one) => findUpstream(context, one)));
  if (fresh.some(({ member }) => member.input.large)) await storeInputs(context, sender, fresh);
  const unanswered = fresh.filter(isOpen);
  let open = unanswered.length;
  const decided = new Promise<void>((resolve) => {
    if (open === 0) resolve();
    const done = () => {
      if (--open > 0) return;
      sender.onDecided?.(unanswered.map(({ answer }) => answer));
      resolve();
    };
    // The loop stops a sequence at its own refusals. These precede it, and must not affect the members before them.
    let stopped: Map<Sequence, SkeinError> | undefined;
    for (const wanted of all) {
      const { sequence } = wanted.member;
      if (isOpen(wanted)) {
        wanted.answer = sequence && stopped?.get(sequence);
        if (wanted.answer) done();
        else send(context, sender, wanted, { term, done });
      }
      const { answer } = wanted;
      if (sequence && answer instanceof SkeinError && !(answer instanceof IdConflict))
        (stopped ??= new Map()).set(sequence, answer);
    }
  });
  sender.onQueued?.(unanswered.length);
  await (live.size === 0 ? decided : Promise.all([decided, answerRepeats(context, sender, live)]));
}

/** The job that was seen in the state may not have been durable, and may have left since. */
async function answerRepeats(context: ApiContext, sender: Sender, live: Locked["repeats"]) {
  const repeats = [...live];
  await answerFrom(context, sender, repeats, findEach(context.master, repeats));
  for (const one of repeats) if (one.reuses === 0) one.answer ??= changing("was just removed");
}

/** Answers the members whose id is still held by a job. If the lookup fails, all members get its error. */
async function answerFrom(
  context: ApiContext,
  { actor, thisTry }: Sender,
  some: readonly PendingEnqueue[],
  finding: Promise<ReadonlyMap<PendingEnqueue, FoundJob | undefined>>,
): Promise<void> {
  const found = await finding.catch(asAnswer);
  if (found instanceof SkeinError) {
    for (const wanted of some) wanted.answer = found;
    return;
  }
  const repeats: (Repeat & { readonly wanted: PendingEnqueue })[] = [];
  for (const wanted of some) {
    const job = found.get(wanted);
    if (!job) continue;
    const asksToReuse = takesOver(wanted, job);
    if (asksToReuse && !isForeign(context.master, wanted.member, job)) {
      wanted.reuses = job.number;
      continue;
    }
    wanted.found = { id: wanted.id, jobId: job.id, created: false, state: job.state };
    const hasCreated = (jobId: string) => thisTry?.hasCreated(wanted, jobId) ?? false;
    if (asksToReuse) wanted.answer = new IdConflict(wanted, "tenant");
    else repeats.push({ wanted, member: wanted.member, found: wanted.found, hasCreated });
  }
  const answers = await judgeRepeats(context, repeats, actor.taskToken);
  for (const [i, { wanted }] of repeats.entries())
    conclude(wanted, present(answers[i], "the answer for a repeat"));
}

async function findUpstream(context: ApiContext, wanted: PendingEnqueue): Promise<void> {
  try {
    wanted.upstream = await resolveAfter(context, wanted.member.own?.after ?? []);
  } catch (error) {
    wanted.answer = asAnswer(error);
  }
}

/**
 * Stores the large inputs of those that may become jobs. A failure rejects the entire request, so that no small job
 * overtakes a large one. If the core then refuses or skips a job, its payload is freed like any unused upload.
 */
async function storeInputs(
  context: ApiContext,
  { actor }: Sender,
  some: readonly PendingEnqueue[],
): Promise<void> {
  const inputs: LargeInput[] = [];
  for (const wanted of some) {
    const { large } = wanted.member.input;
    if (!large || wanted.answer) continue;
    const spec = wanted.member.topic
      ? subscriberSpecs(context.master, wanted.member.topic, actor)
      : commonSpecOf(context.master, wanted.member, actor.name);
    wanted.answer =
      spec instanceof SkeinError ? spec : checkStorage(context, wanted.member, actor.taskToken);
    if (!wanted.answer) inputs.push(large);
  }
  if (inputs.length > 0) await context.master.relay.uploads.storeInputs(inputs);
}

/**
 * A large input is stored before the core can refuse its job. So while storage is full, such an input is accepted only
 * from a running task that has no backlog to wait for.
 */
function checkStorage(context: ApiContext, { task, sender }: Member, taskToken?: TaskTokenClaims) {
  const full = fullStorage(context.master);
  if (!full) return undefined;
  const from = taskToken?.job ?? (sender ? runningJob(context, sender) : undefined);
  const mayStore = context.master.loop.peek((state) => {
    const own = state.jobs.get(from ?? 0)?.spec;
    if (!own || own.serves) return false;
    const { ready, delayed } = workOfNamedTask(state, task).jobs;
    return own.task === task || ready + delayed === 0;
  });
  return mayStore ? undefined : toError(full.refusal);
}

function asAnswer(error: unknown): SkeinError {
  if (error instanceof SkeinError) return error;
  throw error;
}

function send(context: ApiContext, sender: Sender, wanted: PendingEnqueue, sending: Sending): void {
  const { master } = context;
  const { member } = wanted;
  const prepared = member.topic
    ? prepareMessage(context, sender, wanted, sending, member.topic)
    : prepare(context, sender, wanted, sending, commonSpecOf(master, member, sender.actor.name));
  if (prepared instanceof SkeinError) {
    wanted.answer = prepared;
    return sending.done();
  }
  const { request, from, endSpan } = prepared;
  const answered = (submitted: Submitted) => {
    endSpan?.();
    if (request.kind === "publish" && submitted.ok && submitted.isNew)
      master.metrics.published(request.topic);
    if (submitted.ok && from !== undefined) noteRoomFound(context, from);
    const finish = (answer: Answer) => {
      conclude(wanted, answer);
      if (sender.bytes) context.poisoned.note(sender.bytes, wanted.answer);
      sending.done();
    };
    const isOfTry = request.key !== null && !member.key;
    if (isUncompared(master, request, submitted)) finish(changing("has just changed"));
    else if (isOfTry && submitted.ok && !master.loop.peek(({ jobs }) => jobs.has(submitted.job)))
      void earlierOutcome(context, member.id, submitted).then(finish);
    else finish(answerOf(context, wanted, submitted));
  };
  const { sequence } = member;
  const bytes = member.input.part.bytes.length + 512;
  if (request.kind === "submit") requestSubmit(context, request, bytes, answered, sequence);
  else
    master.loop.request(
      request,
      bytes * request.enqueues.length,
      answered,
      sequence && { sequence },
    );
}

/**
 * Whether the core has found a job for an id that was free when the member was looked up. That happens if the journal
 * has rejected the batch that freed the id, and such a job may have any input or tenant (I26).
 */
function isUncompared(
  { loop }: ApiContext["master"],
  { key }: { readonly key: RequestKey | null },
  submitted: Submitted,
): boolean {
  if (!submitted.ok || submitted.isNew || submitted.skipped) return false;
  return key === null || !loop.peek((state) => findKey(state, key)?.ok);
}

/** A task that feeds a full queue is not stalled for as long as that queue drains (P12). */
function noteRoomFound({ master }: ApiContext, sender: number): void {
  master.loop.peek(({ jobs }) => {
    for (const { task, waits } of jobs.get(sender)?.flow?.families.values() ?? [])
      if (waits.has(roomForCall)) master.health.progress.noteProgress(sender, task);
  });
}

/** Call this inside the callback of the batch, while the state is durable. */
function answerOf({ master }: ApiContext, { id }: PendingEnqueue, submitted: Submitted): Answer {
  if (!submitted.ok) return retryableIfFreed(toError(submitted));
  const job = master.loop.peek(({ jobs }) => jobs.get(submitted.job));
  if (!job) return new SkeinError("stalled", "The job was just removed. Retry the request.");
  const view = { id, jobId: job.id, created: submitted.isNew, state: jobStateOf(job) };
  if (!submitted.skipped) return view;
  const earlier = job.callerId !== "" && { id: job.callerId, task: job.spec.task };
  return { ...view, skipped: true, ...earlier };
}
