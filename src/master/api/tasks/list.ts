// GET /v1/jobs/:job/tasks: a page of a job's tasks, in order. Totals come from counters where possible. A
// page that reaches its scan limit ends early with a cursor, and a total that is only a lower bound is marked
// (P8).

import type { Job, State } from "../../../core/state.ts";
import { holds } from "../../../protocol/filter.ts";
import { endReasons, endStates, isEndState } from "../../../protocol/model.ts";
import type { TaskView } from "../../../protocol/views.ts";
import { archiveLimits, type Archive, type JobRow } from "../../storage/archive/archive.ts";
import { errorMessage } from "../../storage/archive/error-message.ts";
import { messageCharsMax } from "../../storage/archive/ran-tasks.ts";
import type { ApiContext, Call } from "../http/handler.ts";
import { readListing, type Listing, type ListPage, type ListQuery } from "../http/list-query.ts";
import { findJob, readJob } from "../jobs/lookup.ts";
import { outcomeReason } from "../jobs/outcome-json.ts";
import { viewOfRow } from "../jobs/view.ts";
import { isByWorker, liveTasks } from "./filter.ts";
import { withInputs } from "./input-preview.ts";
import { tasksByWorker } from "./list-by-worker.ts";
import { withReusedRuns } from "../jobs/resuming/reused-runs.ts";
import { readProgress } from "../jobs/progress.ts";
import { endedTaskView, liveViewer, ranOf, type TaskViewer } from "./view.ts";

/** The most archived tasks that one page scans. */
const archiveScanMax = 64 * archiveLimits.resultsMax;

export async function handleTasks(
  context: ApiContext,
  call: Call<"tasks">,
): Promise<ListPage<TaskView>> {
  const number = await findJob(context, call.params.job);
  const listing = readTasksListing(call.query, number, context.clock.wall());
  const page = isByWorker(listing.terms)
    ? await tasksByWorker(context, number, listing)
    : await pageOfJob(context, number, listing);
  const { archive } = context.master;
  const ran = await withRuns(archive, number, page);
  const explained = await withErrors(archive, number, ran.items);
  const items = await withLastProgress(context, number, explained);
  const whole = call.query.inputs ?? false;
  return { ...page, items: await withInputs(archive, number, items, { whole }) };
}

export function readTasksListing(
  query: ListQuery & { readonly from?: number | undefined },
  job: number,
  wall: number,
): Listing {
  const listing = readListing(query, { resource: "tasks", of: job, wall, position: /^\d{1,9}$/ });
  return { ...listing, position: listing.position ?? query.from?.toString() };
}

function pageOfJob(
  context: ApiContext,
  number: number,
  listing: Listing,
): Promise<ListPage<TaskView>> {
  return readJob(
    context,
    number,
    (job, now) => pageInState(liveViewer(context.master), now, job, listing),
    (row) => context.searches.run(() => archivedPage(context, row, listing)),
  );
}

/** Adds the worker, times and error of ended tasks, which only the archive has. */
async function withRuns(
  archive: Archive,
  job: number,
  page: ListPage<TaskView>,
): Promise<ListPage<TaskView>> {
  const ended = page.items.filter(({ state }) => isEndState(state));
  if (ended.length === 0) return page;
  const numbers = ended.map(({ task }) => task);
  // People need this list most when the disk is full, so an archive error only omits the details.
  const ran = await archive
    .ranTasks(job, numbers)
    .then((own) => withReusedRuns(archive, job, own))
    .catch(() => []);
  const byTask = new Map(ran.map((one) => [one.task, one]));
  const items = page.items.map((view) => {
    const found = byTask.get(view.task);
    if (!found) return view;
    const { worker, message } = found;
    return {
      ...view,
      ...(worker === "" ? {} : ranOf(found)),
      ...(message === undefined ? {} : { message }),
      ended: new Date(found.wall).toISOString(),
    };
  });
  return { ...page, items };
}

