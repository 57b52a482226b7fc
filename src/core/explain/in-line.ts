// Counts the tasks that go before a ready task: higher-priority, deeper, and earlier tasks in its queue that compete
// for the same workers. Placement itself never uses this count.

import { taskState } from "../../protocol/model.ts";
import { keyOfClass } from "../classes.ts";
import { stateOf } from "../columns.ts";
import { hasEnoughAsleep } from "../flows/crowds.ts";
import { competeOn } from "../hosted/places.ts";
import { couldEverRun, isOvertakenBy } from "../placement/filters.ts";
import type { Job, State, TaskClass, Worker } from "../state.ts";
import { byTicket, frontOf, jobsIn } from "../job-line.ts";

/** Ready tasks of one job that go first. */
export interface Before {
  readonly job: Job;
  readonly tasks: number;
}

export interface InLine {
  readonly before: readonly Before[];
  readonly tasks: number;
  /** The number of other jobs in `before`. */
  readonly jobs: number;
}

/** The budget of worker checks per call. Once it is spent, the remaining classes are assumed to compete. */
const looksMax = 20_000;

export function inLine(state: State, job: Job, task: number, takers: readonly Worker[]): InLine {
  const before: Before[] = [];
  const older = readyBelow(job, task);
  let looks = looksMax;
  for (const own of state.classes.values()) {
    const lead = own.priority - job.spec.priority || own.depth - (job.spec.childOf?.depth ?? 0);
    if (own.queue !== job.spec.queue || lead < 0) continue;
    if (own.key !== keyOfClass(job) && looks > 0) {
      looks -= takers.length;
      if (!wantsOneOf(state, own, job, takers)) continue;
    }
    for (const other of jobsIn(own)) {
      if (other === job || isOvertakenBy(state, other, job)) continue;
      const ready = other.tasks.counts[taskState.ready] ?? 0;
      const tasks = lead > 0 ? ready : Math.min(ready, ticketsBefore(other, job, older));
      if (tasks > 0) before.push({ job: other, tasks });
    }
  }
  if (older > 0) before.push({ job, tasks: older });
  const tasks = before.reduce((sum, one) => sum + one.tasks, 0);
  return { before, tasks, jobs: before.filter((one) => one.job !== job).length };
}

/** The most tasks of `other` that go before the task which has `place` ready ones of its own job before it. */
function ticketsBefore(other: Job, job: Job, place: number): number {
  const isOlder = other.number < job.number;
  if (job.ticket === 0) return isOlder ? Infinity : 0;
  return job.ticket + place - other.ticket + Number(isOlder);
}

/** The sentence about the job's place among those of its class. */
export function orderText(state: State, own: TaskClass, job: Job): string {
  let before = 0;
  for (const other of jobsIn(own)) {
    if (byTicket(other, job) && !isOvertakenBy(state, other, job)) before++;
  }
  const queue = `queue "${job.spec.queue}"`;
  if (before === 0) return `It is next in ${queue}.`;
  const [jobs, are] = before === 1 ? ["job", "is"] : ["jobs", "are"];
  const first = `${jobs} in ${queue} with the same needs ${are} ahead of it`;
  return job.ticket === 0
    ? `${before} older ${first}.`
    : `Tenants are served round-robin, and ${before} ${first}.`;
}

function wantsOneOf(state: State, own: TaskClass, job: Job, takers: readonly Worker[]): boolean {
  const first = frontOf(own);
  if (!first) return false;
  return takers.some(
    (worker) =>
      competeOn(worker, job, first) &&
      couldEverRun(state, first, worker) &&
      !hasEnoughAsleep(state, first, worker),
  );
}

function readyBelow(job: Job, task: number): number {
  let found = 0;
  for (let other = job.tasks.readyFrom; other < task; other++) {
    if (stateOf(job.tasks, other) === taskState.ready) found++;
  }
  return found;
}
