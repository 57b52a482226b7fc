// Follows an invoked child through its retries (Q14). It has at most one, and so has a parent that needs it. So
// the runs of both form chains, and no two jobs can continue the same child.

import { saysCancelled } from "../../../../core/explain/stopped.ts";
import { SkeinError } from "../../../../protocol/errors.ts";
import { isOfSubmit, stepLabel, type StepRecord } from "../../../../protocol/model/steps.ts";
import { readState } from "../../../deciding/loop/propose.ts";
import type { Lineage } from "../../../lineage/lineage.ts";
import { failedTasks, jobWithId } from "../../../lineage/load.ts";
import type { JobJson } from "../../../storage/archive/job-json.ts";
import type { Master } from "../../../wiring/parts.ts";
import { fromStartHint } from "../../records/retry-copy.ts";
import { RepeatsOnceStep } from "./once-steps.ts";
import { planRetry, type Requester, type RetryPlan, type Source } from "./plan.ts";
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
export async function planChild(
  master: Master,
  last: Run,
  kind: "invoked" | "submitted" = "invoked",
  requester?: Requester,
): Promise<RetryPlan> {
  if (last.ended === null) throw new StillStopping(last.id);
  const places = await failedTasks(master.archive, last.number);
  return planRetry(
    master,
    last,
    places,
    kind === "invoked" ? { kind } : { kind, places },
    requester,
  );
}

export interface ContinuedChildren {
  /** The steps with `once` whose failures they replay. */
  readonly replayed: Set<string>;
  /** The ids of those that a user has cancelled. */
  readonly cancelled: Set<string>;
}

/**
 * Checks now what the retry will need later, at any depth. When an invoke meets such a refusal, a `catch` may take
 * it for the child's failure. Only the plans tell which children the retry reaches, so this adds that to the lineage.
 */
export async function checkChildren(
  master: Master,
  plan: RetryPlan,
  lineage: Lineage,
  found: ContinuedChildren = { replayed: new Set(), cancelled: new Set() },
): Promise<ContinuedChildren> {
  for (const record of [...plan.invokes, ...plan.submits]) {
    const runs = await runsOf(master, record);
    const kind = isOfSubmit(record) ? "submitted" : "invoked";
    if (kind === "submitted" && runs.some(({ state }) => state === "succeeded")) continue;
    const last = runs.at(-1) ?? runs[0];
    const member = lineage.members.get(last.id);
    if (member && (await isRunningManualRetry(master, last))) {
      member.isContested = true;
      continue;
    }
    const own = await planChild(master, last, kind, { by: "parent", withRivals: true });
    for (const step of own.once.replayed) found.replayed.add(`${step} of ${last.task}`);
    if (own.tasks.length > 0 && (last.cancelledAfterFailure ?? saysCancelled(last.reason)))
      found.cancelled.add(last.id);
    await checkChildren(master, own, lineage, found);
  }
  return found;
}

/** For a recovery's dry run, while undos are still owed. Other refusals are left to the retry. @throws RepeatsOnceStep */
export async function checkOnceAfterUndos(master: Master, job: Source): Promise<void> {
  if (master.loop.peek(({ onceTasks }) => onceTasks.size === 0)) return;
  const check = async (run: Source, by: Requester["by"] = "parent"): Promise<void> => {
    const places = await failedTasks(master.archive, run.number);
    // Only this mode can be planned before the undos have succeeded.
    const plan = await planRetry(
      master,
      run,
      places,
      { kind: "submitted", places },
      { by, withRivals: true },
    );
    for (const record of [...plan.invokes, ...plan.submits]) {
      const runs = await runsOf(master, record);
      if (!runs.some(({ state }) => state === "succeeded")) await check(runs.at(-1) ?? runs[0]);
    }
  };
  await check(job, "bulk").catch((error: unknown) => {
    const isRefusal = error instanceof SkeinError || error instanceof StillStopping;
    if (error instanceof RepeatsOnceStep || !isRefusal) throw error;
  });
}

/** One that is being cancelled does not count, because the request waits for it. */
async function isRunningManualRetry(master: Master, { number, ended, spec }: Run) {
  if (ended !== null || spec.childOf) return false;
  return readState(master, ({ jobs }) => {
    const job = jobs.get(number);
    return job?.ended === "" && job.stopping === null;
  });
}

/** This also holds for the manual retry of such a child. */
export function isInvoked({ spec }: Pick<Source, "spec">): boolean {
  return stepLabel in spec.labels;
}
