// POST /v1/jobs: submits a job. This is the hot path of every call that waits for its result. The part of the
// body that repeats is parsed only once (submit-body.ts). A waiting request subscribes inside the callback of
// its own batch, so it cannot miss the outcome.

import { hash, randomBytes } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import { rankedBody } from "../../../core/flows/claims.ts";
import type { SubmitRequest } from "../../../core/jobs/create.ts";
import { wholeSpec } from "../../../core/jobs/kinds.ts";
import { findKey } from "../../../core/jobs/keys.ts";
import type { Submitted } from "../../../core/jobs/submit.ts";
import type { Request } from "../../../core/machine.ts";
import type { Refusal } from "../../../core/refusal.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { clientKeyPrefix } from "../../../protocol/headers/own-headers.ts";
import type { Resume } from "../../../protocol/job-spec.ts";
import { limits } from "../../../protocol/limits.ts";
import { type JobSpec, environmentHash } from "../../../protocol/model.ts";
import { outsideSteps } from "../../../protocol/model/steps.ts";
import { age, shortId } from "../../../text/format.ts";
import type { JobView } from "../../../protocol/views.ts";
import type { Bearer } from "../../access/bearer.ts";
import { toError } from "../../deciding/loop/propose.ts";
import { fullStorage, storageRefusal } from "../../health/alerts/full-storage.ts";
import { stopsWork } from "../../storage/disk/usage-watch.ts";
import type { Master } from "../../wiring/parts.ts";
import { confirmLead, dependsOnState } from "../http/final-answers.ts";
import { JsonText, type ApiContext, type Call } from "../http/handler.ts";
import { requestSubmit, resolveAfter } from "./dependencies.ts";
import { requirePosixWorker, withoutLocal } from "./environment.ts";
import { isCreatedBy, markedId } from "../resends/marked-ids.ts";
import { keyOf } from "./idempotency-key.ts";
import { withFiles } from "../../../protocol/lines.ts";
import { toParts } from "./input-lines.ts";
import { awaitEnd, type JobWait } from "./long-poll.ts";
import { readJob } from "./lookup.ts";
import { requireKnown, securePayloads } from "./named-payloads.ts";
import { smallOutcomes } from "./small-outcomes.ts";
import { inputFieldsOf, withStoredFields } from "./stored-fields.ts";
import { readSubmit, type SubmitBody, type SubmitHead } from "./submit-body.ts";
import { traceSubmit, type TraceHeader } from "./submit-trace.ts";
import { jobView, specOfRow, viewOfRow } from "./view.ts";
import { invokeOf, retryInvoked } from "./retrying/invoked.ts";
import { awaitsProgress, startRun, submitWithRuns } from "./retrying/submitted.ts";
import { mayRepeatMap, unlessRepeated } from "./resuming/repeated-map.ts";
import { submitResume, type AcceptedJob } from "./resuming/submit-resume.ts";
import { workOf } from "./child-identity.ts";
import { resolveHead } from "./named-head.ts";
import { requireNewInScope } from "./app-scope.ts";
import { identifyingBytes } from "./identifying-bytes.ts";

/** A master of 0.11.0 would take a rank for another body. */
const rankLevel = 12;

/** A submit that came alone or in a group. */
export interface Submission extends SubmitBody {
  readonly bearer: Bearer;
  /** The request body that it would have as a single submit. */
  readonly bytes: Uint8Array;
  readonly idempotencyKey: unknown;
  readonly traceparent: TraceHeader;
  /** Its caller waits for the job's end. */
  readonly waits: boolean;
  /** Overrides the field of the spec, and is not part of what a repeat must match (K8). */
  readonly ifClientGone?: JobSpec["ifClientGone"] | undefined;
  /** As in `Parent`. A repeat need not match it either, because the children of earlier releases must still match. */
  readonly step?: string | undefined;
  readonly isClaimOnly?: boolean;
  readonly rank?: number | undefined;
  readonly receipt?: string | undefined;
}

