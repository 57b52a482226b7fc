// Samples the backlog of named tasks and of queues for the archive's charts.

import { workInQueue, workOfNamedTask } from "../../../core/jobs/phases.ts";
import type { State } from "../../../core/state.ts";
import type { Clock } from "../../../lib/clock.ts";
import type { TaskFigures } from "../../storage/archive/named/task-activity.ts";
import { jobQueues } from "./series.ts";

const sampleMs = 5_000;

/** Call the result about once per second. It leaves the archive alone while nothing is ready. */
export function backlogSampler(
  clock: Clock,
  archive: Pick<TaskFigures, "sampleBacklogs">,
): (state: State) => void {
  let sampledAt = -Infinity;
  return (state) => {
    if (clock.now() - sampledAt < sampleMs) return;
    sampledAt = clock.now();
    const backlogs = [...state.kinds.byTask.keys()]
      .map((task) => [task, workOfNamedTask(state, task).jobs.ready] as const)
      .filter(([, ready]) => ready > 0);
    const ofQueues = jobQueues(state)
      .map(({ name }) => [name, workInQueue(state, name).tasks.ready] as const)
      .filter(([, ready]) => ready > 0);
    if (backlogs.length + ofQueues.length > 0)
      archive.sampleBacklogs(clock.wall(), backlogs, ofQueues);
  };
}
