// Display text for schedules that the command line and the dashboard share.

import { durationUnits } from "../protocol/units/duration.ts";
import type { ScheduleView } from "../protocol/schedules/schedule-routes.ts";

/** The reason of the pause that `skein restore` made up to 0.11.0. */
export const restoredReason = "restored from a backup";

export function scheduleState({ ended, paused, stopped }: ScheduleView) {
  if (ended) return "ended";
  if (paused) return "paused";
  return stopped ? "stopped" : "active";
}

/** "30 2 * * * Europe/Berlin", or "every 1h30m". */
export function timingText({ cron, timezone, everyMs }: ScheduleView): string {
  if (everyMs === null) return `${cron} ${timezone}`;
  let leftMs = everyMs;
  const parts = Object.entries(durationUnits).map(([unit, ms]) => {
    const count = Math.floor(leftMs / ms);
    leftMs -= count * ms;
    return count === 0 ? "" : `${count}${unit}`;
  });
  return `every ${parts.join("")}`;
}

/** A time as the clocks of the schedule's own zone show it: "2027-03-28 03:00 Europe/Berlin". An interval has UTC. */
export function localTime({ timezone }: Pick<ScheduleView, "timezone">, iso: string): string {
  const timeZone = timezone ?? "UTC";
  try {
    // Sweden writes dates in the order of ISO 8601.
    const text = new Date(iso).toLocaleString("sv-SE", { timeZone });
    return `${text.replace(/:00$/, "")} ${timeZone}`;
  } catch {
    // The master knows a time zone that this machine does not.
    return iso;
  }
}

export const overlapLabels: Readonly<Record<ScheduleView["overlap"], string>> = {
  follow: "a run waits for the previous one",
  replace: "a run cancels the previous one",
  skip: "a run is skipped if the previous one has not finished",
  allow: "runs may overlap",
};

export const missedLabels: Readonly<Record<ScheduleView["missed"], string>> = {
  last: "missed runs are coalesced into one",
  none: "a run that is more than a minute late is skipped",
};