export async function handleSubmit(context: ApiContext, call: Call<"submit">): Promise<JsonText> {
  const { bearer, bytes, request, query, reply } = call;
  const { "content-type": type, "idempotency-key": idempotencyKey, traceparent } = request.headers;
  const isLines = type?.includes("ndjson") ?? false;
  const body = readSubmit(bytes, isLines, bearer.name, call.claim);
  const { head, lines } = body;
  // The inputs are lines again, and the request may wait for a long time.
  call.claim.releaseJson();
  const { wait: ms = 0, ifClientGone = body.ifClientGone, step } = query;
  const submission = {
    head,
    lines,
    bearer,
    bytes,
    idempotencyKey,
    traceparent,
    waits: ms > 0,
    ifClientGone,
    step,
    isClaimOnly: query.claimOnly !== undefined,
    rank: query.rank,
    receipt: query.receipt,
  };
  return submit(context, submission, (accepted) =>
    answerOf(context, accepted, ms > 0 ? { ms, response: reply.raw } : undefined),
  );
}

/** Proposes a submit. Only inside `onAccepted` is the state durable, with no later change applied. */
export function submit<Answer>(
  context: ApiContext,
  submission: Submission,
  onAccepted: (accepted: AcceptedJob) => Answer | Promise<Answer>,
): Promise<Answer> {
  const { loop } = context.master;
  // A submit that is held during an election is decided in the next term.
  const term = loop.peek((state) => state.term) + (loop.leads ? 0 : 1);
  // Neither a refusal nor a skip needs a batch, so nothing else shows that this master still leads (L5).
  const confirmSkip = async (accepted: AcceptedJob) => {
    await confirmLead(context, term);
    return new Promise<Answer>((resolve) => {
      loop.read(
        () => accepted,
        (durable) => resolve(onAccepted(durable)),
      );
    });
  };
  return decide(context, submission, (accepted) =>
    accepted.skipped ? confirmSkip(accepted) : onAccepted(accepted),
  ).catch(async (error: unknown) => {
    if (dependsOnState(error)) await confirmLead(context, term);
    throw error;
  });
}

async function decide<Answer>(
  context: ApiContext,
  submission: Submission,
  onAccepted: (accepted: AcceptedJob) => Answer | Promise<Answer>,
): Promise<Answer> {
  const { master } = context;
  const { lines, bearer, bytes, ifClientGone } = submission;
  checkCapacityForJobs(master, bearer);
  context.poisoned.check(bytes);
  const head = resolveHead(master, submission.head);
  const spec = ifClientGone ? { ...head.spec, ifClientGone } : head.spec;
  const { code } = spec;
  if (spec.environment) master.loop.peek((state) => requirePosixWorker(state, "environments"));
  const checking = requireNewInScope(context, bearer.scope, spec, lines);
  if (checking) await checking;
  const listed = code.kind === "function" ? [code.bundle, ...head.payloads] : head.payloads;
  const named = withFiles(listed, lines);
  requireKnown(master, bearer, named, lines);
  // The usual submit awaits nothing, so the members of a group are decided in their order.
  if (!master.copies.areSecure(named))
    await securePayloads(master, named, {
      lines,
      code,
      environment: spec.environment,
      scratch: spec.scratch,
    });
  const source = { own: head.key, scope: spec.namespace, content: contentOf(submission) };
  const key = keyOf(bearer, submission.idempotencyKey, source);
  // A repeated submit returns its existing job, even if one of that job's dependencies has been deleted since.
  const needsNone =
    spec.after.length === 0 || (key && master.loop.peek((state) => findKey(state, key)));
  const resolving = needsNone ? nothingAfter : resolveAfter(context, spec.after);
  const { after, archived } = resolving instanceof Promise ? await resolving : resolving;
  const parts = toParts(lines, head.payloads);
  const fields = inputFieldsOf(master, spec);
  for (const [at, part] of fields.length > 0 ? parts.entries() : []) {
    const read = withStoredFields(master, fields, part);
    if (read instanceof Promise) parts[at] = await read;
  }
  const { id, isOwn } = authorshipOf(context, submission);
  const { spec: traced, span } = traceSubmit(submission.traceparent, spec, id);
  const parent = parentOf(master, submission, head, key);
  const resolved = after.length === 0 ? traced : { ...traced, after };
  const invoke = parent && master.loop.peek((state) => invokeOf(state, { id, spec, parent }));
  const decision: SubmitRequest & Request = {
    kind: "submit",
    actor: bearer,
    id,
    spec: invoke ? { ...resolved, origin: invoke.origin } : resolved,
    open: head.open,
    key,
    parts,
    archived,
    strictQueues: master.settings.strictQueues,
    parent,
  };
  const job = invoke?.mayRetry ? await retryInvoked(context, invoke, decision) : undefined;
  if (job !== undefined) {
    span?.end();
    // The child has its original inputs, and `skipped` tells the client to send no more.
    return onAccepted({ ok: true, job, isNew: false, skipped: true });
  }
  const proposal = { decision, bytes, isOwn, span };
  if (head.resume) return proposeResume(context, proposal, head.resume, onAccepted);
  if (mayRepeatMap(decision)) return proposeMap(context, proposal, onAccepted);
  return propose(context, proposal, onAccepted);
}

