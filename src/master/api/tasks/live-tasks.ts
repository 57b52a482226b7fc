// Lists and counts the tasks of a job in the state that match a filter.

import type { Job, State } from "../../../core/state.ts";
import type { TaskView } from "../../../protocol/views.ts";
import type { Master } from "../../context.ts";
import type { Listing } from "../http/list-query.ts";
import { countedPart, liveScanMax, TaskSieve } from "./filter.ts";
import { liveTaskView } from "./view.ts";

export interface LiveTasks {
  readonly items: TaskView[];
  /** The task at which the next page starts. Undefined on the last page. */
  readonly next: number | undefined;
  readonly total: number;
  /** A note that the total is only a lower bound. */
  readonly partial: string | undefined;
}

export function liveTasks(
  master: Master,
  state: State,
  job: Job,
  { terms, limit, place }: Listing,
): LiveTasks {
  const sieve = new TaskSieve(master, state, terms);
  const from = Number(place ?? 0);
  const { count } = job.tasks;
  const search = sieve.search(job);
  const items: TaskView[] = [];
  let task = search.next(from);
  for (let looked = 0; task < count && items.length < limit && looked < liveScanMax; looked++) {
    if (sieve.fits(job, task)) items.push(liveTaskView(master, state, job, task));
    task = search.next(task + 1);
  }
  const { total, isAll, looked } = sieve.count(job);
  const complete = task >= count || (from === 0 && isAll && items.length === total);
  const partial = isAll ? undefined : countedPart(looked);
  return { items, next: complete ? undefined : task, total, partial };
}
