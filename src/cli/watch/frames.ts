// Renders the frames of `skein watch` as pure functions of the masters' responses.

import type {
  ErrorGroupsView,
  GridView,
  JobView,
  OverviewView,
  SeriesView,
  ServiceView,
} from "../../client/index.ts";
import { jobTitle } from "../../display/shown-command.ts";
import { servicesQueue } from "../../protocol/model/services.ts";
import { replicasText, worstFirst } from "../../display/service-text.ts";
import { serviceTable } from "../services/service-text.ts";
import { between, count, duration, perSecondText, plural, shortId } from "../../text/format.ts";
import { bar, sparkline, truncate, truncateMiddle, state } from "../text/render.ts";
import { widthOf, type Style } from "../text/style.ts";
import { heldText, doneTasks, hasEnded, jobCountsText, lostTasks } from "../text/job-text.ts";
import type { ScreenSize } from "./screen.ts";
import { countsIn, countsText, notReadyPhases, shownState } from "../../display/shown-states.ts";

const labelColumns = 9;
const sparkMax = 60;
const attentionMax = 4;
const jobsMax = 8;
/** The fewest lines of the jobs and the workers: each has a gap, a title and one row. */
const belowServices = 6;

function verdictLine(level: OverviewView["level"], verdict: string, style: Style): string {
  const { ok, warn, fail } = style.symbols;
  const marks = { ok, warn, bad: fail };
  return `${marks[level]} ${style.bold(verdict)}`;
}

// ── the cluster ──────────────────────────────────────────────────────────────────────────

/** Data that is polled beside the overview. */
export interface ClusterMore {
  readonly series?: SeriesView | undefined;
  /** The newest waiting jobs, shown if the screen has room. */
  readonly waiting?: readonly JobView[] | undefined;
  readonly services?: readonly ServiceView[] | undefined;
}

export function clusterFrame(
  view: OverviewView,
  { series, waiting = [], services = [] }: ClusterMore,
  { columns, rows }: ScreenSize,
  style: Style,
): string[] {
  const sparkRoom = Math.min(sparkMax, columns - labelColumns - 32);
  const lines = [
    verdictLine(view.level, view.verdict, style),
    style.dim(`  via ${view.master}, term ${view.term}, batch ${count(view.index)}`),
    "",
    ...sparks(view, series, sparkRoom, style),
    ...attentionLines(view, style),
  ];
  const left = rows - 1 - lines.length - belowServices;
  lines.push(...serviceLines(services, { columns, room: Math.floor((left * 2) / 3) }, style));
  const half = Math.floor((rows - lines.length) / 2);
  const room = services.length === 0 ? Math.max(jobsMax, half) : Math.max(1, half - 4);
  lines.push(...jobsLines(view, waiting, { columns, room }, style));
  return [...lines, ...workerLines(view, rows - 1 - lines.length, columns, style)];
}

function sparks(
  view: OverviewView,
  series: SeriesView | undefined,
  room: number,
  style: Style,
): string[] {
  const { rates, tasks, phases, cpu, places } = view;
  const others = countsText(countsIn(phases.tasks, notReadyPhases));
  const assigned = `${plural(tasks.assigned, "task")} assigned`;
  const wait = view.oldestWaitMs > 0 ? `, the oldest ${duration(view.oldestWaitMs)}` : "";
  const failed = rates.failed > 0 ? style.red(`, ${perSecondText(rates.failed)} failed`) : "";
  const rows: readonly (readonly [string, readonly number[] | undefined, string])[] = [
    ["done", series?.succeeded, `${perSecondText(rates.succeeded)}${failed}`],
    ["ready", series?.ready, `${count(phases.tasks.ready)}${wait}${others && `; ${others}`}`],
    places && cpu.total === 0
      ? ["permits", series?.assigned, `${places.used} of ${places.total}, ${assigned}`]
      : ["cpu", series?.used, `${cpu.used} of ${cpu.total}, ${assigned}`],
  ];
  return rows.map(([name, values, text]) => {
    const line = room >= 8 ? `${sparkline(values ?? [], room, style)}  ` : "";
    return `${style.dim(name.padEnd(labelColumns))}${line}${text}`;
  });
}

