// What the state knows about topics: their subscriptions, and the entry that changes them (C13).

import type { ManifestTask } from "../../protocol/model/apps.ts";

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
  /** From the last definition that had this topic (C18). */
  isShared?: true | undefined;
  /** The index of the journal batch that created the subscription. */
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
  /** The tasks to remove from `Topic.former`. */
  readonly forgotten: readonly string[];
}

export interface SubscriptionNote {
  readonly about: "topic.changed";
  readonly topic: string;
  readonly task: string;
  readonly isSubscribed: boolean;
}
