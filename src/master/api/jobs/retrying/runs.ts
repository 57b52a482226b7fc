// Follows an invoked child through its retries (Q14). It has at most one, and so has a parent that needs it. So
// the runs of both form chains, and no two jobs can continue the same child.

import { SkeinError } from "../../../../protocol/errors.ts";
import { stepLabel, type StepRecord } from "../../../../protocol/model/steps.ts";
import { jobWithId } from "../../../lineage/load.ts";
import type { JobJson } from "../../../storage/archive/job-json.ts";
import type { Master } from "../../../wiring/parts.ts";
import { fromStartHint } from "../../records/retry-copy.ts";
import { failedTasks, planRetry, type RetryPlan, type Source } from "./plan.ts";
import { StillStopping } from "./stopping.ts";

/** A job as the archive has it. The counts of an unfinished one are those of its creation. */
export type Run = JobJson;

/** The child and its retries, oldest first. @throws SkeinError `archive_gone` */
export async function runsOf(
  master: Master,
  { name, value: id }: Pick<StepRecord, "name" | "value">,
): Promise<[Run, ...Run[]]> {
  const find = async (job: string) => {
    const run = await jobWithId(master.archive, job);
    if (run) return run;
    const message = `Job ${job}, which ran step ${JSON.stringify(name)}, is no longer retained, so the step's progress is unknown.`;
    throw new SkeinError("archive_gone", message, { hint: fromStartHint });
  };
  let last = await find(id);
  const runs: [Run, ...Run[]] = [last];
  while (last.retriedBy !== undefined) {
    const next = await find(last.retriedBy);
    if (isIncomplete(last, next)) break;
    runs.push((last = next));
  }
  return runs;
}

type Counted = Pick<Run, "ended" | "tasks"> & {
  readonly counts: Pick<Run["counts"], "succeeded">;
};

/** A retry that ended before it had all its tasks does not count, or the others could never run. */
export function isIncomplete(job: Counted, retry: Counted): boolean {
  return retry.ended !== null && retry.tasks < job.tasks - job.counts.succeeded;
}

/** Plans the retry of a child's last run. A child is cancelled soon after its parent's task has ended (F3). */
export async function planChild(master: Master, last: Run): Promise<RetryPlan> {
  if (last.ended === null) throw new StillStopping(last.id);
  const tasks = await failedTasks(master.archive, last.number);
  return planRetry(master, last, tasks, { kind: "invoked" });
}

/**
 * Checks now what the retry will need later, at any depth. When an invoke meets such a refusal, a `catch` may take
 * it for the child's failure. Returns the names of the tasks whose children will start over.
 */
export async function checkChildren(master: Master, plan: RetryPlan): Promise<string[]> {
  const restarting = new Set(plan.restartsChildren ? [plan.source.spec.task] : []);
  for (const invoke of plan.invokes) {
    const [first, ...retries] = await runsOf(master, invoke);
    const inner = await planChild(master, retries.at(-1) ?? first);
    for (const task of await checkChildren(master, inner)) restarting.add(task);
  }
  for (const submit of plan.submits) {
    const runs = await runsOf(master, submit);
    if (runs.some(({ state }) => state === "succeeded")) continue;
    const last = runs.at(-1) ?? runs[0];
    if (last.ended === null) throw new StillStopping(last.id);
    const places = await failedTasks(master.archive, last.number);
    const inner = await planRetry(master, last, places, { kind: "submitted", places });
    for (const task of await checkChildren(master, inner)) restarting.add(task);
  }
  return [...restarting];
}

/** This also holds for the manual retry of such a child. */
export function isInvoked({ spec }: Pick<Source, "spec">): boolean {
  return stepLabel in spec.labels;
}
