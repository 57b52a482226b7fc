// Begins a subscription when a worker registers with it, and ends it only on request (C13).

import { limits } from "../../protocol/limits.ts";
import type { Manifest } from "../../protocol/model/apps.ts";
import { isLive, type AppVersion } from "../apps/app.ts";
import { noteAsked, type Actor } from "../audit.ts";
import { checkLevel } from "../masters/feature-level.ts";
import { levelOf } from "../masters/level-table.ts";
import { refuse, type Answer, type Refusal } from "../refusal.ts";
import type { State } from "../state.ts";
import { emit, type Turn } from "../turn.ts";
import { checkSubscribers } from "./sharing.ts";

const unchanged = {
  kind: "topicChanged",
  v: 1,
  subscribed: [],
  unsubscribed: [],
  forgotten: [],
} as const;

/** Refuses the registration of a worker whose new subscriptions are not allowed, or cannot be stored. */
export function checkSubscriptions(state: State, manifest: Manifest): Refusal | undefined {
  const added = newSubscriptions(state, manifest);
  if (added.size === 0) return undefined;
  const refusal =
    checkLevel(state, levelOf("topicChanged"), "subscriptions to topics") ??
    checkSubscribers(state, manifest);
  if (refusal) return refusal;
  const hint = "Remove unused subscriptions. `skein topic list` shows them.";
  for (const [topic, tasks] of added) {
    const known = state.topics.get(topic)?.subscriptions.size ?? 0;
    if (known + tasks.length <= limits.subscribersMax) continue;
    const message = `Topic ${topic} can have at most ${limits.subscribersMax} subscribers.`;
    return refuse("conflict", message, { hint });
  }
  const used = [...state.topics].filter(([, { subscriptions }]) => subscriptions.size > 0);
  const all = new Set([...used.map(([name]) => name), ...added.keys()]);
  if (all.size <= limits.topicsMax) return undefined;
  return refuse("conflict", `At most ${limits.topicsMax} topics can have subscribers.`, { hint });
}

/** Called when a worker has registered. */
export function subscribe(turn: Turn, manifest: Manifest): void {
  const { topics } = turn.state;
  for (const [topic, subscribed] of newSubscriptions(turn.state, manifest))
    emit(turn, { ...unchanged, topic, subscribed });
  for (const [topic, { subscriptions, former }] of topics) {
    if (topics.size <= limits.topicsMax) return;
    if (subscriptions.size === 0) emit(turn, { ...unchanged, topic, forgotten: former });
  }
}

/** The names of the tasks, by their topics. */
function newSubscriptions({ topics }: State, { tasks }: Manifest): Map<string, string[]> {
  const added = new Map<string, string[]>();
  for (const { name, subscribe: topic } of tasks) {
    if (topic === undefined || topics.get(topic)?.subscriptions.has(name)) continue;
    added.set(topic, [...(added.get(topic) ?? []), name]);
  }
  return added;
}

export interface UnsubscribeRequest {
  readonly kind: "unsubscribe";
  readonly topic: string;
  readonly task: string;
  readonly actor: Actor;
}

export function unsubscribe(turn: Turn, { topic, task, actor }: UnsubscribeRequest): Answer {
  const { state } = turn;
  const known = state.topics.get(topic);
  const subscription = known?.subscriptions.get(task);
  if (!known || !subscription) {
    const hint = "`skein topic list` shows the subscriptions.";
    return refuse("not_found", `Task ${task} does not subscribe to topic ${topic}.`, { hint });
  }
  if (actor.scope && actor.scope.app !== subscription.app)
    return refuse("forbidden", `Task "${task}" does not belong to app ${actor.scope.app}.`);
  // Workers register again after every failover, so the subscription would return at an arbitrary time.
  const declaring = declaringVersion(state, topic, task);
  if (declaring) {
    const message = `Task ${task} still subscribes to ${topic} in version ${declaring.name} of app ${subscription.app}, which has a worker.`;
    return refuse("conflict", message, {
      hint: "First deploy the app without the task or its `subscribe`, or stop its workers.",
    });
  }
  const forgotten = [...known.former, task].slice(0, -limits.subscribersMax);
  emit(turn, { ...unchanged, topic, unsubscribed: [task], forgotten });
  noteAsked(turn, { actor, what: "unsubscribe", on: `${task} from ${topic}` });
  return { ok: true };
}

/** A live version in which the task subscribes to the topic. */
export function declaringVersion(
  { definitions }: State,
  topic: string,
  task: string,
): AppVersion | undefined {
  const versions = [...(definitions.get(task)?.app.versions.values() ?? [])];
  return versions.find((one) => isLive(one) && one.byName.get(task)?.subscribe === topic);
}
