// Computes the time left in a delay or a backoff, by whichever clock ends it first (T1).

import { limits } from "../../protocol/limits.ts";
import { taskState } from "../../protocol/model.ts";
import { sinceOf, stateOf } from "../columns.ts";
import type { Job, State } from "../state.ts";
import { hasWallWaits } from "../masters/old-rules.ts";
import { delayEndWall } from "../wall-waits.ts";

/** Milliseconds, or "unconfirmed" if the wait is over by a wall clock that the leader does not trust yet. */
export type WaitLeft = number | "unconfirmed";

export function waitLeft(
  state: State,
  job: Job,
  task: number,
  { time, wall = state.wall + time - state.time }: { time: number; wall?: number | undefined },
): WaitLeft {
  const [endTime, endWall] =
    stateOf(job.tasks, task) === taskState.backoff
      ? [sinceOf(job, task), job.backoffWalls?.get(task)]
      : [job.wakeTime, delayEndWall(job)];
  const left = Math.max(0, endTime - time);
  if (endWall === undefined || !hasWallWaits(state)) return left;
  if (left - Math.max(0, endWall - wall) <= limits.clockSkewMs) return left;
  return endWall > wall ? endWall - wall : "unconfirmed";
}

export function unconfirmedText(wait: "delay" | "backoff"): string {
  const seconds = limits.clockSteadyMs / 1_000;
  return `Its ${wait} is over according to the leader's clock. After a restart or a clock jump, the leader waits up to ${seconds} s before it trusts that clock.`;
}
