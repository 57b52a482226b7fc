// Distinguishes running tasks from the other attempts on workers: those that were sent ahead of a free slot (W8), those
// that sleep, and replicas. Every view counts with these functions, so that their numbers agree.

import { taskState } from "../../protocol/model.ts";
import type { Job, State, Worker } from "../state.ts";

/** The parts of a worker's `activeCount`. */
export function activeOn(state: State, worker: Worker) {
  let [replicas, asleep] = [0, 0];
  for (const [number, attempts] of worker.active) {
    const job = state.jobs.get(number);
    if (job?.spec.serves) replicas += attempts;
    else asleep += job?.flow?.asleepOn.get(worker.number) ?? 0;
  }
  return { tasks: worker.activeCount - replicas - asleep, replicas, asleep };
}

/** The job's assigned tasks that wait on their workers for a free slot. */
export function aheadOf(state: State, { number, tasks, spec }: Job): number {
  const assigned = tasks.counts[taskState.assigned] ?? 0;
  if (assigned === 0 || spec.batch) return 0;
  // A worker may have a thousand jobs ahead, so this subtracts the active attempts instead of searching those.
  let ahead = assigned + tasks.terminating;
  for (const { active } of state.workers.values()) ahead -= active.get(number) ?? 0;
  return Math.max(0, Math.min(assigned, ahead));
}

export function aheadInQueue(state: State, queue: string): number {
  let sum = 0;
  for (const { hosted, ahead, aheadIn } of state.workers.values()) {
    // A hosted worker counts them by their permits, which may be those of a task.
    if (!hosted) sum += aheadIn.get(queue) ?? 0;
    else
      for (const { job, count } of ahead)
        if (state.jobs.get(job)?.spec.queue === queue) sum += count;
  }
  return sum;
}