interface Proposal extends Pick<ReturnType<typeof traceSubmit>, "span"> {
  readonly decision: SubmitRequest & Request;
  readonly bytes: Uint8Array;
  readonly isOwn: (job: number) => boolean;
}

function propose<Answer>(
  context: ApiContext,
  { decision, bytes, isOwn, span }: Proposal,
  onAccepted: (accepted: AcceptedJob) => Answer | Promise<Answer>,
): Promise<Answer> {
  const { loop } = context.master;
  const { open, parent } = decision;
  const size = bytes.length + 512;
  return new Promise((resolve, reject) => {
    const respond = (answer: Submitted) => {
      if (!answer.ok) {
        context.poisoned.note(bytes, toError(answer));
        return void submitError(context, decision, answer).then(reject);
      }
      if (open && !answer.skipped) context.watch.opened(answer.job);
      const isResent = !answer.isNew && !answer.skipped && isOwn(answer.job);
      resolve(onAccepted(isResent ? { ...answer, isNew: true } : answer));
    };
    // With parts, the run starts when its client closes it.
    const mustStart = (job: number) => !open && loop.peek((state) => awaitsProgress(state, job));
    const continueChild = async (first: Submitted) => {
      const again = { ...decision, id: newJobId() };
      const answer = first.ok ? first : await submitWithRuns(context, again, size);
      if (answer.ok && mustStart(answer.job))
        await startRun(context, answer.job, { from: parent, inParts: false });
      loop.read(() => answer, respond);
    };
    requestSubmit(context, decision, size, (answer) => {
      span?.end();
      if (parent && (answer.ok ? mustStart(answer.job) : answer.lookUp))
        continueChild(answer).catch(reject);
      else respond(answer);
    });
  });
}

async function proposeMap<Answer>(
  context: ApiContext,
  proposal: Proposal,
  onAccepted: (accepted: AcceptedJob) => Answer | Promise<Answer>,
): Promise<Answer> {
  // The wrapper keeps an answer that waits for the job's end from holding the lock.
  const { answer } = await unlessRepeated(context, proposal.decision, () =>
    propose(context, proposal, (accepted) => ({ answer: onAccepted(accepted) })),
  );
  return answer;
}

async function proposeResume<Answer>(
  context: ApiContext,
  proposal: Proposal,
  resume: Resume,
  onAccepted: (accepted: AcceptedJob) => Answer | Promise<Answer>,
): Promise<Answer> {
  const accepted = await submitResume(context, proposal.decision, resume, (decision) =>
    propose(context, { ...proposal, decision }, (created) => created),
  );
  if (accepted.skipped) proposal.span?.end();
  return new Promise((resolve) => {
    context.master.loop.read(
      () => accepted,
      (durable) => resolve(onAccepted(durable)),
    );
  });
}

/** Returns the id for a new job, and a test of whether an existing one was created by an earlier try (K16). */
function authorshipOf({ master }: ApiContext, { bearer, head, idempotencyKey }: Submission) {
  const isOfCall = typeof idempotencyKey === "string" && idempotencyKey.startsWith(clientKeyPrefix);
  // A submit can return a job that its own call did not create only through a user's key (the job of another call) or a
  // claim (the child of another attempt).
  const mayExist = head.key !== undefined || bearer.taskToken !== undefined;
  if (!isOfCall || !mayExist) return { id: newJobId(), isOwn: () => isOfCall };
  const creator = JSON.stringify([bearer.name, bearer.taskToken, idempotencyKey]);
  const idOf = (job: number) => master.loop.peek(({ jobs }) => jobs.get(job)?.id ?? "");
  const isOwn = (job: number) => isCreatedBy(idOf(job), creator);
  return { id: markedId(newJobId(), creator), isOwn };
}

