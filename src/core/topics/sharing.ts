// Restricts a topic to the app of its subscribers, unless one of them defines it as shared (C18). Otherwise an app's
// token could read another app's messages and run its tasks, and two apps that choose the same name would mix their
// messages.

import type { Manifest } from "../../protocol/model/apps.ts";
import { refuse, type Refusal } from "../refusal.ts";
import type { State } from "../state.ts";

/** `app` is that of the publisher's token. Any other publisher may enqueue the subscribers' tasks anyway. */
export function checkPublisher(state: State, topic: string, app: string | undefined) {
  const all = app === undefined ? [] : subscriptionsTo(state, topic);
  const [first] = all;
  if (!first || all.some((one) => one.isShared || one.app === app)) return undefined;
  return refusePrivate(topic, first.app);
}

/** Only a new subscription is checked, because workers register again after every failover. */
export function checkSubscribers(state: State, { app, tasks }: Manifest): Refusal | undefined {
  for (const { name, subscribe: topic, sharesTopic } of tasks) {
    if (topic === undefined || state.topics.get(topic)?.subscriptions.has(name)) continue;
    const all = subscriptionsTo(state, topic);
    const other = all.find((one) => one.app !== app);
    if (!other) continue;
    if (!all.some(({ isShared }) => isShared)) return refusePrivate(topic, other.app);
    if (sharesTopic) continue;
    const message = `App ${other.app} subscribes to topic ${topic}, but app ${app} does not define it as shared.`;
    return refuse("forbidden", message, {
      hint: "If they mean the same topic, pass `shared: true` to defineTopic. Otherwise rename it.",
    });
  }
  return undefined;
}

function subscriptionsTo({ topics }: State, topic: string) {
  return [...(topics.get(topic)?.subscriptions.values() ?? [])];
}

function refusePrivate(topic: string, owner: string): Refusal {
  return refuse("forbidden", `Topic ${topic} belongs to app ${owner}.`, {
    hint: `Use another name. To open it to all apps, pass \`shared: true\` to defineTopic, and deploy ${owner} first.`,
  });
}
