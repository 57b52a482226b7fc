// The start, the end and the number of runs of a schedule (C11). Whether it has ended follows from its record, so
// no entry says so, and new settings can make it continue.

import { timeAfter, type Calendar } from "./calendar.ts";
import type { Schedule, ScheduleSettings } from "./schedule.ts";

export function hasEnded(schedule: Schedule): boolean {
  return runsLeft(schedule) === 0 || schedule.nextWall > endWallOf(schedule.settings);
}

export function runsLeft({ settings: { bounds }, runs = 0 }: Schedule): number {
  return bounds?.runsMax ? Math.max(0, bounds.runsMax - runs) : Infinity;
}

export function endWallOf({ bounds }: ScheduleSettings): number {
  return bounds?.endWall || Infinity;
}

/** The first time after `wall` that is not before the start. An interval counts from its start, or from `fromWall`. */
export function plannedAfter(
  calendar: Calendar,
  { timing, bounds }: ScheduleSettings,
  fromWall: number,
  wall: number,
): number {
  const startWall = bounds?.startWall ?? 0;
  const plan = { timing, fromWall: startWall || fromWall };
  return timeAfter(calendar, plan, Math.max(wall, startWall - 1));
}

/** Whether new settings have the same times, although perhaps more or fewer of them. */
export function isSamePlan(before: ScheduleSettings, after: ScheduleSettings): boolean {
  if ((before.bounds?.startWall ?? 0) !== (after.bounds?.startWall ?? 0)) return false;
  const [a, b] = [before.timing, after.timing];
  if (a.kind === "every") return b.kind === "every" && a.everyMs === b.everyMs;
  return b.kind === "cron" && a.cron === b.cron && a.timezone === b.timezone;
}