function parentOf(
  { loop }: Master,
  submission: Submission,
  { inherits, outlive, inheritsTenant }: SubmitHead,
  key: SubmitRequest["key"],
): SubmitRequest["parent"] {
  const { bearer, waits } = submission;
  if (!bearer.taskToken) return undefined;
  const { job, task, attempt } = bearer.taskToken;
  const body = key?.fingerprint ?? hash("sha256", contentOf(submission));
  const parent = { job, task, attempt, body, inherits, outlive, inheritsTenant, waits };
  return loop.peek((state) => {
    const spec = state.jobs.get(job)?.spec;
    if (spec?.serves) return parent;
    if (outlive) return { ...parent, receipt: submission.receipt };
    const { rank } = submission;
    const step = spec?.code.kind === "command" ? outsideSteps : submission.step;
    return {
      ...parent,
      body: rank === undefined || state.featureLevel < rankLevel ? body : rankedBody(rank, body),
      work: workOf(state, submission),
      step,
      isClaimOnly: submission.isClaimOnly,
    };
  });
}

/** What a repeat must have in common with the first submit (K8). It may come from another folder. */
function contentOf({ head, lines, bytes }: Submission): Uint8Array {
  const { spec, open, payloads, outlive } = head;
  if (!spec.environment?.layers.some(({ local }) => local)) return identifyingBytes(bytes);
  const text = JSON.stringify([withoutLocal(spec), open, payloads, outlive]);
  return Buffer.concat([Buffer.from(text), identifyingBytes(lines)]);
}

const nothingAfter = { after: [], archived: new Map<string, string>() };

/**
 * Refuses new work, with a retry time, if the journal or the inbox is full (J7). The calls of a running task belong
 * to accepted work. Those of a replica do not, because its callers can add work without limit.
 */
export function checkCapacity(master: Master, bearer?: Bearer): void {
  const full = fullStorage(master);
  if (full && !isOfTask(master, bearer)) throw toError(full.refusal);
  checkReserve(master);
}

/** While storage has a reserve, the decision admits each job by the backlog that it would join (P12). */
export function checkCapacityForJobs(master: Master, bearer?: Bearer): void {
  if (fullStorage(master)?.hasReserve === false) checkCapacity(master, bearer);
  else checkReserve(master);
}

function isOfTask({ loop }: Master, bearer: Bearer | undefined): boolean {
  const taskToken = bearer?.taskToken;
  return taskToken !== undefined && !loop.peek(({ jobs }) => jobs.get(taskToken.job)?.spec.serves);
}

/** Accepted work may use the reserve that submits leave, so its calls are refused only while no task can start. */
export function checkReserve(master: Master): void {
  if (stopsWork(master.usage())) throw toError(storageRefusal(master));
  checkInbox(master);
  if (!master.memory.isCongested()) return;
  throw new SkeinError("overloaded", "Requests are arriving faster than they can be stored.", {
    retryAfter: 1,
  });
}

export function checkInbox({ loop }: Master): void {
  if (loop.inboxBytes < limits.inboxBytesMax) return;
  throw new SkeinError("overloaded", "Too many requests are waiting for the journal.", {
    retryAfter: 1,
  });
}

export function newJobId(): string {
  if (idsLeft === 0) {
    ids = randomBytes(idsAtOnce * 8);
    idsLeft = idsAtOnce;
  }
  idsLeft--;
  return ids.toString("hex", idsLeft * 8, idsLeft * 8 + 8);
}

const idsAtOnce = 256;
let ids = Buffer.alloc(0);
let idsLeft = 0;

/** The job's view, after its end if the caller waits. Call it inside `onAccepted`. */
export function answerOf(
  context: ApiContext,
  { job, isNew, skipped, hasSameInputs }: AcceptedJob,
  wait?: Pick<JobWait, "ms" | "response">,
): Promise<JsonText> {
  const known: Known | undefined = isNew
    ? undefined
    : { isNew, ...(skipped && { skipped, hasSameInputs }) };
  if (wait && context.master.loop.peek(({ jobs }) => jobs.get(job)?.ended === "")) {
    return waitForOutcome(context, { job, ms: wait.ms, response: wait.response }, known);
  }
  const view = peekJob(context.master, job);
  return view && wait
    ? withOutcome(context, job, view, known)
    : withView(context, job, view, known);
}

