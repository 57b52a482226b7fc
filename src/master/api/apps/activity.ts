// GET /v1/apps:activity, and the gauges of named tasks.

import { byText } from "../../../core/classes.ts";
import { workOfNamedTask } from "../../../core/jobs/phases.ts";
import type { State } from "../../../core/state.ts";
import type { AppActivityView, TaskActivity } from "../../../protocol/apps/task-activity.ts";
import { failedJobs, failuresFilter, totalOf } from "../../../display/task-activity-text.ts";
import { undoneName } from "../../../protocol/apps/undos.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { fieldIs } from "../../../protocol/filter.ts";
import { limits } from "../../../protocol/limits.ts";
import { errorOf } from "../../../display/summary-text.ts";
import { count } from "../../../text/format.ts";
import { readState } from "../../deciding/loop/propose.ts";
import type { Metrics } from "../../health/metrics/metrics.ts";
import type { GaugeSample } from "../../health/metrics/registry.ts";
import { stillFailing } from "../../health/alerts/check-apps.ts";
import { refusedTasks } from "../../health/alerts/check-parked.ts";
import type { JobsQuery } from "../../storage/archive/archive.ts";
import type { FailingTask } from "../../storage/archive/named/recent-jobs.ts";
import type { TaskActivityQuery, TaskSeries } from "../../storage/archive/named/task-activity.ts";
import type { Master } from "../../wiring/parts.ts";
import type { ApiContext, Call } from "../http/handler.ts";
import { listJobs } from "../jobs/list.ts";
import { withPreviews } from "../jobs/previews.ts";
import { countStillFailed } from "../jobs/summaries.ts";
import { overdueUndos } from "../../../core/undos/failing.ts";

export async function handleAppActivity(
  context: ApiContext,
  { query: { app, span, limit } }: Call<"appActivity">,
): Promise<AppActivityView> {
  const { master, clock, searches } = context;
  const now = clock.wall();
  const { tasks, deploys, firstDeploy, isKnown } = await readState(master, (state) => ({
    tasks: tasksOf(state, app, stillFailing(state, master.archive.failingTasks, now)),
    deploys: deploysOf(state, app),
    firstDeploy: Math.min(...deploysOf(state, undefined).map(({ at }) => at)),
    isKnown: app === undefined || state.apps.has(app),
  }));
  if (!isKnown) {
    const hint = "`skein app list` shows the names.";
    throw new SkeinError("not_found", `There is no app ${app}.`, { hint });
  }
  const series = await searches.run(() => master.archive.taskActivity({ tasks, span, now, limit }));
  const { from, stepMs, items, attempts, failedAttempts, isCut } = series;
  const failing = tasks.filter((one) => one.failing).length;
  const cut = `More than ${count(limits.activeTasksMax)} tasks were active at the same time, so some figures are too low.`;
  return {
    from,
    stepMs,
    coveredMs: coveredMs(series, firstDeploy, now),
    items: await withErrors(context, await withStillFailed(context, items, from)),
    total: { tasks: tasks.length, failing, attempts, failedAttempts },
    deploys: deploys
      .filter(({ at }) => at >= from)
      .map((one) => ({ ...one, at: new Date(one.at).toISOString() })),
    partial: isCut ? cut : null,
  };
}

/** Each count scans the recent jobs. */
const stillFailedMax = 10;

async function withStillFailed(context: ApiContext, items: AppActivityView["items"], from: number) {
  const counted = [...items];
  for (const [i, item] of items.slice(0, stillFailedMax).entries()) {
    const terms = [
      fieldIs("task", item.task),
      { kind: "after", field: "ended", not: false, at: from - 1 },
    ] as const;
    const stillFailed = await countStillFailed(context, terms, totalOf(item.failed));
    counted[i] = { ...item, stillFailed };
  }
  return counted;
}

/** Each error takes a search. The Overview shows this many tasks. */
const errorsMax = 5;
/** The newest of the retrying jobs may only have been deferred, and then has no error. */
const candidatesMax = 10;

async function withErrors(context: ApiContext, items: AppActivityView["items"]) {
  const { master, searches } = context;
  const read = (query: JobsQuery) => searches.run(() => master.archive.jobs(query));
  const explained = [...items];
  for (const [i, item] of items.slice(0, errorsMax).entries()) {
    const filter = errorFilterOf(item);
    if (filter === undefined) continue;
    const { items: newest } = await listJobs(context, { filter, limit: candidatesMax }, { read });
    const job = (await withPreviews(master.archive, newest)).find(({ error }) => error);
    const text = job && errorOf(job);
    if (job && text) explained[i] = { ...item, error: { job: job.id, text } };
  }
  return explained;
}

/** A job that is only deferred is retrying too, but has no error. */
function errorFilterOf(item: TaskActivity): string | undefined {
  const hasErrors = item.failing !== null || totalOf(item.failedAttempts) > 0;
  const failed = failedJobs(item) + (item.failing?.failed ?? 0);
  const retrying = hasErrors ? item.unfinished.retrying : 0;
  if (failed + retrying === 0) return undefined;
  return `${failuresFilter(item.task, { failed, retrying })} replaced:false`;
}

/** A shorter time would turn the first few jobs into a high rate. */
const coveredMinMs = 10_000;

/**
 * The time span that the counts cover. It starts at the first deploy, because no named job is older. If there are earlier
 * jobs, the state has dropped the first version, and the span is the entire series.
 */
