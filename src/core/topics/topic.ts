// What the state knows about topics: their subscriptions, and the entry that changes them (C13).

import type { ManifestTask } from "../../protocol/model/apps.ts";
import { subscriberJobId, topicAt } from "../../protocol/model/topics.ts";
import type { State } from "../state.ts";

/** A task and the id that a caller gave. For a message, `task` is the address of its topic. */
interface CallerRef {
  readonly task: string;
  readonly id: string;
}

export interface Topic {
  /** By the task's name, oldest first. */
  readonly subscriptions: Map<string, Subscription>;
  /** The tasks whose subscriptions have ended, oldest first. Their jobs still show which ids were published (C15). */
  former: readonly string[];
}

export interface Subscription {
  /** The task's last definition, and its app. They stay when the last version with the task is dropped. */
  task: ManifestTask;
  app: string;
  /** The batch with which it began. */
  readonly sinceIndex: number;
  readonly sinceWall: number;
}

/** A topic without subscriptions and former subscribers is removed. */
export interface TopicChanged {
  readonly kind: "topicChanged";
  readonly v: 1;
  readonly topic: string;
  readonly subscribed: readonly string[];
  readonly unsubscribed: readonly string[];
  /** Former subscribers that no longer count. */
  readonly forgotten: readonly string[];
}

export interface SubscriptionNote {
  readonly about: "topic.changed";
  readonly topic: string;
  readonly task: string;
  readonly isSubscribed: boolean;
}

/**
 * The jobs that may exist for a message. Those whose task takes its tenant from the input come first, because a repeat
 * is compared with the first that is found, and must not pass for a message of another tenant.
 */
export function jobsOfMessage({ topics }: State, message: CallerRef): CallerRef[] {
  const topic = topics.get(topicAt(message.task) ?? "");
  if (!topic) return [];
  const id = subscriberJobId(message.task, message.id);
  const jobs: CallerRef[] = [];
  for (const [task, { task: defined }] of topic.subscriptions) {
    if (defined.keysFrom?.tenant) jobs.unshift({ task, id });
    else jobs.push({ task, id });
  }
  for (const task of topic.former) jobs.push({ task, id });
  return jobs;
}
