// The Logs tab: all attempts merged by time, or one task at a time, starting with a failed one.

import { useState } from "react";
import type { JobView } from "../../../../src/client/index.ts";
import { count } from "../../../../src/text/format.ts";
import { useTask, useTasks } from "../../api/queries.ts";
import { Empty, Loading } from "../../ui/parts.tsx";
import { LogView } from "../../ui/log-view.tsx";
import { MergedLogs } from "./merged-logs.tsx";
import { shownState } from "../../../../src/display/shown-states.ts";

export function JobLogs({ job }: { readonly job: JobView }) {
  const [one, setOne] = useState(false);
  return (
    <>
      <div className="chips" role="group" aria-label="Output source">
        <button type="button" className="chip" aria-pressed={!one} onClick={() => setOne(false)}>
          All tasks, by time
        </button>
        <button type="button" className="chip" aria-pressed={one} onClick={() => setOne(true)}>
          One task
        </button>
      </div>
      {one ? <OneTask job={job} /> : <MergedLogs job={job} />}
    </>
  );
}

function OneTask({ job }: { readonly job: JobView }) {
  const wanted = job.counts.failed > 0 ? "state:failed" : "";
  const tasks = useTasks(job.id, wanted);
  const [task, setTask] = useState<number>();
  const items = tasks.data?.pages[0]?.items ?? [];
  const first = items[0]?.task;
  // Pin the selection, so that it does not change when another task fails.
  if (task === undefined && first !== undefined) setTask(first);
  if (!tasks.data) return <Loading what="tasks" />;
  if (task === undefined) return <Empty why="The job has no tasks yet." />;
  return (
    <>
      <p className="row">
        <label>
          Task{" "}
          <input
            type="number"
            min={0}
            max={Math.max(0, job.tasks - 1)}
            value={task}
            onChange={(event) =>
              setTask(Math.max(0, Math.min(job.tasks - 1, event.target.valueAsNumber || 0)))
            }
          />
        </label>
        <span className="dim">of {count(job.tasks)}</span>
        {items.slice(0, 8).map((one) => (
          <button
            key={one.task}
            type="button"
            className="chip"
            aria-pressed={one.task === task}
            onClick={() => setTask(one.task)}
          >
            {count(one.task)} {shownState(one)}
          </button>
        ))}
      </p>
      <TaskLog key={task} job={job.id} task={task} />
    </>
  );
}

function TaskLog({ job, task }: { readonly job: string; readonly task: number }) {
  const { data } = useTask(job, task);
  if (!data) return <Loading what={`task ${task}`} />;
  const last = data.attempts?.findLast((one) => one.reason !== "superseded");
  if (!last) return <Empty why="No attempt of this task has started." />;
  return <LogView job={job} task={task} attempt={last} />;
}
