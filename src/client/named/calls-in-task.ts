// Lets a slot take over the calls that a producer makes in a task, so that a repeated try creates no second job (I24).

import { channels } from "../../options/checker/channels.ts";
import { invalid } from "../../protocol/errors.ts";
import type { NamedCalls } from "./named-calls.ts";

/** The slot and the producer may be of different versions, so only add optional members. */
export interface CallingTask {
  /** Returns the calls for the task's code. Use them immediately. */
  once(calls: NamedCalls): NamedCalls;
  /** Lets a workflow continue after a call that waits for more than its requests. */
  track<T>(call: Promise<T>): Promise<T>;
  /** Absent if the masters would reject these fields. */
  readonly sender?: SenderFields | undefined;
}

/** Tells the leader which job's task makes a call, and which tenant a job or a schedule without one inherits (I30). */
export interface SenderFields {
  readonly sender: string;
  readonly senderTenant?: string | undefined;
  /** The caller is a batch of several tenants, so there is none to inherit. This is never sent. */
  readonly mixesTenants?: boolean | undefined;
}

/** A `tenant` of null opts out of inheritance, and an explicit tenant overrides it. @throws SkeinError `invalid` */
export function senderFields(
  { tenant }: { readonly tenant?: unknown } = {},
  fields = callingTask()?.sender,
): SenderFields | undefined {
  if (tenant !== undefined) return fields && { sender: fields.sender };
  if (!fields?.mixesTenants) return fields;
  // An erasure would miss a job that silently had no tenant.
  const error = invalid(
    "A batch with mixTenants has no tenant for its jobs to inherit.",
    "Pass tenant: ctx.members[i].tenant ?? null, or null for shared work.",
  );
  throw Object.assign(error, { final: true });
}

interface TaskRequest {
  /** A subscriber sets it. */
  task?: CallingTask | undefined;
}

const taskChannel = channels?.channel<TaskRequest>("skein.task");

/** The task whose code is being executed. */
export function callingTask(): CallingTask | undefined {
  const request: TaskRequest = {};
  taskChannel?.publish(request);
  return request.task;
}

export function callsInTask(calls: NamedCalls): NamedCalls {
  return callingTask()?.once(calls) ?? calls;
}

/** A process may have several hosted workers, so `find` may return undefined. Returns a function that unsubscribes. */
export function offerCalls(find: () => CallingTask | undefined): () => void {
  const offer = (request: TaskRequest) => void (request.task ??= find());
  taskChannel?.subscribe(offer);
  return () => taskChannel?.unsubscribe(offer);
}
