// The messages that a task publishes under `runTask`. Each is kept as one job of its topic's address, so its id has the
// same rules as on a cluster.

import type { MessageOptions } from "../client/named/topics.ts";
import type { JobToEnqueue } from "../client/named/types.ts";
import { addressOf, topicAt } from "../protocol/model/topics.ts";

/** A message that a task has published under `runTask`. */
export interface PublishedMessage extends MessageOptions {
  /** The name of the topic. */
  readonly topic: string;
  /** The message. */
  readonly input?: unknown;
}

/** Takes a member of an enqueue as a producer has encoded it. */
export function withAddress<Sent extends JobToEnqueue>(
  sent: Sent & { readonly topic?: string },
): Sent {
  return sent.topic === undefined ? sent : { ...sent, task: addressOf(sent.topic) };
}

export function splitMessages(all: readonly JobToEnqueue[]) {
  const published = all.flatMap(({ task, ...message }): PublishedMessage | [] => {
    const topic = topicAt(task);
    return topic === undefined ? [] : { ...message, topic };
  });
  return { enqueued: all.filter(({ task }) => topicAt(task) === undefined), published };
}
