// GET /v1/subscriptions and DELETE /v1/subscriptions/:topic/:task, and what the metrics say about subscriptions.

import { byText } from "../../../core/classes.ts";
import { workOfNamedTask } from "../../../core/jobs/phases.ts";
import type { State } from "../../../core/state.ts";
import { stateOfSubscription } from "../../../core/topics/status.ts";
import type { SubscriptionView } from "../../../protocol/topics/topic-routes.ts";
import { propose, readState } from "../../deciding/loop/propose.ts";
import type { GaugeSample, Registry } from "../../health/metrics/registry.ts";
import type { Master } from "../../wiring/parts.ts";
import type { ApiContext, Call, RouteResponse } from "../http/handler.ts";

export async function handleSubscriptions(
  { master }: ApiContext,
  { bearer: { scope } }: Call<"subscriptions">,
): Promise<RouteResponse<"subscriptions">> {
  const all = await readState(master, viewsOf);
  const items = all.filter(({ app }) => !scope || app === scope.app);
  return { items: items.toSorted((a, b) => byText(a.topic, b.topic) || byText(a.task, b.task)) };
}

function viewsOf(state: State): SubscriptionView[] {
  return [...state.topics].flatMap(([topic, { subscriptions }]) =>
    Array.from(subscriptions, ([task, { app, sinceWall }]) => ({
      topic,
      task,
      app,
      state: stateOfSubscription(state, topic, task),
      since: new Date(sinceWall).toISOString(),
      unfinished: Object.values(workOfNamedTask(state, task).jobs).reduce((a, b) => a + b, 0),
    })),
  );
}

export async function handleUnsubscribe(
  { master }: ApiContext,
  { bearer: actor, params: { topic, task } }: Call<"unsubscribe">,
): Promise<RouteResponse<"unsubscribe">> {
  await propose(master, { kind: "unsubscribe", topic, task, actor }, 1_024);
  return { topic, task };
}

export function addTopicMetrics(registry: Registry, { loop }: Pick<Master, "loop">): void {
  const help =
    "1 for each subscription, by state: active, absent or undeclared. Identical on all up-to-date masters; aggregate with max.";
  registry.gauge({ name: "skein_subscription", help, labels: ["topic", "task", "state"] }, () =>
    loop.peek((state) =>
      [...state.topics].flatMap(([topic, { subscriptions }]) =>
        Array.from(subscriptions.keys(), (task): GaugeSample => {
          return [1, topic, task, stateOfSubscription(state, topic, task)];
        }),
      ),
    ),
  );
}
