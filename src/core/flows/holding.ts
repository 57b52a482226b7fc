// Holds permanently failed tasks until someone retries them, while their job stays open (F9). A stored spec has
// `onFailure: "ask"` for this, which was the option's first name.

import { limits } from "../../protocol/limits.ts";
import { endReason } from "../../protocol/model.ts";
import type { RequestKey } from "../entry.ts";
import { isHeld } from "./held.ts";
import { refuse, type Answer } from "../refusal.ts";
import type { Job } from "../state.ts";
import { addTimer, type HeldTimer } from "../timers.ts";
import { emit, type Turn } from "../turn.ts";
import { wholeIfGang } from "../gangs/gang.ts";
import { findKey } from "../jobs/keys.ts";
import { sweep } from "../jobs/stop.ts";
import { resetTries } from "../steps/record.ts";

/** Whether a task of this job is held when it has failed permanently. */
export function mayHold({ spec, stopping }: Job): boolean {
  return spec.onFailure === "ask" && stopping === null;
}

/** Holds the tasks in a range. None of them may be assigned or ended. */
export function holdTasks(
  turn: Turn,
  job: Job,
  first: number,
  count: number,
  reason: number,
): void {
  emit(turn, { kind: "asking", v: 1, job: job.number, ...wholeIfGang(job, first, count), reason });
}

/** Ends tasks that the master itself has given up on, or holds them. None of them is assigned. */
export function giveUp(turn: Turn, job: Job, first: number, count: number, reason: number): void {
  if (mayHold(job)) holdTasks(turn, job, first, count, reason);
  else sweep(turn, job, first, count, reason);
}

export interface RetryHeldRequest {
  readonly kind: "retryHeld";
  readonly job: number;
  readonly first: number;
  readonly count: number;
  /** Without it, a late repeat would retry a task that has failed again meanwhile. */
  readonly key: RequestKey | null;
}

/** Gives each held task in the range one more attempt. */
export function retryHeld(turn: Turn, request: RetryHeldRequest): Answer<{ retried: number }> {
  const { key } = request;
  const known = key && findKey(turn.state, key);
  if (known) return known.ok ? { ok: true, retried: 0 } : known;
  const job = turn.state.jobs.get(request.job);
  if (!job) return refuse("not_found", `There is no job ${request.job}.`);
  if (!mayHold(job)) return { ok: true, retried: 0 };
  const most = Math.min(request.count, limits.sliceTasksMax, job.tasks.count - request.first);
  const { first, count } = wholeIfGang(job, request.first, most);
  let retried = 0;
  for (let task = first; task < first + count; task++) {
    if (!isHeld(job, task)) continue;
    retried++;
    resetTries(turn, job, task);
  }
  if (retried > 0) emit(turn, { kind: "answered", v: 1, job: job.number, first, count });
  if (key) emit(turn, { kind: "keyNoted", v: 1, job: job.number, key, skipped: false });
  return { ok: true, retried };
}

/** The cost of one entry, measured in tasks. */
const entryWeight = 10;

/** Ends one slice of the held tasks that nobody has retried in time. Returns the work done, measured in tasks. */
export function expireHeld(turn: Turn, timer: HeldTimer): number {
  const job = turn.state.jobs.get(timer.job);
  const flow = job?.flow;
  if (!job || !flow || flow.held === 0 || flow.heldUntil > timer.at || !mayHold(job)) return 0;
  const reasonOf = (task: number) => (isHeld(job, task) ? (job.tasks.run?.reason[task] ?? 0) : 0);
  let task = timer.first;
  let work = 0;
  while (task < job.tasks.count && work < limits.sliceTasksMax) {
    const [first, reason] = [task, reasonOf(task)];
    const most = Math.min(job.tasks.count, first + limits.sliceTasksMax - work);
    while (task < most && reasonOf(task) === reason) task++;
    work += task - first;
    if (reason === 0) continue;
    sweep(turn, job, first, task - first, reason, expiryError(reason));
    work += entryWeight;
  }
  // A task behind this position may have been held meanwhile, so the search wraps around.
  if (flow.held > 0) addTimer(turn.state.timers, { ...timer, first: task % job.tasks.count });
  return work;
}

/** The error that the attempt threw is in the archive only, since a million of them would fill the memory. */
function expiryError(reason: number): Uint8Array {
  const days = limits.heldTaskMs / 86_400_000;
  const message = `The task was not retried within ${days} days after ${endReason(reason).text}.`;
  const hint = "See the error from the task's last attempt: `skein task get`.";
  const json = JSON.stringify({ name: "Unanswered", message, hint });
  return Uint8Array.from(json, (character) => character.charCodeAt(0));
}
