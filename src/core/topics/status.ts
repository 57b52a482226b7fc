// Says whether the workers that run now still declare a subscription.

import { isLive } from "../apps/app.ts";
import type { State } from "../state.ts";
import { declaringVersion } from "./subscriptions.ts";

export function stateOfSubscription(state: State, topic: string, task: string) {
  const version = state.definitions.get(task)?.version;
  if (!version || !isLive(version)) return "absent";
  return declaringVersion(state, topic, task) ? "active" : "undeclared";
}
