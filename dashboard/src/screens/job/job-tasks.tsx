// The Tasks tab: a job's tasks as a table that can be filtered by state.

import { Link, useNavigate, useSearch } from "@tanstack/react-router";
import type { JobView, TaskView } from "../../../../src/client/index.ts";
import { taskStates } from "../../../../src/protocol/model.ts";
import { valuesOf, withValues } from "../../api/filter.ts";
import { isRefused } from "../../api/lists.ts";
import { usePages } from "../../api/pages.ts";
import { useTasks } from "../../api/queries.ts";
import { versionOfJob } from "../../api/services.ts";
import { count, duration, percent } from "../../ui/format.ts";
import { Empty, Loading, Name, Refused, Trouble } from "../../ui/parts.tsx";
import { TaskState } from "../../ui/states.tsx";
import { Table, type Column } from "../../ui/table.tsx";

export function Tasks({ job }: { readonly job: JobView }) {
  const { filter = "" } = useSearch({ from: "/jobs/$job" });
  const navigate = useNavigate();
  const tasks = useTasks(job.id, filter);
  const { rows, total, more } = usePages(tasks, keyOf);
  const chosen = valuesOf(filter, "state");
  const isReplica = versionOfJob(job) !== undefined;
  const set = (next: string) =>
    void navigate({
      to: "/jobs/$job",
      params: { job: job.id },
      search: { tab: "tasks", ...(next === "" ? {} : { filter: next }) },
      replace: true,
    });
  return (
    <>
      <div className="chips" role="group" aria-label="Filter">
        {taskStates.map((state) => (
          <button
            key={state}
            type="button"
            className="chip"
            aria-pressed={chosen.includes(state)}
            onClick={() => set(withValues(filter, "state", chosen.includes(state) ? [] : [state]))}
          >
            <TaskState state={state} isReplica={isReplica} />{" "}
            <span className="num dim">{count(job.counts[state])}</span>
          </button>
        ))}
      </div>
      {isRefused(tasks.error) ? <Refused error={tasks.error} /> : null}
      {tasks.error && !tasks.data && !isRefused(tasks.error) ? (
        <Trouble error={tasks.error} what="The tasks" />
      ) : null}
      {!tasks.data && !tasks.error ? <Loading what="tasks" /> : null}
      {tasks.data && rows.length === 0 ? <Empty why="No task is in these states now." /> : null}
      {rows.length > 0 ? (
        <Table
          key={filter}
          label="Tasks"
          columns={columnsOf(isReplica)}
          rows={rows}
          keyOf={keyOf}
          onOpen={({ task }) =>
            void navigate({ to: "/jobs/$job/$task", params: { job: job.id, task: String(task) } })
          }
          more={more}
          total={total}
        />
      ) : null}
    </>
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
    cell: ({ state }) => <TaskState state={state} isReplica={isReplica} />,
  },
  { id: "attempt", head: "Attempt", width: "72px", end: true, cell: ({ attempt }) => attempt },
  {
    id: "worker",
    head: "Worker",
    width: "minmax(90px, 1fr)",
    cell: ({ worker }) =>
      worker === null ? <span className="dim">–</span> : <Name text={worker} />,
  },
  {
    id: "took",
    from: 440,
    head: "Ran",
    width: "84px",
    end: true,
    cell: ({ runMs }) => (runMs === null ? <span className="dim">–</span> : duration(runMs)),
  },
  {
    id: "input",
    from: 640,
    head: "Input",
    width: "minmax(110px, 2fr)",
    cell: ({ inputText }) =>
      inputText === undefined ? (
        <span className="dim">–</span>
      ) : (
        <bdi dir="auto" title={inputText}>
          {inputText}
        </bdi>
      ),
  },
  {
    id: "says",
    from: 560,
    head: "Message",
    width: "minmax(120px, 3fr)",
    cell: ({ progress, message, reason }) =>
      progress === null ? (
        <bdi dir="auto" title={message ?? ""}>
          {message?.split("\n", 1)[0] ?? reason ?? ""}
        </bdi>
      ) : (
        <bdi dir="auto">
          {percent(progress.percent / 100)} {progress.message ?? ""}
        </bdi>
      ),
  },
];
