// The columns of a list of jobs. A job of one task shows its input where a larger one shows its progress.

import { Link } from "@tanstack/react-router";
import type { JobView } from "../../../../src/client/index.ts";
import { jobTitle } from "../../../../src/display/shown-command.ts";
import {
  callerIdOf,
  errorOf,
  inputOf,
  isSingle,
  waitingText,
} from "../../../../src/display/summary-text.ts";
import { count, duration, plural, shortId } from "../../../../src/text/format.ts";
import { etaOf, tookMs } from "../../api/eta.ts";
import { useShownTime } from "../../api/point-in-time.ts";
import { versionOfJob } from "../../api/services.ts";
import { exactTime } from "../../ui/format.ts";
import { Ago, Labels, Name, Owner } from "../../ui/parts.tsx";
import { shownState, State, StateBar } from "../../ui/states.tsx";
import type { Column } from "../../ui/table.tsx";

/** A column that is empty in all rows is left out. In a team, it matters more who submitted a job. */
export function jobColumns(jobs: readonly JobView[], isTeam: boolean): readonly Column<JobView>[] {
  const isUsed: Readonly<Record<string, boolean>> = {
    callerId: jobs.some(callerIdOf),
    tenant: jobs.some(({ tenant }) => tenant),
    waiting: jobs.some((job) => waitingText(job, 0)),
    labels: jobs.some(({ labels }) => Object.keys(labels).length > 0),
  };
  return columns
    .filter(({ id }) => isUsed[id] ?? true)
    .map((column) => (isTeam && column.id === "by" ? { ...column, from: 560 } : column));
}

const columns: readonly Column<JobView>[] = [
  {
    id: "state",
    head: "State",
    width: "104px",
    cell: (job) => <State state={versionOfJob(job) ? "version" : shownState(job)} />,
  },
  { id: "task", head: "Task", width: "minmax(96px, 1fr)", cell: (job) => <Title job={job} /> },
  { id: "callerId", head: "Id", width: "minmax(72px, 1fr)", cell: (job) => <CallerId job={job} /> },
  {
    id: "tenant",
    head: "Tenant",
    width: "minmax(56px, 1fr)",
    belowUpTo: 560,
    cell: ({ tenant }) => (tenant === undefined ? null : <Name text={tenant} />),
  },
  {
    id: "waiting",
    head: "Waiting",
    width: "minmax(120px, 1fr)",
    belowUpTo: 1_320,
    cell: (job) => <Waiting job={job} />,
  },
  {
    id: "id",
    from: 360,
    head: "Job",
    width: "64px",
    cell: (job) => <code title={job.id}>{shortId(job.id)}</code>,
  },
  {
    id: "labels",
    head: "Labels",
    width: "minmax(150px, 1.6fr)",
    belowUpTo: 820,
    cell: (job) => <JobLabels job={job} />,
  },
  {
    id: "work",
    head: "Input or progress",
    width: "minmax(180px, 2fr)",
    belowUpTo: 820,
    cell: (job) => <Work job={job} />,
  },
  {
    id: "left",
    from: 700,
    head: "Time",
    width: "92px",
    end: true,
    cell: (job) => <Left job={job} />,
  },
  {
    id: "queue",
    from: 600,
    head: "Queue",
    width: "80px",
    cell: (job) => <Name text={job.queue} />,
  },
  {
    id: "priority",
    from: 1330,
    head: "Prio",
    width: "44px",
    end: true,
    cell: (job) => job.priority,
  },
  { id: "by", from: 1400, head: "By", width: "96px", cell: (job) => <Owner by={job.by} /> },
  {
    id: "age",
    from: 500,
    head: "Submitted",
    width: "72px",
    end: true,
    cell: (job) => (
      <span title={exactTime(job.created)}>
        <Ago at={job.created} />
      </span>
    ),
  },
  {
    id: "error",
    head: "Error",
    width: "",
    belowUpTo: Infinity,
    cell: (job) => <Failure job={job} />,
  },
];

/** The last labels are cut off first, so a run's schedule comes before its time. */
function JobLabels({ job: { labels, schedule } }: { readonly job: JobView }) {
  if (Object.keys(labels).length === 0) return null;
  return <Labels labels={schedule === undefined ? labels : { schedule, ...labels }} />;
}

function CallerId({ job }: { readonly job: JobView }) {
  const id = callerIdOf(job);
  return id === undefined ? null : <Name text={id} />;
}

function Waiting({ job }: { readonly job: JobView }) {
  const text = waitingText(job, useShownTime());
  return text === undefined ? null : <Name text={text} />;
}

function Title({ job }: { readonly job: JobView }) {
  const link = (
    <Link to="/jobs/$job" params={{ job: job.id }}>
      <Name text={jobTitle(job)} />
    </Link>
  );
  if (!job.children) return link;
  return (
    <span className="with-children">
      {link} <span className="badge">{plural(job.children, "child", "children")}</span>
    </span>
  );
}

function Left({ job }: { readonly job: JobView }) {
  const now = useShownTime();
  if (job.ended !== null) {
    const took = tookMs(job, now);
    return <span className="dim">{took === null ? "–" : `took ${duration(took)}`}</span>;
  }
  const eta = etaOf(job, now);
  return <>{eta === null ? <span className="dim">–</span> : `${duration(eta)} left`}</>;
}

function Work({ job }: { readonly job: JobView }) {
  const version = versionOfJob(job);
  if (version) return <Replicas job={job} service={version.service} />;
  if (!isSingle(job)) return <Progress job={job} />;
  const input = inputOf(job);
  return input === undefined ? null : (
    <code className="dim" title={input}>
      {input}
    </code>
  );
}

/** The job of a service's version has no end, and most of its tasks may be unused. */
function Replicas({ job, service }: { readonly job: JobView; readonly service: string }) {
  if (job.ended !== null) return <span className="dim">no longer stored</span>;
  return (
    <span className="dim version-of">
      <Link to="/services/$service" params={{ service }}>
        {plural(job.counts.assigned, "replica")}
      </Link>
    </span>
  );
}

function Progress({ job }: { readonly job: JobView }) {
  const { succeeded, failed, cancelled } = job.counts;
  return (
    <span className="job-progress">
      <StateBar {...job} />
      <span className="num">{`${count(succeeded + failed + cancelled)}/${count(job.tasks)}`}</span>
      {failed > 0 ? <b className="num tone-bad">{count(failed)} failed</b> : null}
    </span>
  );
}

/** A job that has not ended may still get over its error. */
function Failure({ job }: { readonly job: JobView }) {
  const text = errorOf(job);
  const fate = job.retriedBy ? "retried" : job.cancelledAfterFailure && "cancelled after failing";
  const tone = fate ? "dim" : job.ended === null ? "tone-retry" : "tone-bad";
  return text === undefined ? null : (
    <code className={tone} title={text}>
      {fate ? `${fate}: ${text}` : text}
    </code>
  );
}
