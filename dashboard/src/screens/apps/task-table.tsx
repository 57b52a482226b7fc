// The table of named tasks with their figures, for the Overview and the page of an app.

import { useDeferredValue, useEffect, useRef, type ReactNode } from "react";
import type { AppActivityView } from "../../../../src/client/index.ts";
import type { TaskActivity } from "../../../../src/protocol/apps/task-activity.ts";
import { Ago, Name } from "../../ui/parts.tsx";
import { figures, TaskName } from "./task-cells.tsx";

/** The head of a column. Names are sorted from A to Z, and figures from the largest down, unless it `isReversed`. */
export interface Order {
  readonly by: string;
  readonly isReversed: boolean;
}

const nameHead = "Task";
const deploysShown = 4;
/** These fill a window. The others are rendered after the first paint. */
const firstRows = 10;

export function TaskTable(props: {
  readonly view: AppActivityView;
  readonly rows: readonly TaskActivity[];
  /** Without `onOrder`, the table cannot be sorted. */
  readonly order?: Order | undefined;
  readonly onOrder?: (order: Order | undefined) => void;
  /** What follows a task's name, and what ends its row. */
  readonly details?: (task: TaskActivity) => ReactNode;
  readonly actions?: ((task: TaskActivity) => ReactNode) | undefined;
}) {
  const { view, details, actions } = props;
  const body = useRef<HTMLTableSectionElement>(null);
  const rows = useSteadyRows(props.rows, body);
  const isPainted = useDeferredValue(true, rows.length <= firstRows);
  return (
    <>
      <table className="task-table">
        <thead>
          <tr>
            <Head {...props} head={nameHead} help="The name of the task" />
            {figures.map(({ head, help }) => (
              <Head key={head} {...props} head={head} help={help} />
            ))}
            {actions ? (
              <th scope="col" className="actions">
                <span className="hidden">Actions</span>
              </th>
            ) : null}
          </tr>
        </thead>
        <tbody ref={body}>
          {(isPainted ? rows : rows.slice(0, firstRows)).map((task) => (
            <tr key={task.task} className={task.failing ? "is-failing" : undefined}>
              <th scope="row">
                <TaskName task={task} />
                {details?.(task)}
              </th>
              {figures.map(({ head, Cell }) => (
                <td key={head} data-head={head}>
                  <Cell task={task} view={view} />
                </td>
              ))}
              {actions ? <td className="actions">{actions(task)}</td> : null}
            </tr>
          ))}
        </tbody>
      </table>
      <Deploys deploys={view.deploys} />
      {view.partial === null ? null : <p className="partial">{view.partial}</p>}
    </>
  );
}

/** Without an order, the tasks stay as the master has ranked them. */
export function sorted(tasks: readonly TaskActivity[], order: Order | undefined) {
  if (!order) return tasks;
  const sign = order.isReversed ? -1 : 1;
  const valueOf = figures.find(({ head }) => head === order.by)?.valueOf;
  if (!valueOf)
    return tasks.toSorted((a, b) => sign * a.task.localeCompare(b.task, "en", { numeric: true }));
  // A task without a value comes last in both directions.
  const rank = (task: TaskActivity) => sign * (valueOf(task) ?? -sign * Number.MAX_SAFE_INTEGER);
  return tasks.toSorted((a, b) => rank(b) - rank(a));
}

/** The first click sorts, the second reverses, and the third returns to the worst tasks first. */
function Head(props: {
  readonly head: string;
  readonly help: string;
  readonly order?: Order | undefined;
  readonly onOrder?: (order: Order | undefined) => void;
}) {
  const { head, help, onOrder } = props;
  const order = props.order?.by === head ? props.order : undefined;
  const ascends = (head === nameHead) !== order?.isReversed;
  const next = order?.isReversed ? undefined : { by: head, isReversed: order !== undefined };
  return (
    <th scope="col" title={help} aria-sort={order && (ascends ? "ascending" : "descending")}>
      {onOrder ? (
        <button type="button" onClick={() => onOrder(next)}>
          {head}
          {order ? <span aria-hidden="true">{ascends ? " ↑" : " ↓"}</span> : null}
        </button>
      ) : (
        head
      )}
    </th>
  );
}

/** Rows keep their positions while the pointer or the focus is in them. A move would also close a row's dialog. */
function useSteadyRows(
  rows: readonly TaskActivity[],
  body: { readonly current: HTMLElement | null },
): readonly TaskActivity[] {
  const shown = useRef(rows);
  const isHeld = body.current?.matches(":hover, :focus-within, :has(dialog[open])") ?? false;
  const indexes = new Map(shown.current.map(({ task }, index) => [task, index]));
  const indexOf = ({ task }: TaskActivity) => indexes.get(task) ?? indexes.size;
  const steady = isHeld ? rows.toSorted((a, b) => indexOf(a) - indexOf(b)) : rows;
  useEffect(() => {
    shown.current = steady;
  }, [steady]);
  return steady;
}

function Deploys({ deploys }: Pick<AppActivityView, "deploys">) {
  if (deploys.length === 0) return null;
  const newest = deploys.toSorted((a, b) => Date.parse(b.at) - Date.parse(a.at));
  const hasOneApp = deploys.every(({ app }) => app === deploys[0]?.app);
  return (
    <p className="note deploys">
      <span className="key">Deploys</span>
      {newest.slice(0, deploysShown).map(({ app, version, at }) => (
        <span key={`${app} ${version}`}>
          <b>
            <Name text={hasOneApp ? version : `${app} ${version}`} />
          </b>{" "}
          <Ago at={at} />
        </span>
      ))}
      {newest.length > deploysShown ? <span>and {newest.length - deploysShown} more</span> : null}
    </p>
  );
}