function attentionLines({ attention }: OverviewView, style: Style): string[] {
  if (attention.length === 0) return [];
  const shown = attention.slice(0, attentionMax).flatMap(({ level, text, hint }) => {
    const mark = level === "bad" ? style.symbols.fail : style.symbols.warn;
    const next = hint === null ? "" : style.dim(`  ${hint}`);
    return [`${mark} ${text}${next}`];
  });
  const more = attention.length - attentionMax;
  return ["", ...shown, ...(more > 0 ? [style.dim(`  and ${more} more: skein status`)] : [])];
}

function serviceLines(
  services: readonly ServiceView[],
  { columns, room }: { readonly columns: number; readonly room: number },
  style: Style,
): string[] {
  if (services.length === 0) return [];
  // The gap and the table's header take two lines. A last line counts what does not fit.
  const fits = services.length <= room - 2 ? services.length : Math.max(1, room - 3);
  const table = serviceTable(worstFirst(services).slice(0, fits), { ...style, width: columns });
  const more = services.length - fits;
  return [
    "",
    ...table.trimEnd().split("\n"),
    ...(more > 0 ? [style.dim(`  and ${count(more)} more: skein service list`)] : []),
  ];
}

function jobsLines(
  { running, jobs }: OverviewView,
  waiting: readonly JobView[],
  { columns, room }: { readonly columns: number; readonly room: number },
  style: Style,
): string[] {
  const head = ["", style.dim(`JOBS      ${count(jobs.unfinished)} unfinished`)];
  if (running.length === 0) head.push(style.dim("  none running"));
  const barWidth = columns >= 100 ? 24 : 12;
  const rows = running.slice(0, room).map((job) => {
    const done = doneTasks(job);
    const failed = lostTasks(job);
    const parts = [
      shortId(job.id),
      truncate(jobTitle(job), 16, style).padEnd(16),
      bar(done / Math.max(1, job.tasks), barWidth, style),
      `${count(done)}/${count(job.tasks)}`,
      failed > 0 ? style.red(`failed ${count(failed)}`) : "",
      job.etaMs === null ? "" : `ETA ${duration(job.etaMs)}`,
    ];
    return parts.filter((part) => part !== "").join("  ");
  });
  const seen = new Set(running.map(({ id }) => id));
  // A job may have started since the list was fetched. A version without replicas waits for nothing.
  const still = waiting.filter(
    (job) =>
      !["running", "open"].includes(shownState(job)) &&
      !hasEnded(job) &&
      !seen.has(job.id) &&
      job.queue !== servicesQueue,
  );
  const others = still.slice(0, room - rows.length);
  for (const job of others) {
    const { id, task } = job;
    const name = truncate(task, 16, style).padEnd(16);
    rows.push(
      [
        shortId(id),
        name,
        state(shownState(job), style),
        style.dim(`skein why ${shortId(id)}`),
      ].join("  "),
    );
  }
  const more = Math.max(0, jobs.unfinished - rows.length);
  return [
    ...head,
    ...rows,
    ...(more > 0 ? [style.dim(`  and ${count(more)} more: skein job list`)] : []),
  ];
}

