// Tasks at a point in time. The journal records that a task was assigned, but not that its attempt began to run. So a
// historical task is never shown as `running`, but as `assigned`.

import { isEnded, unended } from "../../../core/columns.ts";
import { explain } from "../../../core/explain/explain.ts";
import { outlook } from "../../../core/explain/outlook.ts";
import { isStuck } from "../../../core/explain/stuck.ts";
import type { Job, State } from "../../../core/state.ts";
import { isEndState } from "../../../protocol/model.ts";
import type { AnyItem, StateView } from "../../../protocol/point-in-time/historical-views.ts";
import type { TaskView } from "../../../protocol/views.ts";
import type { Listing, ListPage, ListQuery } from "../http/list-query.ts";
import { taskCommandOf } from "../tasks/command-line.ts";
import { isByWorker } from "../tasks/filter.ts";
import { foundPage, readSearch } from "../tasks/find.ts";
import { inputOf } from "../tasks/get.ts";
import { labelField, previewFields } from "../tasks/input-preview.ts";
import { pageInState, readTasksListing } from "../tasks/list.ts";
import {
  inputLine,
  noSuchTask,
  recordedTaskView,
  type TaskViewer,
  phaseView,
} from "../tasks/view.ts";
import { parkedView } from "../../records/parked-view.ts";
import { whyView } from "../tasks/why.ts";
import { sentenceTime } from "../../../text/local-times.ts";

const recorded: TaskViewer = { isRunning: () => false, view: recordedTaskView };

const runningNote =
  "Past states do not record when an attempt started running, so `running` means `assigned`.";
const workerNote =
  "Filtering by worker omits tasks that had finished. To see them, query the current state.";

export function tasksThen(
  state: State,
  job: Job,
  query: ListQuery,
  wall: number,
): StateView<"tasks"> {
  const listing = readTasksListing(query, job.number, wall);
  const page = listed(listing, (asked) => pageInState(recorded, state, job, asked));
  const items = page.items.map((item) => {
    if (isEnded(job.tasks, item.task)) return item;
    return { ...item, ...previewFields(inputLine(job, item.task).subarray(0, -1)) };
  });
  const omits = isByWorker(listing.terms) && hasEndedTasks(job);
  return withNote({ ...page, items }, omits && workerNote);
}

export function foundTasksThen(
  state: State,
  query: ListQuery,
  wall: number,
): StateView<"findTasks"> {
  return listed(readSearch(query, wall), (asked) => foundPage(recorded, state, asked));
}

export function taskThen(state: State, job: Job, task: number): StateView<"task"> {
  if (task >= job.tasks.count) throw noSuchTask(job.id, task);
  const view = known(recordedTaskView(state, job, task));
  if (isEnded(job.tasks, task)) return view;
  const line = inputLine(job, task);
  const input = line.length > 0 && { input: inputOf(line) };
  return { ...view, ...taskCommandOf(job.spec.code, line), ...input };
}

export function whyThen(state: State, job: Job, task: number, time: number): StateView<"why"> {
  if (task >= job.tasks.count) throw noSuchTask(job.id, task);
  const said = explain(state, job, task, time, { timeText: sentenceTime });
  const view = whyView(job.id, task, { ...said, ...outlook(state, job, task, time) });
  if (isEnded(job.tasks, task)) return view;
  const parked = parkedView(job, state, task);
  const stuck = parked?.stuck ?? (said.state === "ready" && isStuck(state, job, new Map()));
  return {
    ...view,
    ...phaseView(job, task),
    ...(parked && { parked }),
    stuck,
    ...taskCommandOf(job.spec.code, inputLine(job, task)),
    ...labelField(inputLine(job, task)),
  };
}

function listed(
  listing: Listing,
  list: (listing: Listing) => ListPage<TaskView>,
): ListPage<AnyItem<"tasks">> {
  const terms = listing.terms.map((term) =>
    term.kind === "is" && term.field === "state" && term.values.includes("running")
      ? { ...term, values: [...term.values, "assigned"] }
      : term,
  );
  const page = list({ ...listing, terms });
  const namesRunning = terms.some((term, i) => term !== listing.terms[i]);
  return withNote({ ...page, items: page.items.map(known) }, namesRunning && runningNote);
}

/** Leaves out the fields whose null would claim that there was no such value. */
function known(task: TaskView): AnyItem<"tasks"> {
  const { runMs: _, progress: __, worker, ...view } = task;
  return isEndState(view.state) ? view : { ...view, worker };
}

function hasEndedTasks(job: Job): boolean {
  return unended(job) < job.tasks.count;
}

function withNote<Item>(page: ListPage<Item>, note: string | false): ListPage<Item> {
  if (note === false) return page;
  return { ...page, partial: page.partial === undefined ? note : `${page.partial} ${note}` };
}
