// Describes why a job or a task is parked.

import { codeText, isParked, parkedIn, parkedTasks } from "../../core/parking/parking.ts";
import { isRefusedByAll } from "../../core/parking/trials.ts";
import type { Job, State } from "../../core/state.ts";
import type { ParkedView } from "../../protocol/apps/parked-view.ts";

/** Without `task`, it describes the task that was refused last, or else any parked one. */
export function parkedView(job: Job, state?: State, task?: number): ParkedView | undefined {
  if (!job.parking) return undefined;
  const { task: latest, hint, ...error } = job.parking.cause;
  const [[first] = []] = parkedTasks(job);
  const shown = task ?? (isParked(job, latest) ? latest : first);
  const refusals = shown !== undefined && isParked(job, shown) && job.parking.byTask.get(shown);
  if (!refusals) return undefined;
  return {
    tasks: parkedIn(job),
    task: latest,
    error: hint === "" ? error : { ...error, hint },
    since: new Date(refusals.sinceWall).toISOString(),
    versions: refusals.by.map(codeText),
    ...(state && isRefusedByAll(state, job) && { stuck: true }),
  };
}
