// Counts the tasks that go before a ready task: higher-priority, deeper, and older tasks in its queue that compete for
// the same workers. Placement itself never uses this count.

import { taskState } from "../../protocol/model.ts";
import { keyOfClass } from "../classes.ts";
import { stateOf } from "../columns.ts";
import { hasEnoughAsleep } from "../flows/crowds.ts";
import { couldEverRun, isPassedBy } from "../placement/filters.ts";
import type { Job, State, TaskClass, Worker } from "../state.ts";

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
  let looks = looksMax;
  for (const own of state.classes.values()) {
    const lead = own.priority - job.spec.priority || own.depth - (job.spec.childOf?.depth ?? 0);
    if (own.queue !== job.spec.queue || lead < 0) continue;
    if (own.key !== keyOfClass(job) && looks > 0) {
      looks -= takers.length;
      if (!wantsOneOf(state, own, takers)) continue;
    }
    for (const number of own.jobs.slice(own.head)) {
      const other = state.jobs.get(number);
      if (!other || (lead === 0 && number >= job.number)) continue;
      if (isPassedBy(state, other, job)) continue;
      before.push({ job: other, tasks: other.tasks.counts[taskState.ready] ?? 0 });
    }
  }
  const older = readyBelow(job, task);
  if (older > 0) before.push({ job, tasks: older });
  const tasks = before.reduce((sum, one) => sum + one.tasks, 0);
  return { before, tasks, jobs: before.filter((one) => one.job !== job).length };
}

function wantsOneOf(state: State, own: TaskClass, takers: readonly Worker[]): boolean {
  const first = state.jobs.get(own.jobs[own.head] ?? 0);
  if (!first) return false;
  return takers.some(
    (worker) => couldEverRun(state, first, worker) && !hasEnoughAsleep(state, first, worker),
  );
}

function readyBelow(job: Job, task: number): number {
  let found = 0;
  for (let other = job.tasks.readyFrom; other < task; other++) {
    if (stateOf(job.tasks, other) === taskState.ready) found++;
  }
  return found;
}
