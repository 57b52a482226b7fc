// The page of `skein queue get`: a queue's settings and counts, and its jobs over time.

import type { QueueView } from "../../client/index.ts";
import { rateText } from "../../protocol/units/rate.ts";
import { paceOf, paceText, shownTotals, type QueueActivity } from "../../display/summary-text.ts";
import { age, count, duration, thousandths } from "../../text/format.ts";
import { fieldList, sparkline, state, table, paintedCounts, unfinishedText } from "./render.ts";
import type { Style } from "./style.ts";
import { keepText } from "../../display/keep-text.ts";
import { countsIn } from "../../display/shown-states.ts";

/** Without `activity`, the page has only what the state knows. */
export function queuePage(
  queue: QueueView,
  activity: QueueActivity | undefined,
  style: Style,
  now: number,
): string {
  const { pausedReason, runningMax, queuedMax, rate } = queue;
  const totals = activity && shownTotals(activity);
  const ended = (["succeeded", "failed", "cancelled"] as const).flatMap((word) =>
    totals ? [`${count(totals[word])} ${state(word, style)}`] : [],
  );
  const limits = [
    runningMax > 0 && `${count(runningMax)} running`,
    queuedMax > 0 && `${count(queuedMax)} waiting`,
    rate && `rate ${rateText(rate)}`,
  ].filter(Boolean);
  const paused = `${state("paused", style)}${pausedReason === null ? "" : `: ${pausedReason}`}`;
  const fields = fieldList(
    [
      ["queue", queue.name],
      ["state", queue.paused ? paused : "open"],
      ["weight", thousandths(queue.weight)],
      ["limits", limits.join(", ")],
      ["retention", (queue.keepMs ?? queue.keepFailedMs) ? keepText(queue) : undefined],
      ["stall after", queue.stallAfterMs ? duration(queue.stallAfterMs) : undefined],
      ["tasks", paintedCounts(countsIn(queue.phases.tasks), style)],
      ["jobs", [unfinishedText(queue.jobs, queue.phases, style), ...ended].join(", ")],
    ],
    style,
  );
  return activity ? `${fields}\n${activityTable(queue, activity, style, now)}` : fields;
}

interface Row {
  readonly name: string;
  readonly points: readonly number[];
  readonly now: number;
  readonly total?: number;
  readonly format: (value: number) => string;
}

/** The room that the other columns need at most. */
const besideChart = 46;

function activityTable(
  { phases }: QueueView,
  activity: QueueActivity,
  style: Style,
  now: number,
): string {
  const { backlog, ready, stepMs } = activity;
  const rows: Row[] = [
    ...(["submitted", "succeeded", "failed"] as const).map((name) => {
      return { name, ...paceOf(activity, name, now), format: paceText };
    }),
    { name: "unfinished", points: backlog, now: activity.totals.unfinished, format: count },
    { name: "ready tasks", points: ready, now: phases.tasks.ready, format: count },
  ];
  const room = Math.max(16, Math.min(48, style.width - besideChart));
  const width = Math.ceil(backlog.length / Math.ceil(backlog.length / room));
  const since = `${age(backlog.length * stepMs)} ago`;
  return table<Row>(
    [
      { title: "JOBS", cell: ({ name }) => name },
      {
        title: `${since.padEnd(width - 3)}now`,
        cell: ({ points }) => sparkline(points, width, style),
        spare: true,
      },
      { title: "NOW", cell: (row) => row.format(row.now), align: "right" },
      { title: "PEAK", cell: (row) => row.format(Math.max(...row.points)), align: "right" },
      {
        title: "TOTAL",
        cell: ({ total }) => (total === undefined ? "" : count(total)),
        align: "right",
      },
    ],
    rows,
    style,
  );
}
