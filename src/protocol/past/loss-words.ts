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

export function partOfText({ partOf }: LossView["items"][number]): string {
  if (!partOf) return "";
  const { id, task, callerId = id, step } = partOf;
  return `${task} ${callerId}${step === undefined ? "" : `, as ${JSON.stringify(step)}`}`;
}

export const endedJobsNote =
  "Failed and cancelled jobs are not listed, but may have been retried in the lost span. Retry them before the acknowledgement to have them listed. Afterward, a recovery skips only those whose task has already reached a `once` step in this cluster.";
