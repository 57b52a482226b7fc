// The timeline of a task's steps, waits, children and undo.

import { useMemo, useState } from "react";
import type { AnyView, JobView, TaskDetailView } from "../../../../../src/client/index.ts";
import { isEndState } from "../../../../../src/protocol/model.ts";
import { count, plural } from "../../../../../src/text/format.ts";
import { masterNow } from "../../../api/clock.ts";
import { useJob, useLinkedJob, useSteps, useTask } from "../../../api/queries.ts";
import { Card, LoadError, useNow } from "../../../ui/parts.tsx";
import { RowList, type Cursor } from "./row-list.tsx";
import { isFailure, type Flow, type Row } from "./row.ts";
import { rowsOf } from "./rows.ts";
import { Summary } from "./summary.tsx";
import { timeScale } from "./time-scale.ts";

/** Shows nothing for a task that has neither steps nor an undo. */
export function Timeline(props: { readonly job: string; readonly task: number }) {
  const job = useJob(props.job).data;
  const task = useTask(props.job, props.task).data;
  const isRunning = task?.state === "running" || task?.state === "assigned";
  const { data: steps, error } = useSteps(props.job, props.task, isRunning);
  const undo = useLinkedJob(steps?.undo?.job ?? undefined);
  if (error && !steps) return <LoadError error={error} what="Its timeline" />;
  if (!steps || !job || !hasAttempts(task)) return null;
  if (steps.items.length === 0 && !steps.running?.length && !steps.undo) return null;
  return <Chart job={job} task={task} steps={steps} undo={undo} />;
}

/** Only the view of a point in time lacks them. */
function hasAttempts(task: AnyView<"task"> | undefined): task is TaskDetailView {
  return task?.attempts !== undefined;
}

function Chart({ job, task, steps, undo }: Omit<Flow, "now"> & { readonly job: JobView }) {
  const isLive = !isEndState(task.state);
  const second = useNow();
  const tick = isLive || undo?.ended === null ? second : 0;
  const { flow, scale } = useMemo(() => {
    const built = rowsOf({ job, task, steps, undo, now: masterNow() });
    const busy = built.rows.filter(({ step, attempt }) => step?.kind === "step" || attempt);
    return { flow: built, scale: timeScale([built.life, ...built.rows], busy) };
  }, [job, task, steps, undo, tick]);
  const [find, setFind] = useState("");
  const [isByDuration, setByDuration] = useState(false);
  const [cursor, setCursor] = useState<Cursor>({});
  const rows = useMemo(() => shownRows(flow.rows, find, isByDuration), [flow, find, isByDuration]);
  const failures = rows.filter(isFailure).length;
  const toNextFailure = () => {
    const at = rows.findIndex(({ key }) => key === cursor.focused);
    const key = (rows.slice(at + 1).find(isFailure) ?? rows.find(isFailure))?.key;
    setCursor({ focused: key, opened: key, takes: "view" });
  };
  const isUntimed = flow.rows.some(
    ({ step, ms }) => step?.kind === "step" && !step.inherited && ms === undefined,
  );
  const calls = new Set(flow.rows.flatMap(({ step }) => (step ? `${step.kind} ${step.name}` : [])));
  return (
    <Card title="Timeline" wide note={steps.partial ?? plural(calls.size, "step")}>
      <Summary {...flow} isLive={isLive} />
      {isUntimed ? (
        <p className="note partial">
          Steps that Skein 0.7.0 recorded, or that ran during the upgrade from it, have no duration.
          A diamond marks when each one was recorded.
        </p>
      ) : null}
      <div className="flow-tools">
        <input
          type="search"
          aria-label="Find a step"
          placeholder="Find a step"
          value={find}
          onChange={(event) => setFind(event.target.value)}
        />
        <button
          type="button"
          className="chip"
          aria-pressed={isByDuration}
          onClick={() => setByDuration(!isByDuration)}
        >
          Longest first
        </button>
        {failures > 0 ? (
          <button type="button" className="chip" onClick={toNextFailure}>
            Next failure <span className="tone-bad num">{count(failures)}</span>
          </button>
        ) : null}
        <span className="note" role="status">
          {find === "" ? "" : `${count(rows.length)} of ${plural(flow.rows.length, "row")}`}
        </span>
      </div>
      <RowList
        order={`${isByDuration} ${find}`}
        rows={rows}
        scale={scale}
        owner={{ job, task: task.task }}
        cursor={cursor}
        onMove={setCursor}
      />
    </Card>
  );
}

function shownRows(rows: readonly Row[], find: string, isByDuration: boolean): readonly Row[] {
  const wanted = find.toLowerCase();
  const found = rows.filter(({ name }) => name.toLowerCase().includes(wanted));
  return isByDuration ? found.toSorted((a, b) => (b.ms ?? -1) - (a.ms ?? -1)) : found;
}
