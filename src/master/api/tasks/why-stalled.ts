// Adds a stall to the explanation of a task. Run times say nothing about the end of a hang, so there is no forecast.

import type { WhyView } from "../../../protocol/views.ts";
import { remedyOf, silenceText } from "../../health/troubles/of-progress.ts";
import type { Stall } from "../../health/progress/progress-watch.ts";

export function withStall(view: WhyView, stall: Stall | undefined): WhyView {
  if (!stall) return view;
  const { attempt, isDeadlock } = stall;
  const text = `It is stalled: ${silenceText(stall)}.`;
  const workers = attempt ? [attempt.worker.info.id] : [];
  return {
    ...view,
    verdict: `${view.verdict} ${text}`,
    reasons: [...view.reasons, { rule: "progress", text, workers }],
    forecast: view.forecast && { ms: null, text: "No estimate: the work ahead of it is stalled." },
    // More places would only fill up with more attempts that hang.
    change: attempt || isDeadlock ? [remedyOf(stall)] : view.change,
  };
}
