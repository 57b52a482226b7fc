// Decides a message: one job for each subscriber in one batch, or none at all (C14).
//
// The jobs are ordinary enqueues, which the leader has prepared. Only an erasure or a lack of room refuses them, and
// then all of them. Any other refusal concerns one subscriber, and becomes the failure of its job (C16).

import { endReasons, type JobSpec, type TaskError } from "../../protocol/model.ts";
import type { GivenOptions } from "../../protocol/model/apps.ts";
import { appOwnerName } from "../../protocol/model/cluster.ts";
import { listed, nearest } from "../../text/format.ts";
import { specOfDefinition } from "../apps/named-spec.ts";
import { asciiJson } from "../ascii-json.ts";
import type { Actor } from "../audit.ts";
import type { NamesBlobs } from "../data/blobs.ts";
import { withHookOfSender } from "../hooks/fire.ts";
import { jobOfCaller } from "../ids/caller-ids.ts";
import { jobNumbered, present } from "../invariants.ts";
import { createJob, type SubmitRequest } from "../jobs/create.ts";
import { withInputKeys } from "../jobs/input-keys.ts";
import { findKey } from "../jobs/keys.ts";
import type { RequestKey } from "../jobs/request-key.ts";
import { roomForJob } from "../jobs/room.ts";
import { sweep } from "../jobs/stop.ts";
import { submit, type Submitted } from "../jobs/submit.ts";
import { checkLevel } from "../masters/feature-level.ts";
import { levelOf } from "../masters/level-table.ts";
import { refuse, type Answer, type Refusal } from "../refusal.ts";
import type { State } from "../state.ts";
import { checkErasures } from "../tenancy/fence.ts";
import { inheritedTenant } from "../tenancy/inheritance.ts";
import type { Turn } from "../turn.ts";
import { checkPublisher } from "./sharing.ts";
import type { Subscription } from "./topic.ts";

export interface PublishRequest extends NamesBlobs {
  readonly kind: "publish";
  readonly topic: string;
  /** One for each subscriber. They have the same caller's id and the same input. */
  readonly enqueues: readonly SubmitRequest[];
  /** The batch at which the leader has read the subscribers. */
  readonly index: number;
  /** It is journaled with the first job. */
  readonly key: RequestKey | null;
  readonly actor?: Actor | undefined;
}

/** Answers with the first job. */
export function publish(turn: Turn, request: PublishRequest): Submitted {
  const { state } = turn;
  const { topic, key, blobs, actor } = request;
  const foreign = checkPublisher(state, topic, actor?.scope?.app);
  if (foreign) return foreign;
  const known = key && findKey(state, key);
  if (known) return known.ok ? { ...known, isNew: false } : known;
  const subscriptions = state.topics.get(topic)?.subscriptions;
  const enqueues = request.enqueues.filter(({ spec }) => subscriptions?.has(spec.task));
  if (isStale(turn, request, enqueues))
    return refuse("stalled", "The topic's subscribers changed during the id lookup.", {
      retryAfter: 0,
    });
  for (const { spec, enqueued } of enqueues) {
    const job = jobOfCaller(state, spec.task, enqueued?.callerId ?? "");
    if (job) return { ok: true, job: job.number, isNew: false };
  }
  // The jobs of a shared topic belong to other apps, so the actor has no scope here.
  const sender = actor && { ...actor, scope: undefined };
  const all = enqueues.map((one, i) => {
    const own = { ...one, blobs, actor: sender, key: i === 0 ? key : null };
    return withHookOfSender(state, { ...own, due: true, strictQueues: false });
  });
  for (const one of all) {
    if (state.jobNumbers.has(one.id))
      return refuse("conflict", `The id ${one.id} is already in use.`);
    const erased = state.erasures.size > 0 && checkErasures(state, withoutKey(one), one);
    const refusal = erased || roomForJob(turn, one);
    if (refusal) return refusal;
  }
  const [first] = all.map((one) => deliver(turn, { ...one, hasRoom: true }));
  return { ok: true, job: present(first, "the first job of a message"), isNew: true };
}

/**
 * Whether the leader's list of subscribers is out of date. A subscription that began after the list was read is ordered
 * after the message. An older subscription is missing from the list only if the leader saw its removal in a batch that
 * was then lost.
 */
function isStale(
  { state, term }: Turn,
  { topic, index }: PublishRequest,
  enqueues: readonly SubmitRequest[],
): boolean {
  const all = [...(state.topics.get(topic)?.subscriptions.values() ?? [])];
  const isMissing = ({ task, sinceIndex }: Subscription) =>
    sinceIndex <= index && !enqueues.some(({ spec }) => spec.task === task.name);
  return enqueues[0]?.enqueued?.term !== term || all.some(isMissing);
}

function deliver(turn: Turn, request: SubmitRequest): number {
  const answer = submit(turn, request);
  if (answer.ok) return answer.job;
  const job = createJob(turn, { ...request, spec: withoutKey(request) });
  const { message, hint } = answer;
  const error: TaskError = { name: "SkeinError", message, ...(hint !== undefined && { hint }) };
  sweep(turn, jobNumbered(turn.state, job), 0, 1, endReasons.badInput.code, asciiJson(error));
  return job;
}

/** A failed job keeps its tenant if it can, so that erasing the tenant finds it. A retry gets the key that applies then. */
function withoutKey({ spec: { keysFrom, ...rest }, parts, sender }: SubmitRequest): JobSpec {
  const spec = { ...rest, concurrency: null };
  const tenant = keysFrom?.tenant;
  const keyed = tenant && withInputKeys({ ...spec, keysFrom: { tenant } }, parts, false);
  if (keyed?.ok) return keyed.spec;
  const inherited = inheritedTenant(spec, sender);
  return inherited === undefined ? spec : { ...spec, tenant: inherited };
}

const noOptions: GivenOptions = {};

/** The job belongs to the subscriber's app, so it never acts in the publisher's name. */
export function subscriberSpec(state: State, kept: Subscription): Answer<{ spec: JobSpec }> {
  const { task, app } = kept;
  const definition = state.definitions.get(task.name) ?? {
    task,
    code: { kind: "app", app },
    timeouts: { queuedMs: task.timeouts.queuedMs, runMs: 0, silenceMs: 0 },
  };
  return specOfDefinition(definition, noOptions, appOwnerName(definition.code.app));
}

/** If an app asks, only the topics that it may publish to are suggested. */
export function noSubscribers(state: State, topic: string, app?: string): Refusal {
  const tooOld = checkLevel(state, levelOf("topicChanged"), "topics");
  if (tooOld) return tooOld;
  const names = [...state.topics].flatMap(([name, { subscriptions }]) =>
    subscriptions.size > 0 && name !== topic && !checkPublisher(state, name, app) ? name : [],
  );
  const closest = nearest(topic, names);
  const known = closest ? ` Did you mean "${closest}"?` : ` Other topics: ${listed(names)}.`;
  const others = names.length > 0 ? known : "";
  return refuse("no_subscribers", `No task subscribes to topic "${topic}".${others}`);
}
