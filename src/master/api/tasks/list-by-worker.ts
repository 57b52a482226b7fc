// Lists a job's tasks with a filter by worker. The state has the workers of live tasks, and the archive has
// those of ended tasks. The state is read first, so a task that ends between the two reads is not missed.

import { holds } from "../../../protocol/filter.ts";
import { endReasons } from "../../../protocol/model.ts";
import type { TaskView } from "../../../protocol/views.ts";
import type { EndedInOrder, EndedRun } from "../../storage/archive/archive.ts";
import type { ApiContext } from "../http/handler.ts";
import type { Listing, ListPage } from "../http/list-query.ts";
import { lackingPart, readJob } from "../jobs/lookup.ts";
import { liveTasks, type LiveTasks } from "./filter.ts";
import { endedTaskView, liveViewer, ranOf } from "./view.ts";

interface LiveJob extends LiveTasks {
  /** The job's id. */
  readonly id: string;
}

const nothing = { items: [], next: undefined, total: 0, partial: undefined };

export async function tasksByWorker(
  context: ApiContext,
  job: number,
  listing: Listing,
): Promise<ListPage<TaskView>> {
  const { master } = context;
  const live = await readJob<LiveJob>(
    context,
    job,
    (found, state) => ({ id: found.id, ...liveTasks(liveViewer(master), state, found, listing) }),
    ({ id }) => ({ id, ...nothing }),
  );
  const ended = await endedTasks(context, job, listing);
  const byTask = new Map(live.items.map((view) => [view.task, view]));
  let total = live.total + ended.total;
  for (const task of ended.tasks) {
    // The task ended between the two reads. Show it as ended, and count it once.
    if (byTask.has(task.task)) total--;
    byTask.set(task.task, endedView(live.id, task));
  }
  const end = Math.min(live.next ?? Infinity, ended.next ?? Infinity);
  const found = [...byTask.values()]
    .filter(({ task }) => task < end)
    .toSorted((a, b) => a.task - b.task);
  const next = found[listing.limit]?.task ?? end;
  const partial = [live.partial, lackingPart(master.archive)].filter((part) => part !== undefined);
  return {
    items: found.slice(0, listing.limit),
    total,
    nextCursor: next === Infinity ? null : listing.next(String(next)),
    ...(partial.length > 0 && { partial: partial.join(" ") }),
  };
}

async function endedTasks(
  { master, searches }: ApiContext,
  job: number,
  { terms, limit, position }: Listing,
): Promise<EndedInOrder> {
  const workers = terms.filter(({ field }) => field === "worker");
  const others = terms.filter(({ field }) => field !== "worker");
  const codes = Object.values(endReasons)
    .filter(({ state, name }) => {
      const reason = state === "succeeded" ? null : name;
      return holds(others, (field) => ({ state, reason, asks: "false" })[field]);
    })
    .map(({ code }) => code);
  if (codes.length === 0) return { tasks: [], next: undefined, total: 0 };
  const query = { codes, workers, from: Number(position ?? 0), limit };
  return searches.run(() => master.archive.endedInOrder(job, query));
}

function endedView(job: string, task: EndedRun): TaskView {
  const view = endedTaskView(job, task);
  return task.worker === "" ? view : { ...view, ...ranOf(task) };
}
