// The Overview screen: the health verdict, rates, running jobs, alerts, services and workers.

import { usePrefetchQuery } from "@tanstack/react-query";
import { Link } from "@tanstack/react-router";
import { useState } from "react";
import { count, duration, plural, shortId } from "../../../src/text/format.ts";
import { useAccess } from "../api/access.ts";
import { worstTasksQuery } from "../api/app-activity.ts";
import { seriesQuery, useOverview, useSeries, useStatus } from "../api/queries.ts";
import type { Span } from "../api/summaries.ts";
import { jobTitle } from "../../../src/display/shown-command.ts";
import type { JobView, OverviewView, SeriesView } from "../../../src/client/index.ts";
import { useCli } from "../ui/cli.tsx";
import { percent, rate } from "../ui/format.ts";
import { Card, Command, Empty, Loading, Name, LoadError } from "../ui/parts.tsx";
import { Spark } from "../ui/spark.tsx";
import { Spans } from "../ui/spans.tsx";
import { StateBar } from "../ui/states.tsx";
import { TasksCard, useNamedFailures } from "./apps/tasks-card.tsx";
import { Attention } from "./attention.tsx";
import { OngoingIncident } from "./incidents/incidents.tsx";
import { ServicesCard } from "./services/services-card.tsx";
import { HeatMap } from "./workers/heat-map.tsx";
import { stateTerm } from "../../../src/protocol/filter-fields.ts";
import { callerIdOf } from "../../../src/display/summary-text.ts";
import { JobsByState } from "./jobs/jobs-by-state.tsx";

export function Overview() {
  const overview = useOverview();
  const status = useStatus();
  const [span, setSpan] = useState<Span>("15m");
  usePrefetchQuery(seriesQuery(span));
  usePrefetchQuery(worstTasksQuery(span));
  useCli([
    { does: "Cluster summary", command: "skein status" },
    { does: "Live view", command: "skein watch" },
    { does: "Running jobs", command: "skein job list --state running" },
    { does: "Workers", command: "skein worker list" },
  ]);
  if (overview.error && !overview.data)
    return <LoadError error={overview.error} what="The overview" />;
  if (!overview.data) return <Loading what="the overview" />;
  const { data } = overview;
  const jobs = status.data?.jobs;
  const failing = data.failing.filter(({ replaced }) => !replaced);
  const headline = <h1 className={`sentence level-${data.level}`}>{headlineOf(data)}</h1>;
  if (jobs !== undefined && jobs.unfinished + jobs.finished === 0 && !data.services) {
    return (
      <div className="page">
        {headline}
        <Alerts view={data} />
        {isOnlyHosted(data) ? <FirstEnqueue /> : <FirstSteps />}
        <Workers view={data} />
      </div>
    );
  }
  return (
    <div className="page">
      <div className="head-line">
        {headline}
        <span className="grow" />
        <Spans span={span} onChoose={setSpan} />
      </div>
      <p className="dim">{status.data?.survives}</p>
      <Alerts view={data} />
      <Sparks view={data} span={span} />
      <TasksCard span={span} />
      <JobsByState phases={data.phases} />
      <Card
        title="Running jobs"
        wide
        note={
          <Link to="/jobs" search={{ filter: stateTerm("running") }}>
            all
          </Link>
        }
      >
        {data.running.length === 0 && isOnlyHosted(data) ? (
          <Empty why="No job is running." />
        ) : (
          <Running jobs={data.running} />
        )}
      </Card>
      {data.services ? <ServicesCard /> : null}
      <Workers view={data} />
      {failing.length > 0 ? (
        <Card title="Jobs with failures" wide>
          <Failing jobs={failing} />
        </Card>
      ) : null}
    </div>
  );
}

function headlineOf({ attention, verdict }: OverviewView): string {
  if (attention.length === 0) return verdict;
  return `${plural(attention.length, "alert needs", "alerts need")} attention.`;
}

function Alerts({ view: { attention } }: { readonly view: OverviewView }) {
  return (
    <>
      <Attention items={attention} />
      <OngoingIncident isExplained={attention.length > 0} />
    </>
  );
}

function Workers({ view: { workers } }: { readonly view: OverviewView }) {
  const note = <Link to="/workers">{count(workers.total)} in all</Link>;
  return (
    <Card title="Workers" note={note} wide>
      <HeatMap workers={workers.items} />
    </Card>
  );
}

