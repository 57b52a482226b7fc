// Handles a task's report that it is waiting for a job. If the job is its child, the task sleeps until the child has
// ended (F5, F7).

import type { JobNumber } from "../../protocol/ids.ts";
import { isAsleep } from "./families.ts";
import { isOverdue } from "../hosted/overdue.ts";
import { refuse, type Answer, type Refusal } from "../refusal.ts";
import { checkEndlessWait } from "../settling/endless-waits.ts";
import type { Job, State } from "../state.ts";
import { emit, type Turn } from "../turn.ts";
import type { AttemptName } from "./flow.ts";
import { attemptOver, gangCannotWait, runningJob } from "./children.ts";

export interface WaitRequest extends AttemptName {
  readonly kind: "wait";
  readonly child: JobNumber;
}

export function wait(turn: Turn, request: WaitRequest): Answer<{ asleep: boolean }> {
  const job = runningJob(turn.state, request);
  if (!job) return attemptOver(request);
  const refusal = checkWait(turn.state, job, request.task, request.child);
  if (refusal) return refusal;
  lendFor(turn, job, request, request.child);
  return { ok: true, asleep: isAsleep(job, request.task) };
}

/** Replicas and commands may wait for any job that they do not block, and lend nothing unless it is their child. */
export function checkWait(
  state: State,
  job: Job,
  task: number,
  number: JobNumber,
): Refusal | undefined {
  const other = state.jobs.get(number);
  if (other?.ended !== "" || job.spec.serves) return undefined;
  if (job.spec.code.kind === "command") return checkEndlessWait(state, job, other);
  if (job.spec.gang) return gangCannotWait(job);
  const isOwn = job.flow?.families.get(task)?.children.has(number);
  return isOwn ? undefined : unrelatedWait(`job ${other.id}`);
}

export function unrelatedWait(what: string): Refusal {
  return refuse(
    "cannot_wait",
    `A task can wait only for its own children, and ${what} is not one of them.`,
    {
      hint: "Move the remaining work into a job that runs `after` that one, and submit it with `detached`.",
    },
  );
}

/** Lets the attempt sleep, if the job is an unfinished child that it does not wait for yet. */
export function lendFor(
  turn: Turn,
  job: Job,
  { task, attempt }: AttemptName,
  child: JobNumber,
): void {
  const family = job.flow?.families.get(task);
  if (!family?.children.has(child) || family.waits.has(child) || job.spec.gang) return;
  if (turn.state.jobs.get(child)?.ended !== "" || isOverdue(turn.state, job, task)) return;
  emit(turn, { kind: "lent", v: 1, job: job.number, task, attempt, child });
}
