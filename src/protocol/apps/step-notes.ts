// The words that the command line and the dashboard add to the state of a step.

import { plural } from "../text.ts";
import type { StepView } from "./step-views.ts";

export function stepNotes({ state, failures = 0, stopped, skipped }: StepView): string[] {
  // One failure is all that the state `failed` says by itself.
  const hasFailures = failures > (state === "failed" ? 1 : 0);
  return [
    ...(hasFailures ? [plural(failures, "failure")] : []),
    ...(stopped ? ["stopped by the task"] : []),
    ...(skipped ? ["skipped in a replay"] : []),
  ];
}
