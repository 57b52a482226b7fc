// Builds the core's request for one member of an enqueue: a submit, or a publish with one submit per subscriber.

import type { PartInput, SubmitRequest } from "../../../core/jobs/create.ts";
import { areKeysCrowded, checkRoomForNewJob } from "../../../core/jobs/key-room.ts";
import { findKey } from "../../../core/jobs/keys.ts";
import { phaseOf } from "../../../core/jobs/phases.ts";
import type { PublishRequest } from "../../../core/topics/publish.ts";
import type { Request } from "../../../core/machine.ts";
import { present } from "../../../core/invariants.ts";
import { fieldsIn } from "../../../protocol/apps/input-fields.ts";
import { subscriberJobId } from "../../../protocol/model/topics.ts";
import { withCause } from "../../../core/steps/causes.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import type { JobSpec } from "../../../protocol/model.ts";
import { overrideConcurrency, unlessGiven } from "../../../protocol/model/concurrency.ts";
import { toError } from "../../deciding/loop/propose.ts";
import type { ApiContext } from "../http/handler.ts";
import { inputFieldsOf, storedFieldsOf } from "../jobs/stored-fields.ts";
import { traceSubmit } from "../jobs/submit-trace.ts";
import { newJobId } from "../jobs/submit.ts";
import type { Member } from "./members.ts";
import { memberFor, subscriberSpecs } from "./messages.ts";
import type { Sender, PendingEnqueue } from "./pending-enqueue.ts";

export interface Sending {
  readonly term: number;
  readonly done: () => void;
}

const noneArchived: ReadonlyMap<string, string> = new Map();

interface Prepared<Kind> {
  readonly request: Kind;
  /** The job whose running task sends it. */
  readonly from: number | undefined;
  readonly endSpan: (() => void) | undefined;
}

export function prepare(
  context: ApiContext,
  sender: Sender,
  wanted: PendingEnqueue,
  { term }: Sending,
  common: JobSpec | SkeinError,
): Prepared<SubmitRequest> | SkeinError {
  const { master } = context;
  const { member, jobId, upstream } = wanted;
  const own = common instanceof SkeinError ? common : withOwnOptions(common, member);
  if (own instanceof SkeinError) return own;
  const key = keyToStore(context, wanted, own);
  if (key instanceof SkeinError) return key;
  const after = upstream && { after: upstream.after };
  const reuse = member.reusesId ? { callKey: member.callKey ?? jobId } : undefined;
  const whole = after || reuse ? Object.assign({}, own, after, reuse) : own;
  const trace = member.traceparent ?? sender.traceparent;
  const { spec, span } = traceSubmit(trace, whole, jobId);
  const from =
    sender.actor.taskToken?.job ?? (member.sender ? runningJob(context, member.sender) : undefined);
  const reuses = reuse && wanted.reuses;
  const { atWall } = member;
  // It has no parent even with a task token, so code that enqueues works the same inside a task.
  const request: SubmitRequest & Request = {
    kind: "submit",
    actor: sender.actor,
    id: jobId,
    spec: withCause(spec, member.cause),
    open: false,
    key: member.key ?? key ?? null,
    trigger: member.trigger,
    sender: member.sender
      ? { job: member.sender, tenant: member.senderTenant, found: member.senderJob }
      : undefined,
    parts: [partOf(member, master, spec)],
    archived: upstream?.archived ?? noneArchived,
    strictQueues: master.settings.strictQueues,
    enqueued: { callerId: wanted.id, term, atWall, sender: from, reuses },
  };
  return { request, from, endSpan: span && (() => span.end()) };
}

/** Every job has the mark of the request, because a resend may find any of them (K16). */
export function prepareMessage(
  context: ApiContext,
  sender: Sender,
  wanted: PendingEnqueue,
  sending: Sending,
  topic: string,
): Prepared<PublishRequest> | SkeinError {
  const { master } = context;
  const specs = subscriberSpecs(master, topic, sender.actor);
  if (specs instanceof SkeinError) return specs;
  const jobIds = new Set([wanted.jobId]);
  while (jobIds.size < specs.length)
    jobIds.add(wanted.thisTry?.mark(newJobId(), wanted.name) ?? newJobId());
  const id = subscriberJobId(wanted.task, wanted.id);
  const each: Prepared<SubmitRequest>[] = [];
  for (const jobId of jobIds) {
    const spec = present(specs[each.length], "the spec of a subscriber");
    const member = memberFor(wanted.member, spec.task);
    const one = prepare(context, sender, { ...wanted, id, jobId, member }, sending, spec);
    if (one instanceof SkeinError) return one;
    each.push(one);
  }
  const request = {
    kind: "publish",
    actor: sender.actor,
    topic,
    enqueues: each.map((one) => one.request),
    index: master.loop.peek(({ index }) => index),
    key: each[0]?.request.key ?? null,
  } as const;
  return { request, from: each[0]?.from, endSpan: () => each.forEach((one) => one.endSpan?.()) };
}

/**
 * Returns undefined unless the job is running here. A timer that a task has started may outlast the task, and a task may
 * enqueue in another cluster.
 */
export function runningJob({ master }: ApiContext, id: string): number | undefined {
  return master.loop.peek(({ jobs, jobNumbers }) => {
    const job = jobs.peek(jobNumbers.get(id) ?? 0);
    return job && phaseOf(job) === "running" ? job.number : undefined;
  });
}

/** A skip changes nothing, so a job that may be skipped takes effect at most once even if its key is not stored. */
function keyToStore({ master }: ApiContext, wanted: PendingEnqueue, { overlap }: JobSpec) {
  const { member, thisTry } = wanted;
  const isNeeded = member.id === undefined || member.reusesId;
  if (!thisTry || (!isNeeded && overlap !== "skip")) return undefined;
  const [key, memory] = [thisTry.keyOf(wanted), master.memory.masters()];
  return master.loop.peek((state) => {
    if (!isNeeded)
      return findKey(state, key) || !areKeysCrowded({ state, memory }) ? key : undefined;
    const full = checkRoomForNewJob({ state, memory }, key);
    return full ? toError(full) : key;
  });
}

function withOwnOptions(common: JobSpec, { own }: Member): JobSpec | SkeinError {
  if (!own) return common;
  const concurrency = own.concurrency && overrideConcurrency(common.concurrency, own.concurrency);
  if (concurrency && "message" in concurrency)
    return new SkeinError("invalid", concurrency.message, { hint: concurrency.hint });
  const keys = common.keysFrom && { keysFrom: unlessGiven(common.keysFrom, own) };
  return Object.assign({}, common, own, { ...(concurrency && { concurrency }), ...keys });
}

/** A large input is still in memory, so its payload need not be read. */
function partOf(
  { input: { part, large } }: Member,
  master: ApiContext["master"],
  spec: JobSpec,
): PartInput {
  const names = large ? inputFieldsOf(master, spec) : [];
  if (!large || names.length === 0) return part;
  const found = fieldsIn(new TextDecoder().decode(large.bytes), names);
  return { ...part, storedFields: storedFieldsOf(large.hash, names, found) };
}
