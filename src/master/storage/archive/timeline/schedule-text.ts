// The timeline's sentences about schedules. A run that starts needs none, because its job has a row.

import type { ScheduleChange, ScheduleNote } from "../../../../core/schedules/schedule.ts";
import { whom } from "../../../../display/whom.ts";
import type { EventLevel } from "../../../../protocol/event.ts";
import { timeSpan } from "../../../../text/format.ts";

interface EventText {
  readonly text: string;
  readonly level: EventLevel;
  readonly by?: string;
}

export function scheduleText(note: ScheduleNote): EventText {
  const subject = `Schedule ${note.name}`;
  if (note.about === "schedule.missed") {
    const times = `from ${timeOf(note.fromWall)} up to but not including ${timeOf(note.wall)}`;
    return { text: `${subject} missed its runs ${times}`, level: "warn" };
  }
  if (note.about === "schedule.skipped") {
    const { wall, kind, why } = note.skip;
    const text = `${subject} skipped its run at ${timeOf(wall)}. ${why.replace(/\.$/, "")}`;
    return { text, level: kind === "refused" ? "bad" : "warn" };
  }
  const { change, by } = note;
  const reason = change.kind === "paused" && change.reason ? `: ${change.reason}` : "";
  const text = `${subject} ${whatHappened(change)}${by && `, requested by ${whom(by)}`}${reason}`;
  return { text, level: change.kind === "replanned" ? "warn" : "info", ...(by && { by }) };
}

function whatHappened(change: ScheduleChange): string {
  switch (change.kind) {
    case "set": {
      const { timing, spec } = change.settings;
      if (timing.kind === "every")
        return `was set to run ${spec.task} every ${timeSpan(timing.everyMs)}`;
      return `was set to run ${spec.task} at "${timing.cron}" in ${timing.timezone}`;
    }
    case "paused":
      return "was paused";
    case "resumed":
      return "was resumed";
    case "replanned":
      return `was rescheduled for ${timeOf(change.nextWall)}, because the leader's clock jumped backward`;
    case "ran":
      return `was triggered manually as job ${change.job}`;
    case "removed":
      return "was removed";
    default:
      return change satisfies never;
  }
}

function timeOf(wall: number): string {
  return new Date(wall)
    .toISOString()
    .replace("T", " ")
    .replace(/\.\d+Z/, " UTC");
}
