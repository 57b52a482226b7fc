// What an enqueue does differently for a message, whose member has a topic's address in place of a task (C14).
//
// Nothing is stored for a message but its jobs. It counts as published while any of them is retained, including one of a
// former subscriber (C15). So a message has the lock, the lookups, the conflicts and the resends of an ordinary id.

import type { Actor } from "../../../core/audit.ts";
import { jobOfCaller } from "../../../core/ids/caller-ids.ts";
import type { Job, State } from "../../../core/state.ts";
import { noSubscribers, subscriberSpec } from "../../../core/topics/publish.ts";
import { jobsOfMessage } from "../../../core/topics/message-jobs.ts";
import type { CallerRef } from "../../../protocol/apps/caller-id.ts";
import type { SkeinError } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import type { JobSpec } from "../../../protocol/model.ts";
import { topicAt } from "../../../protocol/model/topics.ts";
import { toError } from "../../deciding/loop/propose.ts";
import type { Master } from "../../wiring/parts.ts";
import { findAll, type FoundJob } from "./find.ts";
import { storedInput, type Member } from "./members.ts";

/** Each job has a copy of an inline input, and one batch holds them all. A payload is stored once. */
export function fitForBatch({ loop }: Master, member: Member): Member {
  const { part, large } = member.input;
  const { topic = "" } = member;
  const copies = loop.peek(({ topics }) => topics.get(topic)?.subscriptions.size ?? 0);
  if (large || copies * (part.bytes.length - 1) <= limits.enqueueInlineBytesMax) return member;
  return { ...member, input: storedInput(part.bytes.subarray(0, -1)) };
}

/** Any job of the message that is in the state. */
export function liveJobOf(state: State, message: CallerRef): Job | undefined {
  for (const { task, id } of jobsOfMessage(state, message)) {
    const job = jobOfCaller(state, task, id);
    if (job) return job;
  }
  return undefined;
}

export function mayBeArchived({ archive, loop }: Master, message: CallerRef): boolean {
  return loop.peek((state) => jobsOfMessage(state, message)).some((job) => archive.mayHave(job));
}

/** Like `findAll`, and finds the first job of a message. */
export async function findEach<Caller extends CallerRef>(
  master: Master,
  callers: readonly Caller[],
): Promise<Map<Caller, FoundJob | undefined>> {
  const groups = master.loop.peek((state) =>
    callers.map((one) => (topicAt(one.task) === undefined ? [one] : jobsOfMessage(state, one))),
  );
  const found = (await findAll(master, groups.flat())).values();
  const firsts = groups.map((group) => group.map(() => found.next().value).find(Boolean));
  return new Map(callers.map((one, i) => [one, firsts[i]]));
}

/** The spec of each subscriber's job, without the message's own options. */
export function subscriberSpecs(
  { loop }: Master,
  topic: string,
  { scope }: Actor,
): JobSpec[] | SkeinError {
  return loop.peek((state) => {
    const specs: JobSpec[] = [];
    for (const subscription of state.topics.get(topic)?.subscriptions.values() ?? []) {
      const made = subscriberSpec(state, subscription);
      if (!made.ok) return toError(made);
      specs.push(made.spec);
    }
    return specs.length > 0 ? specs : toError(noSubscribers(state, topic, scope?.app));
  });
}

/** A suffix after a dot gives each subscriber's job its own step keys, but still identifies the same call. */
export function memberFor(message: Member, task: string): Member {
  const { cause } = message;
  return { ...message, task, ...(cause !== undefined && { cause: `${cause}.${task}` }) };
}
