// Derives the times that the API, the command line and the dashboard show for steps and their attempts.

import type { StepView } from "../protocol/apps/step-views.ts";

interface TimedAttempt {
  readonly ended: string | null;
  readonly runMs: number | null;
  readonly haltedAfterMs?: number | undefined;
}

/** The latest time at which the attempt's function can have begun. It is infinite if no run time was reported. */
export function latestStartOf({ ended, runMs, haltedAfterMs }: TimedAttempt): number {
  const ms = runMs ?? haltedAfterMs;
  return ended === null || !ms ? Infinity : Date.parse(ended) - ms;
}

/**
 * The run time of all tries of a step, or the length of a wait. It is undefined if it is not known. A wait without an
 * end of its own lasts until `end`, which is the task's end or the present.
 */
export function durationOf(step: StepView, end: number): number | undefined {
  const { tries, began, ended, inherited } = step;
  if (tries) {
    if (tries.some(({ runMs }) => runMs === undefined)) return undefined;
    return tries.reduce((sum, { runMs = 0 }) => sum + runMs, 0);
  }
  if (began === null || inherited) return undefined;
  return Math.max(0, (ended === null ? end : Date.parse(ended)) - Date.parse(began));
}
