// The oracle for the end of an undo. Only the deletion of its job cancels it, and by default no outage fails it.

import { exempt } from "../exemptions.ts";
import { has } from "./customers.ts";
import type { Desk, Findings } from "./desk.ts";
import type { Call } from "./providers.ts";

export function* checkUndos(desk: Desk, calls: readonly Call[]): Findings {
  const { customer } = desk;
  for (const undo of desk.endedUndos.values()) {
    const order = desk.orderOf(undo);
    if (undo.state === "cancelled" && !exempt("deleted", desk.was(order, "erased")))
      yield ["undo stopped", order, desk.describe(undo)];
    // Only the order's own undo can lack steps. The error of a post is final, unless its start was withdrawn.
    const hasSteps = has(customer, "steps") || undo.task !== "order/undo";
    const last = calls.findLast(({ job }) => job === undo.id);
    const isOutage = last?.failedAt !== undefined && last.kind !== "post";
    if (undo.state === "failed" && customer.hasLastingUndos && hasSteps && isOutage)
      yield ["gave up early", order, desk.describe(undo)];
  }
}
