// Renders schedules for the terminal. Times are those of each schedule's own zone.

import type { ScheduleView } from "../../../client/index.ts";
import { shownCommand, shownLine } from "../../../display/shown-command.ts";
import { localTime, missedLabels, overlapLabels } from "../../../display/schedule-text.ts";
import { scheduleState, timingText } from "../../../display/schedule-text.ts";
import type { Cli } from "../../invocation/cli.ts";
import { ago, duration, labelText, plural, shortId } from "../../../text/format.ts";
import { fieldList, state, table } from "../../text/render.ts";

export function scheduleTable(schedules: readonly ScheduleView[], cli: Cli): string {
  const style = cli.out;
  const next = (one: ScheduleView) => {
    const [time] = one.next;
    return time === undefined || one.stopped ? stateText(one, cli) : untilText(time, cli);
  };
  const last = (one: ScheduleView) => {
    if (one.skipped) return `${style.yellow("skipped")} ${ago(one.skipped.scheduled, cli.now())}`;
    return one.last ? `${endText(one.last, cli)} ${ago(one.last.scheduled, cli.now())}` : "";
  };
  return table<ScheduleView>(
    [
      { title: "SCHEDULE", cell: ({ name }) => name, shrinks: true },
      { title: "WHEN", cell: timingText, shrinks: true },
      { title: "NEXT", cell: next },
      { title: "LAST", cell: last },
      {
        title: "RUNS",
        cell: ({ command, task }) => shownLine(command ?? task),
        shrinks: true,
        spare: true,
      },
    ],
    schedules,
    style,
  );
}

export function schedulePage(schedule: ScheduleView, cli: Cli): string {
  const { last, skipped, failures, pausedReason, argv } = schedule;
  const style = cli.out;
  const paused = `${state("paused", style)}${pausedReason === null ? "" : `: ${pausedReason}`}`;
  const next = schedule.next.map((time) => `${localTime(schedule, time)}, ${untilText(time, cli)}`);
  return fieldList(
    [
      ["schedule", schedule.name],
      ["state", schedule.paused ? paused : stateText(schedule, cli)],
      ["problem", stoppedText(schedule)],
      ["when", timingText(schedule)],
      ["start", schedule.start && localTime(schedule, schedule.start)],
      ["end", schedule.end && localTime(schedule, schedule.end)],
      ["runs", schedule.runs ? `${schedule.runsLeft} of ${schedule.runs} left` : ""],
      ["warning", schedule.warning],
      ["next", next.join("\n")],
      [
        "last",
        last
          ? `${localTime(schedule, last.scheduled)}, job ${shortId(last.job)}, ${endText(last, cli)}`
          : "none yet",
      ],
      ["skipped", skipped ? `${localTime(schedule, skipped.scheduled)}. ${skipped.why}` : ""],
      ["failed", failures > 0 ? `${plural(failures, "run")} since the last success` : ""],
      argv ? ["command", shownCommand(argv), "verbatim"] : ["task", schedule.task],
      ["cwd", schedule.cwd],
      ["env", schedule.env?.join(", ")],
      ["queue", schedule.queue],
      ["labels", labelText(schedule.labels)],
      ["overlap", `${schedule.overlap}: ${overlapLabels[schedule.overlap]}`],
      ["missed", `${schedule.missed}: ${missedLabels[schedule.missed]}`],
      ["owner", schedule.by],
      ["set", ago(schedule.set, cli.now())],
    ],
    style,
  );
}

export function nextSentence(schedule: ScheduleView, cli: Cli): string {
  const [time] = schedule.next;
  if (time === undefined) return schedule.ended ? "It has no more runs." : "It is paused.";
  return `Next run: ${localTime(schedule, time)}, ${untilText(time, cli)}.`;
}

export function stoppedText({ stopped }: ScheduleView): string | undefined {
  return stopped && `${stopped.why} Run \`${stopped.hint}\`.`;
}

function stateText(schedule: ScheduleView, { out }: Cli): string {
  const word = scheduleState(schedule);
  return word === "stopped" ? out.red(word) : state(word, out);
}

function untilText(time: string, cli: Cli): string {
  const ms = Date.parse(time) - cli.now();
  const seconds = Math.ceil(ms / 1_000);
  if (seconds <= 0) return "due";
  return seconds < 60 ? `in ${seconds} s` : `in ${duration(ms)}`;
}

function endText({ ended }: NonNullable<ScheduleView["last"]>, cli: Cli): string {
  return ended === null ? cli.out.cyan("submitted") : state(ended, cli.out);
}
