// The Tasks tab: a job's tasks as a table that can be filtered by state. Held tasks can be chosen.

import { Link, useNavigate, useSearch } from "@tanstack/react-router";
import { useMemo, useState } from "react";
import type { AnyItem, JobView } from "../../../../src/client/index.ts";
import { endStates } from "../../../../src/protocol/model.ts";
import { count, duration, plural } from "../../../../src/text/format.ts";
import { useAccess } from "../../api/access.ts";
import { valuesOf, withValues } from "../../api/filter.ts";
import { isRefused } from "../../api/lists.ts";
import { useIsHistorical } from "../../api/point-in-time.ts";
import { usePages } from "../../api/pages.ts";
import { useTasks } from "../../api/queries.ts";
import { versionOfJob } from "../../api/services.ts";
import { percent } from "../../ui/format.ts";
import { Empty, Loading, Name, Refused, LoadError } from "../../ui/parts.tsx";
import { shownState, State, TaskState } from "../../ui/states.tsx";
import { Table, type Column } from "../../ui/table.tsx";
import { HeldActions } from "../task/held-actions.tsx";
import { countsText } from "../../../../src/display/shown-states.ts";
import { shownCounts, waitingWord } from "../../../../src/display/job-counts.ts";

type TaskView = AnyItem<"tasks">;

export function Tasks({ job }: { readonly job: JobView }) {
  const { filter = "" } = useSearch({ from: "/jobs/$job" });
  const navigate = useNavigate();
  const isHistorical = useIsHistorical();
  const { tasks, rows, total, more } = useRows(job, filter);
  const [picked, setPicked] = useState<ReadonlySet<string>>(new Set());
  // A task that somebody else has answered drops out of the selection.
  const chosen = rows.filter((row) => row.asks && picked.has(keyOf(row)));
  const flip = (row: TaskView) => {
    const next = new Set(picked);
    if (!next.delete(keyOf(row))) next.add(keyOf(row));
    setPicked(next);
  };
  const mayChangeHeld = useAccess().mayChange(job) && job.asks !== undefined;
  const choice = { chosen: new Set(chosen.map(keyOf)), onChoose: flip, mayChoose: isHeld };
  const clear = () => setPicked(new Set());
  return (
    <>
      <Chips job={job} filter={filter} />
      {isRefused(tasks.error) ? <Refused error={tasks.error} /> : null}
      {tasks.error && !tasks.data && !isRefused(tasks.error) ? (
        <LoadError error={tasks.error} what="The tasks" />
      ) : null}
      {!tasks.data && !tasks.error ? <Loading what="tasks" /> : null}
      {tasks.data && rows.length === 0 ? <Empty why="No task is in these states." /> : null}
      {rows.length > 0 ? (
        <Table
          key={filter}
          label="Tasks"
          columns={columnsOf(versionOfJob(job) !== undefined).filter(
            ({ id }) => !isHistorical || id !== "took",
          )}
          rows={rows}
          keyOf={keyOf}
          nameOf={({ task }) => `task ${task}`}
          onOpen={({ task }) =>
            void navigate({ to: "/jobs/$job/$task", params: { job: job.id, task: String(task) } })
          }
          more={more}
          total={total}
          {...(mayChangeHeld && choice)}
        />
      ) : null}
      {chosen.length === 0 ? null : (
        <div className="bulk" role="region" aria-label="Selected tasks">
          <b>{plural(chosen.length, "task")} selected</b>
          <span className="grow" />
          <HeldActions job={job.id} tasks={chosen.map(({ task }) => task)} onDone={clear} />
          <button type="button" className="plain" onClick={clear}>
            Clear
          </button>
        </div>
      )}
    </>
  );
}

const isHeld = ({ asks }: TaskView): boolean => asks === true;

/** Without a filter, the held tasks come first. The others follow once those are all loaded. */
function useRows({ id, asks }: JobView, filter: string) {
  const splits = asks !== undefined && filter === "";
  const held = useTasks(id, "asks:true", splits);
  const tasks = useTasks(id, splits ? "asks:false" : filter);
  const [first, rest] = [usePages(held, keyOf), usePages(tasks, keyOf)];
  const isCut = held.hasNextPage;
  const both = useMemo(() => {
    // The two lists are read at different moments, so a task may be in both.
    const known = new Set(first.rows.map(keyOf));
    return [...first.rows, ...(isCut ? [] : rest.rows.filter((row) => !known.has(keyOf(row))))];
  }, [first.rows, rest.rows, isCut]);
  if (!splits) return { tasks, ...rest };
  const more = isCut ? first.more : rest.more;
  return { tasks: held.data ? tasks : held, rows: both, total: first.total + rest.total, more };
}

