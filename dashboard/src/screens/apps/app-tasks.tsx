// The tasks of one app, with their figures and settings.

import { useState } from "react";
import type { AppView } from "../../../../src/client/index.ts";
import { rateText } from "../../../../src/protocol/units/rate.ts";
import { batchOptionText } from "../../../../src/display/batch-text.ts";
import { amount, count, duration, plural } from "../../../../src/text/format.ts";
import { useAccess } from "../../api/access.ts";
import { useAppActivity } from "../../api/app-activity.ts";
import type { Span } from "../../api/summaries.ts";
import { Card, Empty, Loading, LoadError } from "../../ui/parts.tsx";
import { State } from "../../ui/states.tsx";
import { EnqueueTask } from "../actions/enqueue-task.tsx";
import { sorted, TaskTable, type Order } from "./task-table.tsx";
import { unlimitedAttempts } from "../../../../src/protocol/model/unlimited-attempts.ts";

type Task = AppView["tasks"][number];

/** An app may have a thousand tasks, and each row has five charts. */
const rowsPerPage = 25;

export function AppTasks(props: {
  readonly app: AppView;
  readonly span: Span;
  /** Only the tasks whose names contain this are shown. */
  readonly text: string;
}) {
  const { app, span, text } = props;
  const { data, error } = useAppActivity(span, app.name);
  const { maySubmit } = useAccess();
  const [order, setOrder] = useState<Order>();
  const [rowsMax, setRowsMax] = useState(rowsPerPage);
  if (error && !data) return <LoadError error={error} what="The tasks" />;
  if (!data) return <Loading what="the tasks" />;
  const found = data.items.filter(({ task }) => task.toLowerCase().includes(text.toLowerCase()));
  const rows = sorted(found, order).slice(0, rowsMax);
  const { tasks, failing } = data.total;
  const note = [
    failing > 0 && `${count(failing)} failing`,
    rows.length < tasks
      ? `${count(rows.length)} of ${count(tasks)} shown`
      : `${count(tasks)} in all`,
  ];
  const defined = new Map(app.tasks.map((task) => [task.name, task]));
  const enqueue = ({ task }: { readonly task: string }) =>
    defined.get(task)?.offered ? <EnqueueTask task={task} /> : null;
  return (
    <Card title={`Tasks of ${app.name}`} note={note.filter(Boolean).join(", ")} wide>
      {rows.length === 0 ? (
        <Empty why={text === "" ? "This app has no tasks." : "No task has this in its name."} />
      ) : (
        <TaskTable
          view={data}
          rows={rows}
          order={order}
          onOrder={setOrder}
          details={({ task }) => <Settings task={defined.get(task)} app={app} />}
          actions={maySubmit ? enqueue : undefined}
        />
      )}
      {rows.length < found.length ? (
        <p>
          <button type="button" onClick={() => setRowsMax(rowsMax + 4 * rowsPerPage)}>
            Show more
          </button>
        </p>
      ) : null}
    </Card>
  );
}

/** An undo's settings are shown with those of its task. */
function Settings({ task, app }: { readonly task: Task | undefined; readonly app: AppView }) {
  if (!task) return null;
  return (
    <p className="note">
      {task.offered ? null : <State state="removed" />}
      <span className={task.workers === 0 ? "tone-warn" : undefined}>
        {task.workers === 0 ? "not loaded by any worker" : `on ${plural(task.workers, "worker")}`}
      </span>
      {settingsOf(task, app).map((setting) => (
        <span key={setting}>{setting}</span>
      ))}
    </p>
  );
}

function settingsOf(task: Task, { current }: AppView): string[] {
  const { concurrency: key, timeouts, needs, hosted } = task;
  return [
    `queue ${task.queue}`,
    task.priority === 0 ? [] : `priority ${task.priority}`,
    attemptsText(task.retry),
    task.undoRetry ? `${attemptsText(task.undoRetry)} for its undo` : [],
    timeouts.runMs === 0 ? [] : `timeout ${duration(timeouts.runMs)}`,
    task.batch ? `batches of ${batchOptionText(task.batch)}` : [],
    task.perSlot > 1 && !hosted ? `${count(task.perSlot)} per slot` : [],
    key
      ? `${key.hold ? "ordered key" : "key"} ${key.key}${key.rate ? `, ${rateText(key.rate)}` : ""}`
      : [],
    hosted ? [] : Object.entries(needs.amounts).map(([name, n]) => `${name} ${amount(name, n)}`),
    task.version === current ? [] : `from version ${task.version}`,
  ].flat();
}

function attemptsText({ attempts, backoffListMs }: NonNullable<Task["undoRetry"]>): string {
  const text = attempts === unlimitedAttempts ? "unlimited attempts" : plural(attempts, "attempt");
  if (!backoffListMs) return text;
  return `${text} (backoff ${backoffListMs.map((ms) => duration(ms)).join(", ")})`;
}
