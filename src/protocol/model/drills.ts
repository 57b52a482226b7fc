// The reserved names of a drill's queue, workers and amount.

import type { JobId } from "../ids.ts";

/** The queue of a drill's tasks, and the pool of its workers. Users' names cannot begin with a colon. */
export const drillQueue = ":drill";

/** Whether the worker with this id belongs to a drill. Such workers never raise alerts or incidents. */
export function isDrillWorker(id: string): boolean {
  return id.startsWith(drillQueue);
}

/** The ids of a drill's two workers. A drill has the id of its job. */
export function drillWorkers(drill: JobId): readonly string[] {
  return [`${drillQueue}-${drill}-1`, `${drillQueue}-${drill}-2`];
}

/** The drill that the worker with this id belongs to. */
export function drillOf(worker: string): JobId {
  return worker.split("-")[1] ?? "";
}

/** The only amount that a drill's workers offer and its tasks need. It keeps two drills from sharing workers. */
export function drillAmount(drill: JobId): string {
  return `drill-${drill}`;
}
