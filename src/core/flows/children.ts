// The rules for what a running task may submit and wait for (F1, F4, F6, F7).

import { isMapKey } from "../../protocol/model/map-key.ts";
import { limits } from "../../protocol/limits.ts";
import type { JobSpec } from "../../protocol/model.ts";
import { memberOf } from "../batching/members.ts";
import { inheritedByChild } from "../../protocol/model/job-inheritance.ts";
import { stepLabel } from "../../protocol/model/steps.ts";
import { isLendable } from "../accounting.ts";
import { rankForChild } from "../apps/pins.ts";
import { sortedAmounts } from "../classes.ts";
import { isEnded, workerOf } from "../columns.ts";
import { parentOf } from "./families.ts";
import { refuse, type Refusal } from "../refusal.ts";
import { labelsOf } from "../jobs/kinds.ts";
import type { Job, JobSettings, State } from "../state.ts";
import { isCurrent } from "../tasks.ts";
import type { AttemptName, Family, Parent } from "./flow.ts";
import { childConcurrency } from "../settling/ordered-keys.ts";
import { checkChildKey } from "../settling/key-checks.ts";
import { jobAbove } from "../settling/settled.ts";

/** The job of an attempt that is assigned now (F1). One in an input batch has no children, steps or permit of its own. */
export function runningJob(state: State, { job: number, task, attempt }: AttemptName) {
  const job = state.jobs.get(number);
  const runs = job?.stopping === null && isCurrent(job, task, attempt, workerOf(job.tasks, task));
  return runs && !(job.spec.batch && memberOf(state, job, task)) ? job : undefined;
}

export function attemptOver({ task, attempt }: AttemptName): Refusal {
  return refuse("attempt_over", `Attempt ${attempt} of task ${task} has already ended.`);
}

/** The spec of a child, with what it takes from its parent. */
export function childSpec(state: State, spec: JobSpec, job: Job, parent: Parent): JobSpec {
  const { task, inherits } = parent;
  const depth = depthOf(state, job) + 1;
  const parentRank = rankForChild(state, spec, job, task);
  const source = parent.inheritsTenant === false ? { ...job.spec, tenant: undefined } : job.spec;
  return Object.assign({}, spec, inheritedByChild(spec, source), {
    queue: inherits.queue ? job.spec.queue : spec.queue,
    priority: inherits.priority ? job.spec.priority : spec.priority,
    concurrency: childConcurrency(state, spec, job),
    labels: { flow: labelsOf(job)["flow"] ?? job.id, ...spec.labels },
    childOf: { job: job.id, task, depth, keeps: keeperFor(state, spec, job, task) !== undefined },
    ...(parentRank > 0 && { parentRank }),
  });
}

/** An undo is as deep as its original. Otherwise a chain of undos and children could keep any number of jobs unsettled. */
function depthOf(state: State, job: Job): number {
  const { spec } = (job.spec.undoOf && jobAbove(state, job.spec)) ?? job;
  return spec.childOf?.depth ?? 0;
}

/**
 * An invoked child that is submitted in parts starts only when it has all of them. So a child whose parts never arrive
 * has had no effects, and can be replaced (Q14). A child that runs again likewise waits for its earlier progress to be
 * copied (F2). `addChild` marks both with `ifClientGone`. A resumed map also waits for its earlier results (K17).
 */
export function awaitsInputs({ open, spec }: Job): boolean {
  if (!open || spec.ifClientGone !== "cancel") return false;
  return Boolean(spec.childOf && spec.origin) || spec.resumes !== undefined;
}

