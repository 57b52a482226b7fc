// Describes a job that a loss holds back, for the command line and the dashboard.

import type { LossView } from "./incident-routes.ts";

/** What a suspended task waits for if it has no open waits. */
export const lossWait = "the acknowledgement of a loss";

export function heldBackText({ steps, undo, otherLosses }: LossView["items"][number]): string {
  const parts = [...steps.map((name) => `step ${JSON.stringify(name)}`), ...(undo ? ["undo"] : [])];
  const what = parts.join(", ") || "later once steps";
  if (otherLosses.length === 0) return what;
  return `${what} (also waits for the loss at batch ${otherLosses.join(", ")})`;
}
