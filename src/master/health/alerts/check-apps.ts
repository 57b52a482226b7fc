// Reports the named tasks whose recent jobs mostly fail. The archive finds them (recent-jobs.ts), so a restart
// forgets nothing and every master agrees. Unlike a submitted job, a named one has no owner who waits for it, so a
// task that has never worked is reported too (X13).

import { offers, workersOf } from "../../../core/apps/versions.ts";
import type { Definition } from "../../../core/apps/app.ts";
import { workOfNamedTask } from "../../../core/jobs/phases.ts";
import type { State } from "../../../core/state.ts";
import { alertKey } from "../../../core/alerts/alert.ts";
import type { Alert } from "../../../protocol/model/alerts.ts";
import { failuresFilter, recentJobsText } from "../../../display/task-activity-text.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import { shortId } from "../../../text/format.ts";
import type { FailingTask } from "../../storage/archive/named/recent-jobs.ts";
import { raise } from "./raise.ts";
import { failingTaskText } from "./sentences.ts";

/** How long running jobs can postpone the verdict on their task. */
const undecidedMs = 600_000;

/** Leaves out the tasks that a deploy has removed, that have not failed recently, or that cannot be judged yet. */
export function stillFailing(
  state: State,
  failing: readonly FailingTask[],
  wall: number,
): FailingTask[] {
  return failing.flatMap((one) => {
    const definition = state.definitions.get(one.task);
    if (!definition?.isOffered || wall - one.lastAt > pastLimits.failingQuietMs) return [];
    if (isUndecided(state, one, wall)) return [];
    return { ...one, deploy: one.deploy ?? (one.hasWorked ? null : addedBy(definition)) };
  });
}

/** Failures are often quicker than successes, so the first few results of a burst say little while the rest is running. */
function isUndecided(state: State, failing: FailingTask, wall: number): boolean {
  const { task, since, jobs, failed, retrying } = failing;
  if (jobs >= pastLimits.failingJobsMax || wall - since > undecidedMs) return false;
  if (state.alerts.has(alertKey({ name: "TaskFailing", about: task }))) return false;
  // A running job may be one of those that are retrying.
  const others = workOfNamedTask(state, task).jobs.running - retrying;
  return 2 * (failed + retrying) <= jobs + others;
}

/** The version that added the task to its app. Null if the oldest kept version has it. */
function addedBy({ app, task }: Definition): string | null {
  const versions = [...app.versions.values()];
  const first = versions.findIndex(({ byName }) => byName.has(task.name));
  return first > 0 ? (versions[first]?.name ?? null) : null;
}

export function namedTaskAlert(state: State, failing: FailingTask): Alert {
  const { task, deploy, firstJob, lastJob } = failing;
  const app = state.definitions.get(task)?.app.name ?? "";
  const workers = workersOf(state, app).filter((worker) => offers(state, worker, task));
  const facts = {
    job: firstJob,
    hasNewCode: false,
    isNamed: true,
    ...(deploy !== null && { deploy: `version ${deploy} of ${app}` }),
    failing: workers.length,
    workers: workers.length,
    firstWorker: workers[0]?.info.id ?? "",
  };
  const failures = failuresFilter(task, failing);
  const text = `${failingTaskText(task, facts)} ${recentJobsText(failing)}`;
  const hint = `skein why ${shortId(lastJob)}`;
  const link = `/jobs?filter=${encodeURIComponent(failures)}`;
  // One of several workers may be at fault, and it takes `alertAfterMs` to find that out.
  const pendingMs = workers.length > 1 ? pastLimits.alertGraceMs : pastLimits.alertAfterMs;
  return raise("TaskFailing", text, { about: task, hint, link, failures, facts, pendingMs });
}