/** Adds to each held task the error of its last attempt, which a person needs to decide about a retry. */
async function withErrors(
  archive: Archive,
  job: number,
  items: readonly TaskView[],
): Promise<readonly TaskView[]> {
  if (!items.some(({ asks }) => asks)) return items;
  const withError = async (view: TaskView) => {
    // As with runs, an archive error only omits the details.
    const record = await archive.task(job, view.task).catch(() => undefined);
    const last = record?.attempts.at(-1);
    if (!last) return view;
    const message = (last.error && errorMessage(last.error)) || outcomeReason(last.code).text;
    return { ...view, message: message.slice(0, messageCharsMax) };
  };
  return Promise.all(items.map(async (view) => (view.asks ? withError(view) : view)));
}

function withLastProgress({ master }: ApiContext, job: number, items: readonly TaskView[]) {
  const withOwn = async (view: TaskView): Promise<TaskView> => {
    const progress = view.suspended && (await readProgress(master, job, view.task));
    return progress ? { ...view, progress } : view;
  };
  return Promise.all(items.map(withOwn));
}

export function pageInState(
  viewer: TaskViewer,
  state: State,
  job: Job,
  listing: Listing,
): ListPage<TaskView> {
  const { items, next, total, partial } = liveTasks(viewer, state, job, listing);
  const nextCursor = next === undefined ? null : listing.next(String(next));
  return { items, total, nextCursor, ...(partial !== undefined && { partial }) };
}

type Fits = (task: Pick<TaskView, "state" | "reason">) => boolean;

async function archivedPage(
  { master: { archive } }: ApiContext,
  row: JobRow,
  listing: Listing,
): Promise<ListPage<TaskView>> {
  const { terms, limit, position, next } = listing;
  const { counts, tasks: count } = viewOfRow(row);
  const fits: Fits = ({ state, reason }) =>
    holds(terms, (field) => ({ state, reason, asks: "false" })[field]);
  const fitting = endStates.filter((state) => fits({ state, reason: null }));
  const succeeded = fitting.includes("succeeded") ? counts.succeeded : 0;
  if (!terms.some(({ field }) => field === "reason")) {
    const total = fitting.reduce((sum, state) => sum + counts[state], 0);
    // Look up a few matches by index. With many matches, a scan in order fills the page sooner.
    const areFew = succeeded === 0 && total * total <= limit * count;
    if (!areFew) return pageInOrder(archive, row, listing, { fits, count, total });
  }
  const codes = Object.values(endReasons)
    .filter(({ state, name }) => state !== "succeeded" && fits({ state, reason: name }))
    .map(({ code }) => code);
  const from = Number(position ?? 0);
  const found = await archive.endedInOrder(row.number, { codes, workers: [], from, limit });
  const total = succeeded + found.total;
  if (succeeded > 0) return pageInOrder(archive, row, listing, { fits, count, total });
  const items = found.tasks.map((task) => endedTaskView(row.id, task));
  return { items, total, nextCursor: found.next === undefined ? null : next(String(found.next)) };
}

/** Scans the archived tasks in order until the page is full. */
async function pageInOrder(
  archive: Archive,
  row: JobRow,
  { terms, limit, position, next: cursorOf }: Listing,
  { fits, count, total }: { readonly fits: Fits; readonly count: number; readonly total: number },
): Promise<ListPage<TaskView>> {
  const from = Number(position ?? 0);
  const items: TaskView[] = [];
  const end = Math.min(count, from + archiveScanMax);
  let next = total === 0 ? count : from;
  while (next < end && items.length < limit) {
    const wanted = terms.length === 0 ? limit - items.length : archiveLimits.resultsMax;
    const size = Math.min(wanted, archiveLimits.resultsMax, end - next);
    const page = await archive.results(row.number, { from: next, count: size, values: false });
    next = page.next;
    for (const item of page.items) {
      const view = endedTaskView(row.id, item);
      if (!fits(view)) continue;
      if (items.length === limit) {
        next = item.task;
        break;
      }
      items.push(view);
    }
  }
  const complete = next >= count || (from === 0 && items.length === total);
  return { items, total, nextCursor: complete ? null : cursorOf(String(next)) };
}
