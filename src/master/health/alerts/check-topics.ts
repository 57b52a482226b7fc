// Finds subscriptions that a deploy has dropped from the code. Their jobs still run, so nothing else would show them.

import type { State } from "../../../core/state.ts";
import { stateOfSubscription } from "../../../core/topics/status.ts";
import type { Alert } from "../../../protocol/model/alerts.ts";
import { warn } from "./raise.ts";

export function checkSubscriptions(state: State): Alert[] {
  return [...state.topics].flatMap(([topic, { subscriptions }]) =>
    [...subscriptions.keys()]
      .filter((task) => stateOfSubscription(state, topic, task) === "undeclared")
      .map((task) =>
        warn(
          `Task ${task} still gets the messages of topic ${topic}, although its deployed code does not subscribe to it.`,
          `skein topic unsubscribe ${topic} ${task}`,
        ),
      ),
  );
}
