// Describes a job that a commit loss holds back, for the command line and the dashboard.

import type { LossView } from "../protocol/point-in-time/incident-routes.ts";

/**
 * The hint shows a dry run, because users may paste it without reading, and a real acknowledgement would repeat the
 * work of the lost span.
 */
export const lostCommitsHint = "skein journal acknowledge --dry-run";

/** What a suspended task waits for if it has no open waits. */
export const lostCommitsWait = "the acknowledgement of lost commits";

export function heldBackText(item: LossView["items"][number]): string {
  const { isEarlier, steps, undo, otherLosses } = item;
  const names = steps.map((name) => `step ${JSON.stringify(name)}`);
  const isWhole = isEarlier || (undo && names.length === 0);
  const what = isWhole ? (undo ? "undo" : "job") : names.join(", ") || "any once step";
  if (otherLosses.length === 0) return what;
  return `${what} (also waits for the lost commits at batch ${otherLosses.join(", ")})`;
}

export function partOfText({ partOf }: LossView["items"][number]): string {
  if (!partOf) return "";
  const { id, task, callerId = id, step } = partOf;
  return `${task} ${callerId}${step === undefined ? "" : `, as ${JSON.stringify(step)}`}`;
}

export const endedJobsNote =
  "Failed and cancelled jobs are not listed, but may have been retried in the lost span. Their retries are refused until you have ruled that out.";
