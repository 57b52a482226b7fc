// Adds a stall to the explanation of a task. Run times say nothing about the end of a hang, so there is no forecast.

import type { WhyView } from "../../../protocol/views.ts";
import { remedyOf, inactivityText } from "../../health/alerts/check-progress.ts";
import type { WorkStall } from "../../health/progress/progress-watch.ts";

export interface StallFacts {
  readonly stall: WorkStall | undefined;
  /** The journal records a stall of the task's queue, and a new leader does not know yet which tasks that stall blocks. */
  readonly hasInheritedStall: boolean;
}

export function withStall(view: WhyView, { stall, hasInheritedStall }: StallFacts): WhyView {
  const isForecast = view.state === "ready" && view.forecast !== null;
  const forecast = { ms: null, text: "No estimate: work in its queue is stalled." };
  if (!stall) return hasInheritedStall && isForecast ? { ...view, forecast } : view;
  const { attempt, cause } = stall;
  const text = `It is stalled: ${inactivityText(stall)}.`;
  const workers = attempt ? [attempt.worker.info.id] : [];
  return {
    ...view,
    // A verdict may end with a command, so it comes last.
    verdict: `${text} ${view.verdict}`,
    reasons: [...view.reasons, { rule: "progress", text, workers }],
    forecast: view.forecast && {
      ...forecast,
      text: "No estimate: the work ahead of it is stalled.",
    },
    // More permits would only fill up with more attempts that hang.
    change: attempt || cause === "deadlock" ? [remedyOf(stall)] : view.change,
  };
}