function workerLines(
  { workers }: OverviewView,
  room: number,
  columns: number,
  style: Style,
): string[] {
  const head = ["", style.dim(`WORKERS   ${count(workers.total)}`)];
  if (workers.total === 0) return [...head, "  none: skein worker, or skein up --workers 2"];
  // List unhealthy workers first, since the list may be truncated.
  const sorted = workers.items.toSorted((a, b) => rank(a.state) - rank(b.state));
  const lines = Math.max(1, room - head.length);
  const shown = sorted.slice(0, sorted.length > lines ? lines - 1 : lines);
  const wide = Math.min(24, Math.max(...shown.map(({ id }) => widthOf(id))));
  const barWidth = columns >= 100 ? 24 : 12;
  const rows = shown.map(({ id, state: word, places, running, ...cpu }) => {
    const { used, total } = places ?? cpu;
    const name = truncate(id, wide, style).padEnd(wide);
    const load = bar(total === 0 ? 0 : used / total, barWidth, style);
    const said = state(word, style) + " ".repeat(Math.max(0, 8 - word.length));
    return `${name}  ${said}  ${load}  ${used} of ${total} ${places ? "permits" : "cpu"}  ${running} running`;
  });
  const more = workers.total - shown.length;
  return [
    ...head,
    ...rows,
    ...(more > 0 ? [style.dim(`  and ${count(more)} more: skein worker list`)] : []),
  ];
}

function rank(word: string): number {
  return ["lost", "suspect", "draining", "drained", "cordoned", "active"].indexOf(word);
}

/** Summarizes the cluster in one line, for a pipe. Rates are left out, because they change every second. */
export function clusterLine(
  { verdict, level, workers, cpu, places, tasks, running }: OverviewView,
  services: readonly ServiceView[] = [],
): string {
  const served = services.map((one) => `${one.name} ${one.state} ${replicasText(one)}`);
  const jobs = running.map((job) => `${shortId(job.id)} ${doneTasks(job)}/${job.tasks}`);
  const parts = [
    level,
    verdict,
    `workers ${workers.total}`,
    places && cpu.total === 0 ? "" : `cpu ${cpu.used}/${cpu.total}`,
    places ? `permits ${places.used}/${places.total}` : "",
    `waiting ${tasks.waiting}`,
    `assigned ${tasks.assigned}`,
    jobs.length === 0 ? "" : `jobs ${jobs.join(" ")}`,
    served.length === 0 ? "" : `services ${served.join(", ")}`,
  ];
  return parts.filter((part) => part !== "").join("  ");
}

// ── a job ────────────────────────────────────────────────────────────────────────────────

export interface JobSeen {
  readonly job: JobView;
  /** This job, or one below it, that has held tasks. */
  readonly stuckJob?: JobView | undefined;
  readonly grid?: GridView | undefined;
  readonly errors?: ErrorGroupsView | undefined;
  /** Tasks that ended in each second that was watched. */
  readonly ended: readonly number[];
}

const rateSeconds = 5;
const groupsMax = 3;

export function jobFrame(
  { job, stuckJob, grid, errors, ended }: JobSeen,
  { columns, rows }: ScreenSize,
  now: number,
  style: Style,
): string[] {
  const done = doneTasks(job);
  const recent = ended.slice(-rateSeconds);
  const rate = recent.length === 0 ? 0 : recent.reduce((a, b) => a + b, 0) / recent.length;
  const left = job.tasks - done;
  const eta = rate > 0 && left > 0 && !job.open ? `ETA ${duration((left / rate) * 1_000)}` : "";
  const time = between(job.started, job.ended, now);
  const numbers = [`${count(done)}/${count(job.tasks)}`, time, eta].filter((part) => part !== "");
  const text = numbers.join("  ");
  const wide = Math.max(10, columns - text.length - 2);
  const lines = [
    `${style.bold(jobTitle(job))}  ${shortId(job.id)}  ${state(shownState(job), style)}  ${style.dim(`in queue ${job.queue}`)}`,
    `${bar(done / Math.max(1, job.tasks), wide, style)}  ${text}`,
    "",
    `${style.dim("tasks".padEnd(labelColumns))}${jobCountsText(job, style)}`,
    `${style.dim("done".padEnd(labelColumns))}${sparkline(ended, Math.min(sparkMax, columns - 30), style)}  ${perSecondText(rate)}`,
    ...errorLines(job, errors, columns, style),
    ...(stuckJob ? stuckLines(stuckJob, style) : []),
  ];
  const steps = ["", style.dim(stepsOf(job))];
  const room = rows - 1 - lines.length - steps.length - 2;
  return [...lines, ...gridLines(grid, columns, room, style), ...steps];
}