const filterValues: Readonly<Record<string, readonly string[]>> = {
  running: ["running", "assigned", "sleeping"],
  unused: ["waiting"],
};

function Chips({ job, filter }: { readonly job: JobView; readonly filter: string }) {
  const navigate = useNavigate();
  const counts = new Map(shownCounts(job));
  // The chip of the tasks that run also names and selects these.
  const beside = countsText([...counts].filter(([state]) => /^(assigned|sleeping)$/.test(state)));
  const wordsOf = (state: string) => filterValues[state] ?? [state];
  const chosen = valuesOf(filter, "asks").includes("true") ? ["held"] : valuesOf(filter, "state");
  const isChosen = (state: string) => wordsOf(state).some((word) => chosen.includes(word));
  const choose = (state: string) => {
    const next = withValues(
      withValues(filter, "asks", []),
      "state",
      isChosen(state) ? [] : wordsOf(state),
    );
    void navigate({
      to: "/jobs/$job",
      params: { job: job.id },
      search: { tab: "tasks", ...(next === "" ? {} : { filter: next }) },
      replace: true,
    });
  };
  const others = [waitingWord(job), "retrying", "suspended", "held", "parked"].filter(
    (state) => counts.has(state) || isChosen(state),
  );
  return (
    <div className="chips" role="group" aria-label="Filter">
      {["ready", "running", ...others, ...endStates].map((state) => (
        <button
          key={state}
          type="button"
          className="chip"
          aria-pressed={isChosen(state)}
          onClick={() => choose(state)}
        >
          <State state={state} /> <span className="num dim">{count(counts.get(state) ?? 0)}</span>
          {state === "running" && beside ? <span className="dim">and {beside}</span> : null}
        </button>
      ))}
    </div>
  );
}

const keyOf = ({ task }: TaskView): string => String(task);

const columnsOf = (isReplica: boolean): readonly Column<TaskView>[] => [
  {
    id: "task",
    head: "Task",
    width: "84px",
    end: true,
    cell: ({ job, task }) => (
      <Link to="/jobs/$job/$task" params={{ job, task: String(task) }}>
        {count(task)}
      </Link>
    ),
  },
  {
    id: "state",
    head: "State",
    width: "120px",
    cell: (task) => <TaskState state={shownState(task)} isReplica={isReplica} />,
  },
  { id: "attempt", head: "Attempt", width: "72px", end: true, cell: ({ attempt }) => attempt },
  {
    id: "worker",
    head: "Worker",
    width: "minmax(90px, 1fr)",
    cell: ({ worker = null }) =>
      worker === null ? <span className="dim">–</span> : <Name text={worker} />,
  },
  {
    id: "took",
    from: 440,
    head: "Duration",
    width: "84px",
    end: true,
    cell: ({ runMs = null }) => (runMs === null ? <span className="dim">–</span> : duration(runMs)),
  },
  {
    id: "input",
    from: 640,
    head: "Input",
    width: "minmax(110px, 3fr)",
    cell: (task) => {
      const label = task.inputLabel;
      if (label === undefined) return <span className="dim">–</span>;
      // Paths differ at the end, and a right-to-left box puts its ellipsis at the start.
      const isPath = /^[^=]*\//.test(label);
      return (
        <span className="name" dir={isPath ? "rtl" : "ltr"} title={label}>
          <bdi dir="auto">{label}</bdi>
        </span>
      );
    },
  },
  {
    id: "says",
    from: 560,
    head: "Message",
    width: "minmax(120px, 3fr)",
    cell: ({ progress = null, message, reason, asleep }) =>
      progress === null ? (
        <bdi dir="auto" title={message ?? ""}>
          {message?.split("\n", 1)[0] ??
            reason ??
            (asleep ? "waiting for child jobs or storage" : "")}
        </bdi>
      ) : (
        <bdi dir="auto">
          {percent(progress.percent / 100)} {progress.message ?? ""}
        </bdi>
      ),
  },
];
