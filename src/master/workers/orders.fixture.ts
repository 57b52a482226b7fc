// Shows orders as a worker sees them.

import type { State } from "../../core/state.ts";
import type { MasterStart } from "../../protocol/messages.ts";
import { expandRun } from "../../protocol/run-message.ts";
import { orderMessages, type AssignedRange, type OrderSecrets } from "./orders.ts";

/** The orders for these attempts, as the state's first worker would expand them. */
export function startMessages(
  state: State,
  starts: readonly AssignedRange[],
  secrets: OrderSecrets = {},
): MasterStart[] {
  const [worker] = state.workers.values();
  if (!worker) throw new Error("the state has no worker");
  return orderMessages(state, worker, starts, secrets).map((run) =>
    expandRun(run, { kind: JSON.parse, labels: JSON.parse }),
  );
}
