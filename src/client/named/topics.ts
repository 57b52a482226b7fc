// The calls about topics. A message is enqueued under its topic's address, so it is batched, resent and recorded by a
// task exactly as a job is.

import { invalid, SkeinError } from "../../protocol/errors.ts";
import { addressOf } from "../../protocol/model/topics.ts";
import type { SubscriptionView } from "../../protocol/topics/topic-routes.ts";
import type { Topic } from "../../protocol/topics/topic.ts";
import { producerPaths } from "../../protocol/producer-paths.ts";
import { segment, unlessMissing } from "./named-job.ts";
import { callsOf, type Page } from "./requests.ts";
import type { SendNamed } from "./tries.ts";
import type { NamedCallOptions, NamedJobOptions, SqlOptions } from "./types.ts";

/** The settings of a message, which apply to all its jobs. The rest comes from each subscriber's definition. */
export interface MessageOptions extends Pick<
  NamedJobOptions,
  "tenant" | "labels" | "delay" | "at" | "traceparent"
> {
  /**
   * Your id for the message, which means "once": while any of its jobs is retained, an equal call creates nothing.
   * Another message, tenant or time throws `conflict`. It is random by default.
   */
  readonly id?: string | undefined;
  /** Ignores another message with the `id` instead of throwing `conflict`, unless it belongs to another tenant. */
  readonly keepFirst?: boolean | undefined;
}

/** The options of `publish`. */
export interface PublishOptions extends MessageOptions, NamedCallOptions {}

/** The options of `sql` for a message. */
export interface SqlMessageOptions extends MessageOptions, Pick<SqlOptions, "schema"> {}

/** The result of a publish. */
export interface Published {
  /** The id that you passed, or the random one. */
  readonly id: string;
  /** It is false if another call has published the message with this id. */
  readonly created: boolean;
}

/** Returns the topic's address. @throws SkeinError `invalid`, `bad_input` */
export function checkMessage(topic: Topic, message: unknown): string {
  if (topic?.kind !== "topic") {
    const hint = "Pass what defineTopic has returned, and not the topic's name.";
    throw invalid("The first argument must be a topic.", hint);
  }
  const result = topic.input?.["~standard"].validate(message);
  // Awaiting the result would reorder messages, so only the subscribers apply an asynchronous schema.
  if (result instanceof Promise) result.catch(() => {});
  const { issues: [issue] = [] }: { issues?: readonly Issue[] } = Object(result);
  if (!issue) return addressOf(topic.name);
  const path = issue.path?.map((part) => String(typeof part === "object" ? part.key : part));
  const where = path?.length ? ` at ${path.join(".")}` : "";
  const text = `The message does not match the schema of topic ${topic.name}${where}: ${issue.message}`;
  throw Object.assign(new SkeinError("bad_input", text), { final: true });
}

interface Issue {
  readonly message: string;
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[];
}

export function subscriptionCalls(send: SendNamed) {
  const { read, change } = callsOf(send, "the list of subscriptions");
  return {
    subscriptions: async (options?: NamedCallOptions) => [
      ...(await read<Page<SubscriptionView>>(producerPaths.subscriptions, {}, options)).items,
    ],
    unsubscribe: async (topic: string, task: string, options?: NamedCallOptions) => {
      const names = [segment(topic, "A topic's name"), segment(task, "A task's name")];
      const path = [producerPaths.subscriptions, ...names].join("/");
      return (await change("DELETE", path, undefined, options).catch(unlessMissing)) !== undefined;
    },
  };
}
