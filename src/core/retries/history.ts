// Records which workers have failed each task (S16). Only `apply` may call these functions.

import { endReasons, taskState } from "../../protocol/model.ts";
import type { AttemptFailed } from "../entry.ts";
import { present } from "../invariants.ts";
import { remembersFailedWorkers } from "../masters/old-rules.ts";
import { pairs } from "../plain.ts";
import type { Job, State } from "../state.ts";
import { sumRetry } from "../sums.ts";
import { enterGroup, groupHeads, retryOf } from "./groups.ts";
import { bytesOfRetries, workersMax, type JobRetries, type TaskRetry } from "./records.ts";
import { blamesWorker, endStreak, extendStreak, isMovableLoadError } from "./streaks.ts";

/** Each set of workers needs a class or a group. Beyond these numbers, a task remembers only its last worker. */
const classesPerQueueMax = 256;
const groupsPerJobMax = 32;

/** Called when an attempt has ended without an outcome, after its failure is charged and before its task moves. */
export function noteAttemptEnd(state: State, job: Job, entry: AttemptFailed): void {
  const { task, worker, reason } = entry;
  if (reason === endReasons.suspended.code) {
    forgetRetry(state, job, task);
    endStreak(state, job, worker);
  }
  if (!entry.charged && isMovableLoadError(state, job, reason))
    return noteLoadError(state, job, entry);
  if (!entry.charged || !blamesWorker(reason) || job.gang || job.spec.serves) return;
  if (!remembersFailedWorkers(state)) return;
  // Each step has its own attempts, and so its own history.
  const isFirst = job.tasks.run?.failures[task] === 1;
  const before = isFirst ? undefined : retryOf(job, task);
  const others = before?.failedOn.filter((one) => one !== worker) ?? [];
  const failedOn = [...others, worker].slice(-workersMax);
  const repeats = before ? before.repeats + Number(before.failedOn.includes(worker)) : 0;
  const unableOn = retryOf(job, task)?.unableOn?.filter((one) => one !== worker) ?? [];
  const retry = { failedOn, repeats, readyTime: state.time };
  setRetry(state, job, task, unableOn.length > 0 ? { ...retry, unableOn } : retry);
  extendStreak(state, job, task, worker);
}

function noteLoadError(state: State, job: Job, { task, worker }: AttemptFailed): void {
  const { failedOn = [], repeats = 0, unableOn: before = [] } = retryOf(job, task) ?? {};
  const unableOn = [...before.filter((one) => one !== worker), worker];
  setRetry(state, job, task, { failedOn, repeats, readyTime: state.time, unableOn });
  extendStreak(state, job, task, worker);
}

/** Called when a task of a job with retries has become ready, before the job's class is updated. */
export function noteRetryReady(state: State, job: Job, task: number, isWoken: boolean): void {
  const retries = present(job.retries, "the retries of a job");
  const retry = retries.byTask.get(task);
  // This comes first. Otherwise the count of groups would depend on stale tasks, which a snapshot does not have.
  enterGroup(job, retries, task);
  if (!retry) return;
  const isTrimmed = retry.failedOn.length > 1 && hasTooManySets(state, job, retries);
  const failedOn = isTrimmed ? retry.failedOn.slice(-1) : retry.failedOn;
  const readyTime = isWoken ? state.time : retry.readyTime;
  setRetry(state, job, task, { ...retry, failedOn, readyTime });
  if (isTrimmed) enterGroup(job, retries, task);
}

function hasTooManySets(state: State, job: Job, retries: JobRetries): boolean {
  const classes = state.classesOf.get(present(state.queues.get(job.spec.queue), "queue"));
  if (classes && classes.size >= classesPerQueueMax) return true;
  return groupHeads(job, retries).length >= groupsPerJobMax;
}

export function forgetRetry(state: State, job: Job, task: number): void {
  if (retryOf(job, task)) setRetry(state, job, task, undefined);
}

function setRetry(state: State, job: Job, task: number, retry: TaskRetry | undefined): void {
  state.bytes -= bytesOfRetries(job.retries);
  job.retries ??= { byTask: new Map(), groups: new Map(), othersFrom: job.tasks.readyFrom };
  const { byTask } = job.retries;
  const before = byTask.get(task);
  if (before) sumRetry(job, task, before, -1);
  if (retry) {
    byTask.set(task, retry);
    sumRetry(job, task, retry, 1);
  } else byTask.delete(task);
  if (byTask.size === 0) job.retries = undefined;
  state.bytes += bytesOfRetries(job.retries);
  state.touched.jobs.add(job.number);
}

/** A snapshot has only `byTask`. The job must have its columns and suspects already. */
export function restoreRetries(job: Job, stored: unknown): void {
  const byTask = new Map(pairs<number, TaskRetry>(stored));
  job.retries = { byTask, groups: new Map(), othersFrom: 0 };
  for (const task of byTask.keys()) {
    if (job.tasks.state[task] === taskState.ready) enterGroup(job, job.retries, task);
  }
}
