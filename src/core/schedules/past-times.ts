// Remembers which times of a schedule have come due, so that a clock that jumps back repeats no run (C2).
//
// The latest time alone is not enough: after a clock was a year ahead, the schedule would wait for a year. So the
// record has spans of consecutive times, and the times between two spans can still run.

import { plannedAfter } from "./bounds.ts";
import type { Calendar } from "./calendar.ts";
import type { PastSpan, Schedule } from "./schedule.ts";

/** Each outage or pause that misses a time begins a span. The span that was extended longest ago is forgotten. */
const spansMax = 16;

export function hasComeDue({ dueWall, past = [] }: Schedule, wall: number): boolean {
  return wall === dueWall || past.some((span) => covers(span, wall));
}

/** The first time after `wall` that is in no span, or 0 if the calendar has none. */
export function nextNewTime(calendar: Calendar, schedule: Schedule, wall: number): number {
  const after = (from: number) =>
    plannedAfter(calendar, schedule.settings, schedule.nextWall, from);
  let next = after(wall);
  for (const span of (schedule.past ?? []).toSorted((a, b) => a.fromWall - b.fromWall)) {
    if (covers(span, next)) next = after(span.toWall);
  }
  return next;
}

/** The spans once `wall` has come due, with `nextWall` planned after it. */
export function withTime({ past = [] }: Schedule, wall: number, nextWall: number): PastSpan[] {
  const continued = past.find((span) => span.nextWall === wall);
  const span = { fromWall: continued?.fromWall ?? wall, toWall: wall, nextWall };
  return [...past.filter((one) => one !== continued), span].slice(-spansMax);
}

function covers({ fromWall, toWall }: PastSpan, wall: number): boolean {
  return fromWall <= wall && wall <= toWall;
}