function stepsOf(job: JobView): string {
  const id = shortId(job.id);
  if (hasEnded(job)) return `report: skein job report ${id} job.html`;
  return `q quits; the job keeps running.   cancel: skein job cancel ${id}`;
}

function errorLines(
  job: JobView,
  errors: ErrorGroupsView | undefined,
  columns: number,
  style: Style,
): string[] {
  return (errors?.groups ?? []).slice(0, groupsMax).flatMap((group, i) => {
    const [line = ""] = (group.message || group.reason).split("\n");
    const name = style.dim((i === 0 ? "errors" : "").padEnd(labelColumns));
    const where = style.dim(`  skein logs ${shortId(job.id)}/${group.first.task}`);
    const error = `${name}${style.red(`${count(group.count)} x`)} ${line}${where}`;
    const { inputLabel } = group.first;
    if (inputLabel === undefined) return error;
    const lead = `${" ".repeat(labelColumns)}${group.count > 1 ? "first input" : "input"}: `;
    return [error, style.dim(lead) + truncateMiddle(inputLabel, columns - lead.length, style)];
  });
}

function stuckLines({ id, task, asks, parked }: JobView, style: Style): string[] {
  const texts = [
    asks && `${heldText(asks.tasks)}.   retry: skein job retry ${shortId(id)}`,
    parked &&
      `${plural(parked.tasks, "task is", "tasks are")} parked.   why: skein why ${shortId(id)}`,
  ];
  return texts.flatMap((text) => (text ? ["", `${style.symbols.warn} ${task}: ${text}`] : []));
}

/** The symbol for each state in `pictureStates`. They are readable without color. */
const marks = {
  unicode: Array.from("··:▸▶█✖-"),
  ascii: Array.from("..:>>#x-"),
};

/** Lines that a grid may fill. */
export const gridRowsMax = 8;

function gridLines(
  grid: GridView | undefined,
  columns: number,
  room: number,
  style: Style,
): string[] {
  if (!grid || grid.tasks === 0 || room < 1) return [];
  const set = style.symbols.barFull === "#" ? marks.ascii : marks.unicode;
  const paints = [style.dim, style.dim, style.yellow, style.cyan, style.cyan, style.green];
  const cells = Array.from(Buffer.from(grid.states, "base64"));
  const lines: string[] = [];
  for (let at = 0; at < cells.length && lines.length < Math.min(room, gridRowsMax); at += columns) {
    let line = "";
    for (let from = at; from < Math.min(cells.length, at + columns);) {
      const cell = cells[from] ?? 0;
      let end = from + 1;
      while (end < Math.min(cells.length, at + columns) && cells[end] === cell) end++;
      const paint = paints[cell] ?? (cell === 6 ? style.red : style.yellow);
      line += paint((set[cell] ?? "?").repeat(end - from));
      from = end;
    }
    lines.push(line);
  }
  const each =
    grid.perCell === 1 ? "one mark per task" : `one mark per ${count(grid.perCell)} tasks`;
  return ["", style.dim(each), ...lines];
}

/** Scripts parse this line, so it keeps the words of the API. */
export function jobLine(job: JobView): string {
  const { counts } = job;
  const parts = [
    shortId(job.id),
    job.state,
    `${doneTasks(job)}/${job.tasks} done`,
    `${counts.assigned} assigned`,
    `${counts.failed} failed`,
    ...(job.asks ? [`${job.asks.tasks} held`] : []),
    ...(job.parked ? [`${job.parked.tasks} parked`] : []),
  ];
  return parts.join("  ");
}