function Sparks({ view, span }: { readonly view: OverviewView; readonly span: Span }) {
  const { data } = useSeries(span);
  const series = data ?? nothing;
  const { from, stepMs } = series;
  const { used, total } = view.cpu;
  const ready = view.phases.tasks.ready;
  const failing = view.rates.failed / Math.max(view.rates.failed + view.rates.succeeded, 1e-9);
  const ofNamedTasks = useNamedFailures(span, failing);
  const common = { from, stepMs };
  return (
    <div className="sparks">
      <Spark
        {...common}
        title="Tasks done"
        value={rate(view.rates.succeeded)}
        points={series.succeeded.map((n) => n / (stepMs / 1_000))}
        tone="ok"
        format={rate}
      />
      <Spark
        {...common}
        title="Ready"
        value={count(ready)}
        {...(ready > 0 && { note: `oldest waiting ${duration(view.oldestWaitMs)}` })}
        points={series.ready}
        tone="idle"
        format={count}
      />
      <Spark
        {...common}
        title="Failing"
        value={percent(failing)}
        note={rate(view.rates.failed)}
        points={failedShare(series)}
        tone="bad"
        format={percent}
        max={0.05}
        {...ofNamedTasks}
      />
      {view.places && isOnlyHosted(view) ? (
        <Spark
          {...common}
          title="Running"
          value={count(view.workers.items.reduce((sum, { running }) => sum + running, 0))}
          note={`${count(view.places.used)} of ${count(view.places.total)} permits`}
          points={series.assigned}
          tone="run"
          format={count}
        />
      ) : (
        <Spark
          {...common}
          title="CPU reserved"
          value={total === 0 ? "none" : percent(used / total)}
          {...(total > 0 && { note: `${used} of ${total}` })}
          points={series.used.map((one, at) => share(one, series.total[at]))}
          tone="run"
          format={percent}
          max={1}
        />
      )}
    </div>
  );
}

const share = (part: number | null, whole: number | null | undefined): number | null =>
  part === null || !whole ? null : part / whole;
const failedShare = ({ succeeded, failed }: SeriesView): (number | null)[] =>
  failed.map((one, at) => one / Math.max(one + (succeeded[at] ?? 0), 1e-9));
const nothing: SeriesView = {
  stepMs: 10_000,
  from: 0,
  succeeded: [],
  failed: [],
  waiting: [],
  assigned: [],
  ready: [],
  delayed: [],
  suspended: [],
  used: [],
  total: [],
  oldestWaitMs: [],
};

export function Running({ jobs }: { readonly jobs: OverviewView["running"] }) {
  if (jobs.length === 0) {
    return (
      <Empty why="No job is running.">
        <Command text="skein run -- echo hi" />
      </Empty>
    );
  }
  return (
    <ul className="running">
      {jobs.slice(0, 12).map((job) => {
        const { succeeded, failed, cancelled } = job.counts;
        const done = succeeded + failed + cancelled;
        return (
          <li key={job.id}>
            <Link to="/jobs/$job" params={{ job: job.id }}>
              <Name text={jobTitle(job)} /> <ShownId job={job} />
            </Link>
            <StateBar {...job} />
            <span className="num">
              {count(done)}/{count(job.tasks)}
            </span>
            <span className="num dim eta">
              {job.etaMs === null ? "" : `${duration(job.etaMs)} left`}
            </span>
          </li>
        );
      })}
    </ul>
  );
}

/** People know a job by the id that they gave it. */
function ShownId({ job }: { readonly job: Pick<JobView, "id" | "callerId"> }) {
  const callerId = callerIdOf(job);
  return (
    <code className="shown-id">
      {callerId === undefined ? shortId(job.id) : <Name text={callerId} />}
    </code>
  );
}

function Failing({ jobs }: { readonly jobs: OverviewView["failing"] }) {
  return (
    <ul className="groups failing">
      {jobs.map(({ id, callerId, task, failed, tasks }) => (
        <li key={id}>
          <b className="num">{count(failed)} ✕</b>
          <span className="dim num">of {count(tasks)}</span>
          <Link to="/jobs/$job" params={{ job: id }}>
            <Name text={task} /> <ShownId job={{ id, callerId }} />
          </Link>
        </li>
      ))}
    </ul>
  );
}

/** Hosted workers run only their app's tasks, so `skein run` would wait. */
function isOnlyHosted({ places, cpu }: OverviewView): boolean {
  return places !== undefined && cpu.total === 0;
}

function FirstEnqueue() {
  return (
    <p className="dim">
      Nothing has been enqueued yet. Call <code>worker.jobs.enqueue</code> with one of{" "}
      <Link to="/apps">your app’s tasks</Link>.
    </p>
  );
}

function FirstSteps() {
  const { person, listens, mayOperate } = useAccess();
  const addMachine = {
    title: "Add a machine",
    text: "skein invite",
    why: `${mayOperate ? "It" : "An operator runs this. It"} prints two lines to paste on the new machine.`,
  };
  const steps = [
    {
      title: "Run something",
      text: "skein run -- sh -c 'echo hi; sleep 2'",
      why: "One task, with its output streamed to your terminal.",
    },
    {
      title: "Run it many times",
      text: "skein map ./square.ts --input 1..1000",
      why: "A TypeScript function, once for each input.",
    },
    listens
      ? addMachine
      : {
          title: "Add a worker",
          text: "skein worker --id second",
          why: "One more process on this machine that runs tasks.",
        },
  ];
  if (person?.role === "viewer") return <p className="dim">Nothing has been submitted yet.</p>;
  return (
    <>
      <p className="dim">Nothing has been submitted yet. Three things to try in a terminal:</p>
      <section className="first" aria-label="First steps">
        {steps.map(({ title, text, why }, at) => (
          <div key={title} className="card">
            <h2>
              <span className="step">{at + 1}</span> {title}
            </h2>
            <p className="dim">{why}</p>
            <Command text={text} />
          </div>
        ))}
      </section>
    </>
  );
}
