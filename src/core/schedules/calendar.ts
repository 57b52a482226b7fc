// The core knows neither cron expressions nor time zones. The leader passes it a calendar with each request, and the
// entries record the computed times. So a replay never depends on a machine's time zone database.

import type { Timing } from "./schedule.ts";

export type CronTiming = Extract<Timing, { kind: "cron" }>;

/** No method throws. The time 0 means that there is none, or that this master cannot read the timing. */
export interface Calendar {
  /** The first time after `wall`. */
  after(timing: CronTiming, wall: number): number;
  /** The last time that is not after `wall`. */
  latest(timing: CronTiming, wall: number): number;
  /** The time in ISO 8601. */
  text(wall: number): string;
}

/** A timing, and any one of its times. An interval counts from there in both directions. */
export interface Plan {
  readonly timing: Timing;
  readonly fromWall: number;
}

export function timeAfter(calendar: Calendar, plan: Plan, wall: number): number {
  const { timing } = plan;
  if (timing.kind === "cron") return calendar.after(timing, wall);
  return latestTime(calendar, plan, wall) + timing.everyMs;
}

export function latestTime(calendar: Calendar, { timing, fromWall }: Plan, wall: number): number {
  if (timing.kind === "cron") return calendar.latest(timing, wall);
  const { everyMs } = timing;
  return wall - ((((wall - fromWall) % everyMs) + everyMs) % everyMs);
}
