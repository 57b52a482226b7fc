// The cells of a task's row: its name and verdict, and each figure with its chart.

import { Link } from "@tanstack/react-router";
import type { ReactNode } from "react";
import type { AppActivityView } from "../../../../src/client/index.ts";
import {
  deferralsOf,
  enqueueRate,
  failedJobs,
  failedShare,
  failingText,
  failuresFilter,
  recentJobsText,
  timeText,
  totalOf,
} from "../../../../src/display/task-activity-text.ts";
import type { TaskActivity } from "../../../../src/protocol/apps/task-activity.ts";
import { isTerm } from "../../../../src/protocol/filter-fields.ts";
import { countsIn, notReadyPhases } from "../../../../src/display/shown-states.ts";
import { paceText } from "../../../../src/display/summary-text.ts";
import { count, plural } from "../../../../src/text/format.ts";
import { shownStateTerms } from "../../api/filter.ts";
import { percent } from "../../ui/format.ts";
import { Ago, Name } from "../../ui/parts.tsx";
import { Bars, type BarsProps } from "../../ui/spark.tsx";

interface CellProps {
  readonly task: TaskActivity;
  readonly view: AppActivityView;
}

export interface Figure {
  readonly head: string;
  /** What the column means. */
  readonly help: string;
  /** The value by which the column is sorted. */
  readonly valueOf: (task: TaskActivity) => number | null;
  readonly Cell: (props: CellProps) => ReactNode;
}

export const figures: readonly Figure[] = [
  {
    head: "Rate",
    help: "Enqueued jobs, on average over the time shown, or since the first deploy",
    valueOf: ({ enqueued }) => totalOf(enqueued),
    Cell: Rate,
  },
  {
    head: "Failures",
    help: "The attempts that failed, and the jobs that failed because no attempt was left. A deferral is a retry that the task asked for with ctx.retryAfter",
    valueOf: failedShare,
    Cell: Failures,
  },
  {
    head: "Backlog",
    help: "Jobs that are ready and wait for a worker",
    valueOf: ({ unfinished }) => unfinished.ready,
    Cell: Backlog,
  },
  {
    head: "Wait",
    help: "From becoming ready until a worker gets the job",
    valueOf: ({ wait }) => wait.p95,
    Cell: (props) => <Times {...props} of="wait" />,
  },
  {
    head: "Run time",
    help: "The run time of one attempt",
    valueOf: ({ run }) => run.p95,
    Cell: (props) => <Times {...props} of="run" />,
  },
];

export function TaskName({ task: { task, failing, error } }: Pick<CellProps, "task">) {
  return (
    <>
      <Link to="/jobs" search={{ filter: isTerm("task", task) }} className="task-name">
        <Name text={task} />
      </Link>
      {failing ? (
        <p className="verdict">
          <Link to="/jobs" search={{ filter: failuresFilter(task, failing) }}>
            <span aria-hidden="true">✕ </span>
            <Name text={failingText(failing)} />
          </Link>{" "}
          <span className="note" title={recentJobsText(failing)}>
            began <Ago at={failing.since} />
          </span>
        </p>
      ) : null}
      {error ? (
        <Link
          to="/jobs/$job"
          params={{ job: error.job }}
          className="task-error tone-bad"
          title={error.text}
          dir="auto"
        >
          {error.text}
        </Link>
      ) : null}
    </>
  );
}

function Rate(props: CellProps) {
  const { task, view } = props;
  const jobs = totalOf(task.enqueued);
  return (
    <>
      <b>{paceText(enqueueRate(task, view))}</b>
      <Chart {...props} title="Enqueued jobs" points={task.enqueued} tone="run" format={count} />
      <p className="note">{jobs === 0 ? null : `${count(jobs)} enqueued`}</p>
    </>
  );
}

function Failures(props: CellProps) {
  const { task } = props;
  const share = failedShare(task);
  const [attempts, failed] = [totalOf(task.failedAttempts), failedJobs(task)];
  const { retrying } = task.unfinished;
  const deferrals = deferralsOf(task);
  const points = task.attempts.map((all, at) =>
    all === 0 ? null : (task.failedAttempts[at] ?? 0) / all,
  );
  return (
    <>
      <b className={attempts > 0 ? "tone-bad" : undefined}>
        {share === null ? "–" : percent(share)}
      </b>
      <Chart
        {...props}
        title="Failed attempts"
        points={points}
        tone="bad"
        format={percent}
        max={1}
      />
      <p className="note">
        {attempts > 0 ? (
          <span>
            {count(attempts)} of {plural(totalOf(task.attempts), "attempt")}
          </span>
        ) : null}
        {failed > 0 ? (
          <JobsLink task={task} state="failed" tone="bad" text={plural(failed, "failed job")} />
        ) : null}
        {deferrals > 0 ? <span className="tone-retry">{plural(deferrals, "deferral")}</span> : null}
        {retrying > 0 ? (
          <JobsLink
            task={task}
            state="retrying"
            tone="retry"
            text={`${count(retrying)} retrying`}
          />
        ) : null}
      </p>
    </>
  );
}

/** Retrying jobs are shown with the failures. */
const besideBacklog = ["running", ...notReadyPhases.filter((one) => one !== "retrying")] as const;

function Backlog(props: CellProps) {
  const { task } = props;
  const { ready } = task.unfinished;
  return (
    <>
      <b>{ready === 0 ? "0" : <JobsLink task={task} state="ready" text={count(ready)} />}</b>
      <Chart {...props} title="Ready jobs" points={task.backlog} tone="warn" format={count} />
      <p className="note">
        {countsIn(task.unfinished, besideBacklog).map(([state, jobs]) => (
          <JobsLink key={state} task={task} state={state} text={`${count(jobs)} ${state}`} />
        ))}
      </p>
    </>
  );
}

function Times({ of, ...props }: CellProps & { readonly of: "wait" | "run" }) {
  const { p50, p95, points } = props.task[of];
  const title = of === "wait" ? "Wait (p95)" : "Run time (p95)";
  return (
    <>
      <b>
        {timeText(p95)} {p95 === null ? null : <span className="note">p95</span>}
      </b>
      <Chart {...props} title={title} points={points} tone="idle" format={timeText} />
      <p className="note">{p50 === null ? null : `${timeText(p50)} p50`}</p>
    </>
  );
}

function Chart({
  task,
  view: { from, stepMs, deploys },
  ...bars
}: CellProps & Omit<BarsProps, "from" | "stepMs" | "marks">) {
  const marks = deploys
    .filter(({ app }) => app === task.app)
    .map(({ version, at }) => ({ at: Date.parse(at), text: `deploy of ${version}` }));
  const title = `${bars.title} of ${task.task}`;
  return <Bars {...bars} title={title} from={from} stepMs={stepMs} marks={marks} />;
}

function JobsLink(props: {
  readonly task: TaskActivity;
  readonly state: string;
  readonly text: string;
  readonly tone?: string;
}) {
  const filter = `${isTerm("task", props.task.task)} ${shownStateTerms(props.state)}`;
  return (
    <Link to="/jobs" search={{ filter }} className={props.tone ? `tone-${props.tone}` : ""}>
      {props.text}
    </Link>
  );
}