/** Refuses a child that could hang its parent, or that breaks a limit. */
export function checkChild(
  state: State,
  spec: JobSpec,
  job: Job,
  { task, waits }: Parent,
): Refusal | undefined {
  const family = job.flow?.families.get(task);
  if (spec.unique !== undefined) {
    const hint = "Submit it with `detached`, or use a concurrency key.";
    return refuse("invalid", "A child cannot have a unique name.", { hint });
  }
  if ((spec.childOf?.depth ?? 0) > limits.childDepthMax) {
    return refuse(
      "too_deep",
      `Children can be nested at most ${limits.childDepthMax} levels deep.`,
      { hint: "Use a loop in one task instead of recursion, or submit the job with `detached`." },
    );
  }
  if (!spec.firstRun && (family?.children.size ?? 0) >= limits.childrenMax) {
    const hint = "Use map to create one job with many tasks.";
    return refuse("too_large", `A task can have at most ${limits.childrenMax} children.`, { hint });
  }
  if (waits && job.spec.gang) return gangCannotWait(job);
  return (
    checkChildKey(state, spec, job) ??
    checkKept(state, spec, job, task) ??
    checkAfter(state, spec, family)
  );
}

export function gangCannotWait({ id }: Job): Refusal {
  return refuse("cannot_wait", `Job ${id} is a gang, and gang members cannot wait.`, {
    hint: "Run the gang from a parent task, and wait for other jobs in the parent.",
  });
}

/** Two tasks would deadlock if each held a resource that the other's child needs (F6). */
function checkKept(state: State, spec: JobSpec, job: Job, task: number): Refusal | undefined {
  const needed = spec.childOf?.keeps ? contestedBy(spec) : undefined;
  if (needed === undefined) return undefined;
  const keeper = keeperFor(state, spec, job, task) ?? "";
  return refuse("cannot_wait", `${keeper} while it waits, and this child needs ${needed}.`, {
    hint: "Request it only in the child, or submit the job with `detached` and do not wait for it.",
  });
}

/** A task that invokes a child releases all its resources when it is suspended, so only its ancestors count (Q6). */
function keeperFor(state: State, child: JobSpec, job: Job, task: number): string | undefined {
  return child.labels[stepLabel] === undefined
    ? keeperOf(state, job, task)
    : keeperAbove(state, job);
}

/** Whether an invoked child may be unable to start for as long as its parent is in its process. */
export function isHeldUpBy(child: Job, parent: Job): boolean {
  return contestedBy(child.spec) !== undefined && keptBy(parent.spec) !== undefined;
}

/** Names this task or the ancestor that holds a resource while it waits, such as `4f2a/3 keeps key "db"`. */
function keeperOf(state: State, job: Job, task: number): string | undefined {
  const kept = keptBy(job.spec);
  if (kept !== undefined) return `Task ${job.id}/${task} keeps ${kept}`;
  return keeperAbove(state, job);
}

function keeperAbove(state: State, job: Job): string | undefined {
  const { childOf } = job.spec;
  const above = childOf?.keeps ? parentOf(state, job) : undefined;
  // A task that has ended waits for nothing, and neither do those above it through this task.
  if (!childOf || !above || isEnded(above.tasks, childOf.task)) return undefined;
  return keeperOf(state, above, childOf.task);
}

/** An ordered key does not block descendants, because they run under it (F13). */
function keptBy(spec: JobSettings): string | undefined {
  return unlendable(spec.concurrency?.hold ? { concurrency: null, needs: spec.needs } : spec);
}

/** A resource that the child needs, and that a waiting task may be holding. */
function contestedBy(spec: JobSettings): string | undefined {
  const isOwn = spec.concurrency !== null && isMapKey(spec.concurrency.key);
  return unlendable(isOwn ? { concurrency: null, needs: spec.needs } : spec);
}

function unlendable({
  concurrency,
  needs,
}: Pick<JobSettings, "concurrency" | "needs">): string | undefined {
  if (concurrency !== null) return `the key ${JSON.stringify(concurrency.key)}`;
  const [name] = sortedAmounts(needs).find(([one]) => !isLendable(one)) ?? [];
  return name === undefined ? undefined : `the amount "${name}"`;
}

/** A job outside the family might itself wait for the parent (F7). */
function checkAfter(state: State, { after }: JobSpec, family?: Family): Refusal | undefined {
  for (const { job: id } of after) {
    const other = state.jobs.get(state.jobNumbers.get(id) ?? 0);
    if (other?.ended !== "" || family?.children.has(other.number)) continue;
    const message = `A child can depend only on its siblings or on finished jobs, and job ${id} is neither.`;
    return refuse("cannot_wait", message);
  }
  return undefined;
}
