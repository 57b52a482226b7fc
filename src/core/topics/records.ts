// Applies `topicChanged`, keeps the subscribers' last definitions, and stores topics in snapshots and digests.

import type { Definition } from "../apps/app.ts";
import type { Effect } from "../effect.ts";
import { present } from "../invariants.ts";
import type { State } from "../state.ts";
import type { Subscription, Topic, TopicChanged } from "./topic.ts";

/** A subscription has a definition of its own once its version is dropped. */
const bytesPerSubscription = 2_000;
const bytesPerFormer = 200;

export function applyTopicChanged(state: State, entry: TopicChanged, effects: Effect[]): void {
  const { subscribed, unsubscribed, forgotten } = entry;
  const topic: Topic = state.topics.get(entry.topic) ?? { subscriptions: new Map(), former: [] };
  const note = (task: string, isSubscribed: boolean) =>
    effects.push({
      kind: "note",
      note: { about: "topic.changed", topic: entry.topic, task, isSubscribed },
    });
  state.bytes -= bytesOfTopic(topic);
  for (const name of subscribed) {
    const defined = present(state.definitions.get(name), `the definition of ${name}`);
    const since = { sinceIndex: state.index, sinceWall: state.wall };
    const subscription = { task: defined.task, app: defined.app.name, ...since };
    topic.subscriptions.set(name, subscription);
    follow(subscription, entry.topic, defined);
    note(name, true);
  }
  for (const name of unsubscribed) {
    topic.subscriptions.delete(name);
    note(name, false);
  }
  topic.former = [...topic.former, ...unsubscribed].filter(
    (name) => !forgotten.includes(name) && !topic.subscriptions.has(name),
  );
  state.bytes += bytesOfTopic(topic);
  if (topic.subscriptions.size + topic.former.length > 0) state.topics.set(entry.topic, topic);
  else state.topics.delete(entry.topic);
}

export function bytesOfTopic({ subscriptions, former }: Topic): number {
  return subscriptions.size * bytesPerSubscription + former.length * bytesPerFormer;
}

/** Called when an app has changed. */
export function followSubscribers({ topics, definitions }: State): void {
  for (const [topic, { subscriptions }] of topics) {
    for (const [name, subscription] of subscriptions) {
      const defined = definitions.get(name);
      if (defined) follow(subscription, topic, defined);
    }
  }
}

function follow(kept: Subscription, topic: string, { task, app }: Definition): void {
  Object.assign(kept, { task, app: app.name });
  if (task.subscribe === topic) kept.isShared = task.sharesTopic;
}

export type StoredTopic = readonly [name: string, subscriptions: string, former: readonly string[]];

/** The subscriptions are JSON, as the manifests are from which their definitions come. */
export function storedTopics({ topics }: State): StoredTopic[] {
  return Array.from(topics, ([name, { subscriptions, former }]) => [
    name,
    JSON.stringify([...subscriptions.values()]),
    former,
  ]);
}

export function restoreTopics({ topics }: State, stored: readonly StoredTopic[]): void {
  for (const [name, json, former] of stored) {
    const all = JSON.parse(json) as Subscription[]; // `storedTopics` wrote it
    topics.set(name, { subscriptions: new Map(all.map((one) => [one.task.name, one])), former });
  }
}

/** For the digest. */
export function describeTopics({ topics }: State): unknown[] {
  return Array.from(topics, ([name, { subscriptions, former }]) => [
    name,
    Array.from(subscriptions, ([task, { app, sinceIndex, isShared = false }]) => [
      task,
      app,
      sinceIndex,
      isShared,
    ]),
    former,
  ]);
}
