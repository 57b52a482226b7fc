// Adds to the explanation of a ready task that the task is failing. More capacity would only fail its jobs sooner.

import type { Change } from "../../../core/explain/change.ts";
import type { Explanation } from "../../../core/explain/explain.ts";
import type { Outlook } from "../../../core/explain/outlook.ts";
import type { Job, State } from "../../../core/state.ts";
import { recentJobsText } from "../../../display/task-activity-text.ts";
import { stillFailing } from "../../health/alerts/check-apps.ts";
import type { FailingTask } from "../../storage/archive/named/recent-jobs.ts";
import type { Master } from "../../wiring/parts.ts";

const addsCapacity = new Set<Change["kind"]>(["concurrency", "runningMax", "slotsMax", "worker"]);

export function failingTaskOf(
  { archive, clock }: Master,
  state: State,
  { spec }: Job,
): FailingTask | undefined {
  if (spec.code.kind !== "app") return undefined;
  return stillFailing(state, archive.failingTasks, clock.wall()).find(
    ({ task }) => task === spec.task,
  );
}

export function whileFailing(
  said: Explanation & Outlook,
  failing: FailingTask | undefined,
): Explanation & Outlook {
  // Without a forecast, the task lacks a worker or is paused, and that advice still applies.
  if (!failing || said.state !== "ready" || !said.forecast) return said;
  const text = `Task ${failing.task} is failing. ${recentJobsText(failing)}`;
  return {
    ...said,
    verdict: `${text} ${said.verdict}`,
    reasons: [...said.reasons, { rule: "failing", text, workers: [] }],
    change: said.change.filter(({ kind }) => !addsCapacity.has(kind)),
  };
}
