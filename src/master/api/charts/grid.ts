// GET /v1/jobs/:job/grid: the states of a job's tasks, one byte per cell. A cell that covers several tasks
// shows the most urgent state.

import { stateOf } from "../../../core/columns.ts";
import { heldTasksOf, isHeld } from "../../../core/flows/held.ts";
import type { Job } from "../../../core/state.ts";
import { taskState, taskStates } from "../../../protocol/model.ts";
import { pictureStates, type ChartState } from "../../../protocol/chart-states.ts";
import type { GridView } from "../../../protocol/chart-views.ts";
import { attemptStateOf } from "../../storage/archive/ended-attempts.ts";
import { noCode } from "../../storage/archive/charts/codes-and-errors.ts";
import type { Master } from "../../wiring/parts.ts";
import type { ApiContext, Call } from "../http/handler.ts";
import { checkArchived, findJob, readJob } from "../jobs/lookup.ts";
import { viewOfRow } from "../jobs/view.ts";
import { isRunning } from "../tasks/view.ts";
import { isParked, parkedIn } from "../../../core/parking/parking.ts";
import { isSuspended, suspendedIn } from "../../../core/steps/steps.ts";

/** Maps a byte of the state column to an index in `pictureStates`. */
const byByte = Uint8Array.from(taskStates, (name) => pictureStates.indexOf(name));
const running = pictureStates.indexOf("running");

/** Most urgent first. */
const urgency: readonly ChartState[] = [
  "failed",
  "backoff",
  "running",
  "assigned",
  "ready",
  "waiting",
  "cancelled",
  "succeeded",
];
const rank = Uint8Array.from(pictureStates, (state) => urgency.length - urgency.indexOf(state));

export async function handleGrid(context: ApiContext, call: Call<"grid">): Promise<GridView> {
  const job = await findJob(context, call.params.job);
  await checkArchived(context, job);
  const { cells } = call.query;
  const live = await readJob<GridView | number>(
    context,
    job,
    (found) =>
      withPhases(packed(found.tasks.count, cells, liveState(context.master, found)), found),
    (row) => viewOfRow(row).tasks,
  );
  if (typeof live !== "number") return live;
  const codes = await context.searches.run(() => context.master.archive.codes(job, live));
  return packed(live, cells, (task) => {
    const code = codes[task] ?? noCode;
    return code === noCode ? 0 : pictureStates.indexOf(attemptStateOf(code));
  });
}

function withPhases(grid: GridView, job: Job): GridView {
  const cellsWith = (is: (job: Job, task: number) => boolean) => {
    const cells = new Set<number>();
    for (let task = 0; task < grid.tasks; task++) {
      if (is(job, task)) cells.add(Math.floor(task / grid.perCell));
    }
    return [...cells];
  };
  return {
    ...grid,
    ...(heldTasksOf(job) && { asking: cellsWith(isHeld) }),
    ...(suspendedIn(job) > 0 && { suspended: cellsWith(isSuspended) }),
    ...(parkedIn(job) > 0 && { parked: cellsWith(isParked) }),
  };
}

function liveState(master: Master, job: Job): (task: number) => number {
  return (task) => {
    const byte = stateOf(job.tasks, task);
    if (byte === taskState.assigned && isRunning(master, job, task)) return running;
    return byByte[byte] ?? 0;
  };
}

function packed(tasks: number, cells: number, stateOfTask: (task: number) => number): GridView {
  const perCell = Math.max(1, Math.ceil(tasks / cells));
  const states = Buffer.alloc(Math.ceil(tasks / perCell));
  for (let task = 0; task < tasks; task++) {
    const cell = Math.floor(task / perCell);
    const state = stateOfTask(task);
    const first = task % perCell === 0;
    if (first || (rank[state] ?? 0) > (rank[states[cell] ?? 0] ?? 0)) states[cell] = state;
  }
  return { tasks, perCell, states: states.toString("base64") };
}