/** Marks a job that existed already. A client that gives up may cancel only a job it created. */
interface Known {
  readonly isNew: false;
  readonly skipped?: true;
  readonly hasSameInputs?: boolean | undefined;
}

function peekJob({ loop }: Master, number: number): JobView | undefined {
  return loop.peek((state) => {
    const job = state.jobs.get(number);
    return job && jobView(job);
  });
}

/** Responds with the job's view, which comes from the archive if the key belongs to a retired job. */
async function withView(
  context: ApiContext,
  job: number,
  peeked: JobView | undefined,
  known: Known | undefined,
): Promise<JsonText> {
  const view = peeked ?? (await readJob(context, job, jobView, viewOfRow));
  return new JsonText(JSON.stringify(known ? { ...view, ...known } : view));
}

function waitForOutcome(context: ApiContext, wait: JobWait, known?: Known): Promise<JsonText> {
  const { master } = context;
  return new Promise((resolve, reject) => {
    awaitEnd(context, wait, (how) => {
      if (how === "gone")
        return reject(new SkeinError("unreachable", "The client has disconnected."));
      // The state is known to be durable here only if the job's end triggered this callback.
      const view = how === "ended" ? peekJob(master, wait.job) : undefined;
      resolve(
        view
          ? withOutcome(context, wait.job, view, known)
          : withView(context, wait.job, view, known),
      );
    });
  });
}

/** Responds for a job that has ended. The view of a single task gets its outcome. */
async function withOutcome(
  { master }: ApiContext,
  job: number,
  view: JobView,
  known: Known | undefined,
): Promise<JsonText> {
  const found = view.tasks === 1 ? smallOutcomes(master, job, 1) : undefined;
  const outcome = found instanceof Promise ? await found : found;
  // The view was created for this response, so it need not be copied.
  return new JsonText(JSON.stringify(Object.assign(view, outcome && { outcome }, known)));
}

/**
 * Turns a refused submit into an error. For a reused key, it names the job that owns the key and what differs
 * now. The usual cause is that the code changed between two runs of a program.
 */
async function submitError(
  context: ApiContext,
  { spec, key }: SubmitRequest,
  refusal: Refusal,
): Promise<SkeinError> {
  const { job: number } = refusal;
  if (number === undefined || key?.kind !== "user") return toError(refusal);
  const known = await readJob(
    context,
    number,
    (job) => ({ id: job.id, spec: wholeSpec(job), created: job.createdWall }),
    (row) => ({ id: row.id, spec: specOfRow(row), created: row.created }),
  ).catch(() => undefined); // The job has left the archive too, so there are no details.
  if (!known) return toError(refusal);
  const { code, environment } = withoutLocal(known.spec);
  const own = JSON.stringify(key.key.slice(key.key.indexOf("/") + 1));
  const since = ago(context.clock.wall() - known.created);
  const what = difference(known.spec, spec);
  const message = `The key ${own} already belongs to job ${shortId(known.id)}, submitted ${since} with ${what}.`;
  return new SkeinError(refusal.code, message, {
    hint: "Use a different key.",
    job: known.id,
    ...(code.kind === "function" && { bundle: code.bundle }),
    ...(code.kind === "command" && code.files && { files: code.files }),
    ...(environment && { layers: environment.layers }),
  });
}

function difference(known: JobSpec, spec: JobSpec): string {
  if (known.task !== spec.task) return "a different task";
  const program = ({ code }: JobSpec) => JSON.stringify({ ...code, files: undefined });
  if (program(known) !== program(spec)) return "different code";
  if (JSON.stringify(known.code) !== JSON.stringify(spec.code)) return "different files";
  if (environmentHash(known) !== environmentHash(spec)) return "a different environment";
  const options = (one: JobSpec): unknown =>
    JSON.parse(JSON.stringify({ ...withoutLocal(one), traceparent: undefined, by: undefined }));
  return isDeepStrictEqual(options(known), options(spec))
    ? "different inputs"
    : "different options";
}

function ago(ms: number): string {
  return ms < 60_000 ? "just now" : `${age(ms)} ago`;
}