function coveredMs({ from, stepMs, items }: TaskSeries, firstDeploy: number, now: number): number {
  const stepsBefore = Math.max(0, Math.floor((firstDeploy - from) / stepMs));
  const hasEarlierJobs = items.some(({ enqueued }) => totalOf(enqueued.slice(0, stepsBefore)) > 0);
  const since = hasEarlierJobs ? from : Math.max(from, firstDeploy);
  return Math.max(coveredMinMs, Math.round(now - since));
}

/** Sorted by name. An undo or a removed task is listed only while it has unfinished jobs or is failing. */
function tasksOf(
  state: State,
  only: string | undefined,
  failingTasks: readonly FailingTask[],
): TaskActivityQuery["tasks"] {
  const failingByName = new Map(failingTasks.map((one) => [one.task, one]));
  const tasks = [...state.definitions].flatMap(([task, { app, isOffered }]) => {
    if (only !== undefined && app.name !== only) return [];
    const unfinished = workOfNamedTask(state, task).jobs;
    const failing = failingByName.get(task);
    const isBusy = failing !== undefined || Object.values(unfinished).some((jobs) => jobs > 0);
    if (!isBusy && (!isOffered || undoneName(task) !== undefined)) return [];
    return { task, app: app.name, failing: failing ? failingView(failing) : null, unfinished };
  });
  return tasks.toSorted((a, b) => byText(a.task, b.task));
}

function failingView({ since, deploy, jobs, failed, retrying }: FailingTask) {
  return { since: new Date(since).toISOString(), version: deploy, jobs, failed, retrying };
}

function deploysOf({ apps }: State, only: string | undefined) {
  const shown = [...apps.values()].filter(({ name }) => only === undefined || name === only);
  return shown.flatMap(({ name: app, versions }) =>
    [...versions.values()].map(({ name, seenWall }) => ({ app, version: name, at: seenWall })),
  );
}

export function addTaskGauges(
  { registry, named }: Metrics,
  master: Pick<Master, "loop" | "archive" | "clock" | "health">,
): void {
  const same = "Identical on all up-to-date masters; aggregate with max.";
  registry.gauge(
    {
      name: "skein_app_unfinished_jobs",
      help: `Unfinished named jobs, by task and phase. Only the ready ones are a backlog. ${same} ${named.bound}`,
      labels: ["task", "phase"],
    },
    () => master.loop.peek((state) => unfinishedSamples(state, (task) => named.tasks.of(task))),
  );
  registry.gauge(
    {
      name: "skein_app_task_failing",
      help: `1 for each named task whose recent jobs mostly fail. ${same} At most ${limits.tasksShownMax} are reported.`,
      labels: ["task"],
    },
    () =>
      master.loop
        .peek((state) => stillFailing(state, master.archive.failingTasks, master.clock.wall()))
        .slice(0, limits.tasksShownMax)
        .map(({ task }) => [1, task]),
  );
  registry.gauge(
    {
      name: "skein_task_down",
      help: `1 for each task with waiting work that has had no worker, or only failures, for its queue's stallAfter. ${same} At most ${limits.tasksShownMax} are reported.`,
      labels: ["task"],
    },
    () =>
      master.health.evidence.outages.tasks.slice(0, limits.tasksShownMax).map((task) => [1, task]),
  );
  registry.gauge(
    {
      name: "skein_task_parked",
      help: `1 for each task with a parked job that every live version has refused. ${same} At most ${limits.tasksShownMax} are reported.`,
      labels: ["task"],
    },
    () =>
      master.loop.peek((state) => {
        const parked = refusedTasks(state, limits.tasksShownMax).map(({ task }) => task);
        const deferred = master.health.evidence.refusals.waiting(state);
        const tasks = new Set([...parked, ...deferred.map(({ job }) => job.spec.task)]);
        return [...tasks].slice(0, limits.tasksShownMax).map((task) => [1, task] as const);
      }),
  );
  registry.gauge(
    {
      name: "skein_failed_undos",
      help: `Undos that failed or were cancelled, and have not been retried successfully. ${same}`,
    },
    () => [[master.loop.peek(({ failedUndos }) => failedUndos.size)]],
  );
  registry.gauge(
    {
      name: "skein_undo_failing",
      help: `1 for each task with an undo that has been failing for 15 minutes and is still being retried. ${same}`,
      labels: ["task"],
    },
    () =>
      master.loop
        .peek((state) => overdueUndos(state, master.loop.time()))
        .slice(0, limits.tasksShownMax)
        .map(({ oldest: { spec } }) => [1, undoneName(spec.task) ?? spec.task]),
  );
}

function unfinishedSamples(state: State, labelOf: (task: string) => string): GaugeSample[] {
  const sums = new Map<string, Map<string, number>>();
  for (const task of state.kinds.byTask.keys()) {
    const sum = sums.get(labelOf(task)) ?? new Map<string, number>();
    sums.set(labelOf(task), sum);
    for (const [phase, jobs] of Object.entries(workOfNamedTask(state, task).jobs))
      sum.set(phase, (sum.get(phase) ?? 0) + jobs);
  }
  return [...sums].flatMap(([task, sum]) =>
    [...sum].map(([phase, jobs]): GaugeSample => [jobs, task, phase]),
  );
}
