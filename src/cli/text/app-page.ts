// The page of `skein app get`: the figures of each task, worst first.

import type { AppActivityView } from "../../client/index.ts";
import {
  deferralsOf,
  enqueueRate,
  failedJobs,
  failedShare,
  failingText,
  failuresFilter,
  recentJobsText,
  timeText,
  totalOf,
} from "../../display/task-activity-text.ts";
import type { TaskActivity } from "../../protocol/apps/task-activity.ts";
import { shellWord } from "../../text/shell/command-line.ts";
import { countsIn, countsText, notReadyPhases } from "../../display/shown-states.ts";
import { paceText } from "../../display/summary-text.ts";
import { ago, count, listed } from "../../text/format.ts";
import { table } from "./render.ts";
import { ownText, type Style } from "./style.ts";
import { wrapped, type Suggestion } from "./wrap.ts";

export function appPage(view: AppActivityView, style: Style, now: number): string {
  const verdicts = view.items.flatMap(({ task, failing }) =>
    failing
      ? `${task} is ${failingText(failing)}. ${recentJobsText(failing)} This began ${ago(failing.since, now)}.`
      : [],
  );
  const deploys = view.deploys
    .toSorted((a, b) => Date.parse(b.at) - Date.parse(a.at))
    .map(({ app, version, at }) => `${version} of ${app} ${ago(at, now)}`);
  const notes = [
    ...(deploys.length > 0 ? [`Deploys: ${listed(deploys)}.`] : []),
    ...(view.items.length < view.total.tasks
      ? [
          `Only the worst ${count(view.items.length)} of ${count(view.total.tasks)} tasks are shown.`,
        ]
      : []),
    ...(view.partial === null ? [] : [view.partial]),
  ];
  const lines = (texts: readonly string[], paint: (text: string) => string) =>
    texts
      .flatMap((text) => wrapped(ownText(text, style), style.width))
      .map((line) => `${paint(line)}\n`)
      .join("");
  const errors = view.items.flatMap(({ task, error }) => (error ? `${task}: ${error.text}` : []));
  const parts = [
    lines(verdicts, style.red),
    taskTable(view, style),
    lines(errors, style.red),
    lines(notes, style.dim),
  ];
  return parts.filter((part) => part !== "").join("\n");
}

/** Suggests a command that shows the failures of the worst task, if it has any. */
export function stepsAfter({ items: [worst] }: AppActivityView): Suggestion[] {
  if (!worst) return [];
  const { retrying } = worst.unfinished;
  const has = worst.failing ?? { failed: failedJobs(worst), retrying };
  const filter = `--filter ${shellWord(failuresFilter(worst.task, has))}`;
  if (has.failed > 0) return [["errors", `skein job errors ${filter}`]];
  return has.retrying > 0 ? [["errors", `skein job list ${filter}`]] : [];
}

function taskTable(view: AppActivityView, style: Style): string {
  const alarming = (n: number, text = count(n)) => (n > 0 ? style.red(text) : text);
  const times = ({ p50, p95 }: TaskActivity["run"]) =>
    p95 === null ? "" : `${timeText(p50)}/${timeText(p95)}`.replaceAll(" ", "");
  const deferred = {
    title: "DEFERRED",
    cell: (task: TaskActivity) => count(deferralsOf(task)),
    align: "right",
  } as const;
  return table<TaskActivity>(
    [
      { title: "TASK", cell: ({ task }) => task, shrinks: true },
      { title: "RATE", cell: (task) => paceText(enqueueRate(task, view)), align: "right" },
      {
        title: "ERRORS",
        cell: (task) => alarming(totalOf(task.failedAttempts), errorsText(task)),
        align: "right",
      },
      { title: "FAILED", cell: (task) => alarming(failedJobs(task)), align: "right" },
      ...(view.items.some((task) => deferralsOf(task) > 0) ? [deferred] : []),
      { title: "READY", cell: ({ unfinished }) => count(unfinished.ready), align: "right" },
      { title: "WAIT P50/95", cell: ({ wait }) => times(wait), align: "right" },
      { title: "RUN P50/95", cell: ({ run }) => times(run), align: "right" },
      {
        title: "OTHER JOBS",
        cell: ({ unfinished }) => countsText(countsIn(unfinished, ["running", ...notReadyPhases])),
        spare: true,
      },
    ],
    view.items,
    style,
  );
}

/** "30/45" failed attempts. */
function errorsText(task: TaskActivity): string {
  if (failedShare(task) === null) return "";
  return `${count(totalOf(task.failedAttempts))}/${count(totalOf(task.attempts))}`;
}
