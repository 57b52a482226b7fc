// The tables of `skein job list` and `skein job errors`.

import type { JobErrorsView, JobView } from "../../client/index.ts";
import { jobTitle } from "../../display/shown-command.ts";
import {
  callerIdOf,
  errorOf,
  messagesOf,
  inputOf,
  isSingle,
  waitingText,
} from "../../display/summary-text.ts";
import { ago, between, count, labelText, shortId } from "../../text/format.ts";
import { state, table, truncate, type Column } from "./render.ts";
import { ownText, widthOf, type Style } from "./style.ts";
import { shownState } from "../../display/shown-states.ts";

/** With less room than this beside the other columns, the details get a line of their own. */
const detailsMin = 48;

/** In a terminal, details that do not fit are printed below their job. A pipe gets one line per job. */
export function jobTable(jobs: readonly JobView[], style: Style, now: number): string {
  const main = mainColumns(jobs, style, now);
  const used = isUsedIn(jobs);
  const details = detailColumns(now).filter(used);
  const error = { title: "ERROR", cell: (job: JobView) => paintedError(job, style) };
  if (style.width === Infinity) {
    return table([...main, ...details, ...[error].filter(used)], jobs, style);
  }
  const room = style.width - widthOfAll(main, jobs);
  const isBeside = room >= Math.min(detailsMin, widthOfAll(details, jobs) + 2);
  const [head = "", ...rows] = table(isBeside ? [...main, ...details] : main, jobs, style).split(
    "\n",
  );
  const lines = jobs.flatMap((job, i) => {
    const told = isBeside
      ? ""
      : details
          .map(({ cell }) => cell(job))
          .filter(Boolean)
          .join("  ");
    const below = [told && style.dim(told), error.cell(job)].filter((text) => text !== "");
    return [
      rows[i],
      ...below.map((text) => truncate(`  ${ownText(text, style)}`, style.width, style)),
    ];
  });
  return `${[head, ...lines].join("\n")}\n`;
}

function mainColumns(jobs: readonly JobView[], style: Style, now: number): Column<JobView>[] {
  // Neither cancelled tasks nor missing inputs may make a job that was stopped look complete.
  const done = ({ counts, tasks, incomplete }: JobView) =>
    `${count(counts.succeeded + counts.failed)}/${count(tasks)}${incomplete ? "+" : ""}`;
  const failed = ({ counts }: JobView) =>
    counts.failed > 0 ? style.red(count(counts.failed)) : "";
  const progress: Column<JobView>[] = [
    { title: "DONE", cell: (job) => (isSingle(job) ? "" : done(job)), align: "right" },
    { title: "FAILED", cell: (job) => (isSingle(job) ? "" : failed(job)), align: "right" },
  ];
  return [
    { title: "JOB", cell: (job) => shortId(job.id) },
    { title: "STATE", cell: (job) => state(shownState(job), style) },
    { title: "TASK", cell: jobTitle, shrinks: true },
    ...nameColumns.filter(isUsedIn(jobs)),
    { title: "QUEUE", cell: (job) => job.queue, shrinks: true },
    ...(jobs.every(isSingle) ? [] : progress),
    { title: "TOOK", cell: (job) => between(job.started, job.ended, now), align: "right" },
    { title: "CREATED", cell: (job) => ago(job.created, now), align: "right" },
  ];
}

function isUsedIn(jobs: readonly JobView[]): (column: Column<JobView>) => boolean {
  return ({ cell }) => jobs.some((job) => cell(job) !== "");
}

const nameColumns: readonly Column<JobView>[] = [
  { title: "ID", cell: (job) => callerIdOf(job) ?? "", shrinks: true },
  { title: "TENANT", cell: (job) => job.tenant ?? "", shrinks: true },
];

function detailColumns(now: number): Column<JobView>[] {
  return [
    {
      title: "RETRY",
      cell: ({ retriedBy }) => (retriedBy ? `retried as ${shortId(retriedBy)}` : ""),
    },
    { title: "WAITING", cell: (job) => waitingText(job, now) ?? "", shrinks: true },
    { title: "LABELS", cell: (job) => labelText(job.labels), shrinks: true },
    { title: "INPUT", cell: (job) => inputOf(job) ?? "", shrinks: true },
  ];
}

/** An unfinished job may still recover from its error. */
function paintedError(job: JobView, style: Style): string {
  const text = errorOf(job);
  if (text === undefined) return "";
  return job.ended === null ? style.yellow(text) : style.red(text);
}

/** The width of a table in which nothing is cut. */
function widthOfAll(columns: readonly Column<JobView>[], jobs: readonly JobView[]): number {
  const widest = ({ title, cell }: Column<JobView>) =>
    jobs.reduce((most, job) => Math.max(most, widthOf(cell(job))), title.length);
  return columns.reduce((sum, column) => sum + widest(column) + 2, -2);
}

/** A group's further messages get rows of their own. */
export function errorTable({ groups }: JobErrorsView, style: Style, now: number): string {
  const rows = groups.flatMap((group) =>
    messagesOf(group).map((message, at) => ({ message, group: at === 0 ? group : undefined })),
  );
  return table<(typeof rows)[number]>(
    [
      { title: "JOBS", cell: ({ group }) => (group ? count(group.count) : ""), align: "right" },
      { title: "FILTER", cell: ({ group }) => group?.filter ?? "" },
      {
        title: "LAST",
        cell: ({ group }) => (group ? ago(group.newest.at, now) : ""),
        align: "right",
      },
      // A code often comes last, so the text is wrapped instead of cut.
      { title: "ERROR", cell: ({ message }) => message, prose: true },
    ],
    rows,
    style,
  );
}
