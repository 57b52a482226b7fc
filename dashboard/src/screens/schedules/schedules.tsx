// The Schedules screen: when each schedule runs next, and how its last run ended. A row opens its details.

import { useState } from "react";
import type { ScheduleView } from "../../../../src/client/index.ts";
import { timingText } from "../../../../src/protocol/schedules/schedule-words.ts";
import { usePages } from "../../api/pages.ts";
import { useSchedules } from "../../api/queries.ts";
import { useCli } from "../../ui/cli.tsx";
import { Dialog } from "../../ui/dialog.tsx";
import { Ago, Command, Empty, Loaded, Loading, Name, Trouble } from "../../ui/parts.tsx";
import { State } from "../../ui/states.tsx";
import { Table, type Column } from "../../ui/table.tsx";
import { ScheduleDetails, Until } from "./schedule-details.tsx";

const keyOf = ({ name }: ScheduleView): string => name;
const example = "skein schedule set NAME --cron '30 2 * * *' -- echo hi";

export function Schedules() {
  const [prefix, setPrefix] = useState("");
  const [open, setOpen] = useState<string>();
  const list = useSchedules(prefix);
  const { rows, total, more } = usePages(list, keyOf);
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
      <div className="head-line">
        <h1>Schedules</h1>
        {list.data ? <Loaded rows={rows.length} total={total} /> : null}
        <span className="grow" />
        <input
          aria-label="Name begins with"
          placeholder="Begins with"
          maxLength={128}
          value={prefix}
          onChange={(event) => setPrefix(event.target.value)}
        />
      </div>
      {list.error && !list.data ? <Trouble error={list.error} what="The schedules" /> : null}
      {!list.error && !list.data ? <Loading what="schedules" /> : null}
      {list.data && rows.length === 0 ? (
        <Empty why={prefix === "" ? "Nothing runs at set times yet." : "No name begins like this."}>
          <Command text={example} />
        </Empty>
      ) : null}
      {rows.length > 0 ? (
        <Table
          label="Schedules"
          columns={columnsFor(setOpen)}
          rows={rows}
          keyOf={keyOf}
          onOpen={({ name }) => setOpen(name)}
          more={more}
          total={total}
        />
      ) : null}
      <Dialog
        title={open ?? "Schedule"}
        open={open !== undefined}
        onClose={() => setOpen(undefined)}
      >
        {open === undefined ? null : <ScheduleDetails name={open} />}
      </Dialog>
    </div>
  );
}

const columnsFor = (open: (name: string) => void): readonly Column<ScheduleView>[] => [
  {
    id: "name",
    head: "Schedule",
    width: "minmax(100px, 1fr)",
    cell: ({ name }) => (
      <button type="button" className="as-link" onClick={() => open(name)}>
        <Name text={name} />
      </button>
    ),
  },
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
    cell: ({ next: [time] }) =>
      time === undefined ? <State state="paused" /> : <Until at={time} />,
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
    cell: ({ command, task }) => <Name text={command ?? task} />,
  },
  { id: "by", head: "By", from: 1_080, width: "100px", cell: ({ by }) => <Name text={by} /> },
];
