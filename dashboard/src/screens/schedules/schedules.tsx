// The Schedules screen: when each schedule runs next, and how its last run ended. A row opens its details.

import type { ScheduleView } from "../../../../src/client/index.ts";
import { scheduleState, timingText } from "../../../../src/display/schedule-text.ts";
import { shownLine } from "../../../../src/display/shown-command.ts";
import { useSchedules } from "../../api/queries.ts";
import { useCli } from "../../ui/cli.tsx";
import { NamedList } from "../../ui/named-list.tsx";
import { Ago, Name, Owner } from "../../ui/parts.tsx";
import { State } from "../../ui/states.tsx";
import type { Column } from "../../ui/table.tsx";
import { ScheduleDetails, Until } from "./schedule-details.tsx";

const example = "skein schedule set NAME --cron '30 2 * * *' -- echo hi";

export function Schedules() {
  useCli([
    { does: "This list", command: "skein schedule list" },
    { does: "Create or change one", command: example },
    { does: "Its details", command: "skein schedule get NAME" },
    { does: "Run it now", command: "skein schedule run NAME" },
    { does: "Pause it", command: "skein schedule pause NAME" },
    { does: "Resume it", command: "skein schedule resume NAME" },
    { does: "Remove it", command: "skein schedule remove NAME" },
  ]);
  return (
    <div className="page full">
      <NamedList
        heading={<h1>Schedules</h1>}
        label="Schedules"
        nameHead="Schedule"
        useList={useSchedules}
        columns={columns}
        empty={{ why: "No schedules yet.", command: example }}
        details={(name) => <ScheduleDetails name={name} />}
      />
    </div>
  );
}

const columns: readonly Column<ScheduleView>[] = [
  {
    id: "when",
    head: "When",
    from: 640,
    width: "minmax(180px, 1fr)",
    cell: (schedule) => <Name text={timingText(schedule)} />,
  },
  {
    id: "next",
    head: "Next run",
    width: "92px",
    cell: (schedule) => {
      const [time] = schedule.next;
      const state = scheduleState(schedule);
      if (state === "stopped")
        return <State state={state} appearance={{ tone: "bad", sign: "■" }} />;
      return time === undefined ? <State state={state} /> : <Until at={time} />;
    },
  },
  {
    id: "last",
    head: "Last run",
    width: "100px",
    cell: ({ last, skipped }) => {
      if (skipped) return <State state="skipped" />;
      return last ? (
        <State state={last.ended ?? "submitted"} />
      ) : (
        <span className="dim">none yet</span>
      );
    },
  },
  {
    id: "due",
    head: "Was due",
    from: 760,
    width: "88px",
    cell: ({ last, skipped }) => <Ago at={(skipped ?? last)?.scheduled ?? null} />,
  },
  {
    id: "runs",
    head: "Runs",
    from: 940,
    width: "minmax(160px, 1.5fr)",
    cell: ({ command, task }) => <Name text={shownLine(command ?? task)} />,
  },
  { id: "by", head: "By", from: 1_080, width: "100px", cell: ({ by }) => <Owner by={by} /> },
];
