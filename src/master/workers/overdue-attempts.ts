// The attempts that hosted workers report as overdue (H8). A worker repeats its list with every load, so a lost request
// or order needs no handling. Views use these lists instead of the state, which has them only from level 12 on.

import { workerOf } from "../../core/columns.ts";
import type { AttemptName } from "../../core/flows/flow.ts";
import { jobRunningOn } from "../../core/hosted/note-overdue.ts";
import { isOverdue } from "../../core/hosted/overdue.ts";
import type { Job, State, Worker } from "../../core/state.ts";
import { limits } from "../../protocol/limits.ts";
import type { MasterAbandon, OverdueAttempt, WorkerLoad } from "../../protocol/messages.ts";
import type { Loads } from "./loads.ts";
import type { SessionsPorts } from "./session-ports.ts";

/** It is valid only for the state that it came from. */
export interface Overdue extends Omit<OverdueAttempt, "job"> {
  readonly job: Job;
  readonly worker: Worker;
}

/** Frees the permits of new overdue attempts, and abandons those that the state has replaced, as after a worker's loss. */
export function takeOverdue(
  { loop }: SessionsPorts,
  number: number,
  { overdue = [] }: Pick<WorkerLoad, "overdue">,
  send: (order: MasterAbandon) => void,
): void {
  const listed = overdue.slice(0, limits.hostedOverdueMax);
  if (listed.length === 0) return;
  const sort = (state: State) => {
    const worker = state.workers.get(number);
    const [attempts, replaced]: [AttemptName[], AttemptName[]] = [[], []];
    for (const one of listed) {
      const job = worker && jobRunningOn(state, worker, one);
      if (!job) replaced.push(one);
      else if (!isOverdue(state, job, one.task)) attempts.push(one);
    }
    return { attempts, order: abandonOrder(state, replaced) };
  };
  loop.read(sort, ({ attempts, order }) => {
    if (order.ranges.length > 0) send(order);
    if (attempts.length === 0) return;
    loop.request({ kind: "noteOverdue", worker: number, attempts }, 64 * attempts.length, () => {});
  });
}

export function abandonOrder({ term }: State, attempts: readonly AttemptName[]): MasterAbandon {
  const ranges = attempts.map(({ job, task, attempt }) => ({
    job,
    first: task,
    count: 1,
    attempt,
  }));
  return { kind: "abandon", term, ranges };
}

export function overdueOn(state: State, loads: Loads, worker: Worker): Overdue[] {
  const listed = (worker.hosted && loads.of(worker)?.overdue) ?? [];
  return listed.slice(0, limits.hostedOverdueMax).flatMap((one) => {
    const job = jobRunningOn(state, worker, one);
    return job ? [{ ...one, job, worker }] : [];
  });
}

/** The overdue attempt of this task, if it has one. */
export function overdueOf(state: State, loads: Loads, job: Job, task: number): Overdue | undefined {
  const worker = state.workers.get(workerOf(job.tasks, task));
  const all = worker ? overdueOn(state, loads, worker) : [];
  return all.find((one) => one.job === job && one.task === task);
}
