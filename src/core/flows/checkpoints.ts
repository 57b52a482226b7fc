// Records between which checkpoints each of a task's children was submitted. An interval is the number of checkpoints
// that the family has seen. Only masters of 0.11.0 read the intervals, but they are part of the state whose digest the
// journal records.

import { beginsIntervalsAtFirstChild, countsCheckpoints } from "../masters/old-rules.ts";
import type { Job, State } from "../state.ts";
import type { AttemptName, Family } from "./flow.ts";

/** Call this before the checkpoint is stored. */
export function countCheckpoint(state: State, job: Job, { task, attempt }: AttemptName): void {
  const family = job.flow?.families.get(task);
  if (!family || !countsCheckpoints(state) || lacksIntervals(job, family)) return;
  const count = (family.checkpoints?.count ?? 0) + 1;
  family.checkpoints = { count, attempt, resumed: resumedInterval(family, attempt) };
}

/** Call this before a child is added. Checkpoints that precede the first child separate nothing. */
export function beginIntervals(state: State, job: Job, family: Family): void {
  const isFirst = family.children.size === 0 && !family.inherited;
  if (isFirst && beginsIntervalsAtFirstChild(state) && lacksIntervals(job, family))
    family.checkpoints = { count: 0, attempt: 0, resumed: 0 };
}

/** Whether the task has checkpoints that were not counted, as below feature level 11. */
function lacksIntervals(job: Job, { task, checkpoints }: Family): boolean {
  return !checkpoints && job.saves?.byTask.has(task) === true;
}

/** The interval in which the current attempt began. */
function resumedInterval({ checkpoints }: Family, attempt: number): number {
  return checkpoints?.attempt === attempt ? checkpoints.resumed : (checkpoints?.count ?? 0);
}
