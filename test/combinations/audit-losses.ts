// The oracle for the time between a restore and its acknowledgement. No earlier job calls a provider, no earlier
// schedule creates a run, and no new job begins a `once` step.

import { has } from "./customers.ts";
import type { Desk, Findings } from "./desk.ts";
import type { Call } from "./providers.ts";

export function* checkHolds(desk: Desk, calls: readonly Call[]): Findings {
  for (const { restoredAt, acknowledgedAt } of desk.losses) {
    if (!acknowledgedAt) continue;
    for (const { at, order, job, task, kind, isOnce } of calls) {
      if (at <= restoredAt || at >= acknowledgedAt[task === "receipt" ? "mail" : "orders"])
        continue;
      // Nobody runs the schedule by hand meanwhile.
      const isEarlyRun = has(desk.customer, "schedule") && at < acknowledgedAt.orders;
      if (order.placedAt <= restoredAt || isEarlyRun)
        yield ["loss ignored", order, `${task} ${job}: ${kind}`];
      else if (isOnce) yield ["loss ignored", order, `the new job ${job} has posted`];
    }
  }
}
