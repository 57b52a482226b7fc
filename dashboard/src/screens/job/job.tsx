// The screen of one job: its header, actions and tabs.

import { Link, useNavigate, useParams, useSearch } from "@tanstack/react-router";
import { whom } from "../../../../src/display/whom.ts";
import type { JobView } from "../../../../src/client/index.ts";
import { batchOptionText } from "../../../../src/display/batch-text.ts";
import { shownCommand } from "../../../../src/display/shown-command.ts";
import { environmentText } from "../../../../src/protocol/compute/environment.ts";
import { isSingle } from "../../../../src/display/summary-text.ts";
import { isTerm } from "../../../../src/protocol/filter-fields.ts";
import { cacheText, count, duration, plural, shortId } from "../../../../src/text/format.ts";
import { etaOf, tookMs } from "../../api/eta.ts";
import { isGone } from "../../api/lists.ts";
import { useLiveJob } from "../../api/live.ts";
import { useIsHistorical, useShownTime } from "../../api/point-in-time.ts";
import { isMounted } from "../../api/mount.ts";
import { useJob, usePrefetchTask } from "../../api/queries.ts";
import { versionOfJob } from "../../api/services.ts";
import { Allowed } from "../../ui/allowed.tsx";
import { useCli } from "../../ui/cli.tsx";
import { exactTime, percent, rate } from "../../ui/format.ts";
import { GoneJob } from "../../ui/gone-job.tsx";
import { Ago, Command, Fact, Id, Labels, Loading, Name, LoadError } from "../../ui/parts.tsx";
import { shownState, State, StateBar, StateLegend } from "../../ui/states.tsx";
import { actionCommands } from "../actions/commands.ts";
import { Actions } from "./job-actions.tsx";
import { Children } from "./job-children.tsx";
import { Graph } from "./job-graph.tsx";
import { Grid } from "./job-grid.tsx";
import { JobLogs } from "./job-logs.tsx";
import { NamedFacts } from "./job-names.tsx";
import { Stream } from "./job-stream.tsx";
import { HistoricalSummary, Summary } from "./job-summary.tsx";
import { Tasks } from "./job-tasks.tsx";
import { UndoFacts } from "./job-undos.tsx";
import { SingleTask } from "./single-task.tsx";
import { VersionHead } from "./version-head.tsx";
import { shownCounts } from "../../../../src/display/job-counts.ts";

/** The tabs, as they appear in the URL. */
export const jobTabs = ["summary", "stream", "grid", "graph", "tasks", "children", "logs"] as const;
export type JobTab = (typeof jobTabs)[number];

/** The other tabs show progress, and the job of a service's version makes none. */
const versionTabs: readonly JobTab[] = ["summary", "tasks", "logs"];

/** A job of one task shows all that matters on its summary. It has the other tabs only while one is open. */
const singleTabs: readonly JobTab[] = ["summary", "children"];

/** The other tabs are made from the archive, which has no historical states. */
const historicalTabs: readonly JobTab[] = ["summary", "tasks", "children"];

/** A mounted page has no charts of a job. The graph could show the jobs of other apps. */
const mountedTabs: readonly JobTab[] = ["summary", "tasks", "children", "logs"];

const tabNames: Readonly<Record<JobTab, string>> = {
  summary: "Summary",
  stream: "Task stream",
  grid: "Grid",
  graph: "Graph",
  tasks: "Tasks",
  children: "Children",
  logs: "Logs",
};

const isOneTask = (job: JobView): boolean => isSingle(job) && !versionOfJob(job);

export function Job() {
  const { job: asked } = useParams({ from: "/jobs/$job" });
  const { tab: wanted = "summary" } = useSearch({ from: "/jobs/$job" });
  const job = useJob(asked);
  // Most jobs have one task, and their summary shows it.
  usePrefetchTask(asked, 0);
  // The URL may hold only a prefix of the id.
  const id = job.data?.id ?? asked;
  useLiveJob(isGone(job) ? undefined : job.data?.id);
  const version = job.data && versionOfJob(job.data);
  const isHistorical = useIsHistorical();
  const isOne = job.data !== undefined && isOneTask(job.data);
  const tabs = (version ? versionTabs : isOne && singleTabs.includes(wanted) ? singleTabs : jobTabs)
    .filter((one) => one !== "children" || job.data?.children)
    .filter((one) => !isHistorical || historicalTabs.includes(one))
    .filter((one) => !isMounted || mountedTabs.includes(one));
  const tab = tabs.includes(wanted) ? wanted : "summary";
  const ofVersion = [{ does: "Its service", command: `skein service get ${version?.service}` }];
  const ofOne = [
    { does: "Its input, result and error", command: `skein task get ${id}` },
    { does: "Explain its state", command: `skein why ${id}` },
    { does: "Its output", command: `skein logs ${id}` },
  ];
  const ofJob = [
    ...(isOne ? [] : [{ does: "Its output", command: `skein output ${id}` }]),
    { does: "Its results", command: `skein results ${id}` },
    ...retryCommands(id, job.data),
    ...(job.data?.parked ? [{ does: "Release it", command: `skein job release ${id}` }] : []),
    ...(job.data?.children
      ? [{ does: "Its children", command: `skein job list --filter parent:${id}` }]
      : []),
    ...actionCommands(job.data),
    { does: "Cancel it", command: `skein job cancel ${id}` },
    ...(job.data?.app ? [{ does: "Run it now", command: `skein job change ${id} --at now` }] : []),
    { does: "Delete it", command: `skein job delete ${id}` },
  ];
  useCli([
    { does: "This job", command: `skein job get ${id}` },
    ...(isOne ? ofOne : [{ does: "Its tasks", command: `skein task list ${id}` }]),
    ...(version ? ofVersion : ofJob),
  ]);
  if (isGone(job)) return <GoneJob id={id} />;
  if (job.error && !job.data) return <LoadError error={job.error} what={`Job ${id}`} />;
  if (!job.data) return <Loading what={`job ${id}`} />;
  const { data } = job;
  return (
    <div className={["tasks", "children", "logs"].includes(tab) ? "page full" : "page"}>
      {version ? <VersionHead job={data} {...version} /> : <JobHead job={data} />}
      {tabs.length > 1 ? <Tabs job={data} tabs={tabs} tab={tab} /> : null}
      <div
        className="tab-panel"
        {...(tabs.length > 1 && { role: "tabpanel", "aria-label": tabNames[tab] })}
      >
        <Panel job={data} tab={tab} />
      </div>
    </div>
  );
}

function Panel({ job, tab }: { readonly job: JobView; readonly tab: JobTab }) {
  const isHistorical = useIsHistorical();
  switch (tab) {
    case "summary":
      if (isOneTask(job)) return <SingleTask job={job} />;
      return isHistorical ? <HistoricalSummary job={job} /> : <Summary job={job} />;
    case "stream":
      return <Stream job={job} />;
    case "grid":
      return <Grid job={job} />;
    case "graph":
      return <Graph job={job} />;
    case "tasks":
      return <Tasks job={job} />;
    case "children":
      return <Children job={job} />;
    case "logs":
      return <JobLogs job={job} />;
  }
}

function Tabs(props: {
  readonly job: JobView;
  readonly tabs: readonly JobTab[];
  readonly tab: JobTab;
}) {
  const { job, tabs, tab } = props;
  const navigate = useNavigate();
  const go = (next: JobTab | undefined) => {
    if (next === undefined) return;
    void navigate({
      to: "/jobs/$job",
      params: { job: job.id },
      search: next === "summary" ? {} : { tab: next },
      replace: true,
    });
    document.querySelector<HTMLElement>(`#tab-${next}`)?.focus();
  };
  return (
    <div
      className="tabs"
      role="tablist"
      aria-label="Views of this job"
      onKeyDown={(event) => {
        const by = { ArrowRight: 1, ArrowLeft: -1 }[event.key];
        if (by !== undefined) go(tabs[(tabs.indexOf(tab) + by + tabs.length) % tabs.length]);
      }}
    >
      {tabs.map((one) => (
        <button
          key={one}
          id={`tab-${one}`}
          type="button"
          role="tab"
          aria-selected={one === tab}
          tabIndex={one === tab ? 0 : -1}
          onClick={() => go(one)}
        >
          {tabNames[one]}
          {one === "tasks" ? <span className="badge">{count(job.tasks)}</span> : null}
          {one === "children" ? <span className="badge">{count(job.children ?? 0)}</span> : null}
        </button>
      ))}
    </div>
  );
}

function sentence(job: JobView, now: number): string {
  const { succeeded, failed, cancelled } = job.counts;
  const done = succeeded + failed + cancelled;
  const took = tookMs(job, now);
  if (job.ended !== null) {
    const time = took === null ? "without starting" : `after ${duration(took)}`;
    if (job.incomplete) return `${time}, before all its inputs were sent`;
    if (job.closedBySilence)
      return `${time}, but its client stopped responding, so inputs may be missing`;
    return failed > 0 && !isSingle(job)
      ? `${plural(failed, "task")} of ${count(job.tasks)}, ${time}`
      : time;
  }
  if (isSingle(job)) return "";
  const eta = etaOf(job, now);
  const perSecond = took ? (done / took) * 1_000 : 0;
  const parts = [
    `${percent(job.tasks === 0 ? 0 : done / job.tasks)} done`,
    perSecond > 0 ? rate(perSecond) : "",
    eta === null ? "" : `about ${duration(eta)} left`,
    job.open ? "accepting more inputs" : "",
  ];
  return parts.filter((part) => part !== "").join(" · ");
}

function JobHead({ job }: { readonly job: JobView }) {
  const now = useShownTime();
  return (
    <header className="job-head">
      <p className="crumbs">
        <Link to="/jobs">Jobs</Link> <span aria-hidden="true">/</span> <Id id={job.id} what="job" />
      </p>
      <div className="head-line">
        <h1>
          <Name text={job.task} />
        </h1>
        <State state={shownState(job)} />
        <span className="dim">{sentence(job, now)}</span>
        {job.reason === null ? null : <span>{job.reason}</span>}
        <span className="grow" />
        <Allowed job={job}>
          <Actions job={job} now={now} />
        </Allowed>
      </div>
      {job.argv === undefined ? null : <Command text={shownCommand(job.argv)} />}
      {isSingle(job) ? null : <StateBar {...job} thick />}
      {isSingle(job) ? null : <StateLegend counts={shownCounts(job)} />}
      <dl className="facts">
        <NamedFacts job={job} />
        <Fact name="Queue">
          <Link to="/jobs" search={{ filter: isTerm("queue", job.queue) }}>
            <Name text={job.queue} />
          </Link>
        </Fact>
        <Fact name="Priority">{job.priority}</Fact>
        <SlotFacts job={job} />
        <Fact name="Submitted">
          <Ago at={job.created} /> by <Name text={whom(job.by)} />
        </Fact>
        {job.due === undefined ? null : (
          <Fact name="Due">
            <time dateTime={job.due}>{exactTime(job.due)}</time>, after a delay of{" "}
            {duration(job.delayMs ?? 0)}
          </Fact>
        )}
        <Fact name="Started">
          <Ago at={job.started} />
        </Fact>
        <Fact name="Run time, all attempts">{duration(job.runMs)}</Fact>
        <Fact name="Attempts">
          {count(job.attempts)} assigned
          {job.attemptsLost > 0 ? `, ${count(job.attemptsLost)} lost` : ""}
          {job.unlimitedAttempts ? "; retried without limit" : ""}
        </Fact>
        {Object.keys(job.labels).length > 0 ? (
          <Fact name="Labels">
            <Labels labels={job.labels} />
          </Fact>
        ) : null}
        {job.cwd === undefined ? null : (
          <Fact name="Directory">
            <Name text={job.cwd} />
          </Fact>
        )}
        {job.env === undefined || job.env.length === 0 ? null : (
          <Fact name="Environment variables">
            <Name text={job.env.join(", ")} />
          </Fact>
        )}
        <Origin job={job} />
        <UndoFacts job={job} />
      </dl>
    </header>
  );
}

/** The facts that say where the job came from. */
function Origin({ job: { retryOf, childOf, unique } }: { readonly job: JobView }) {
  return (
    <>
      {retryOf === null ? null : (
        <Fact name="Retry of">
          <Link to="/jobs/$job" params={{ job: retryOf }}>
            <code>{shortId(retryOf)}</code>
          </Link>
        </Fact>
      )}
      {childOf === undefined ? null : (
        <Fact name="Child of">
          <Link to="/jobs/$job/$task" params={{ job: childOf.job, task: String(childOf.task) }}>
            <code>{`${shortId(childOf.job)}/${childOf.task}`}</code>
          </Link>
        </Fact>
      )}
      {unique === undefined ? null : (
        <Fact name="Unique name">
          <Link to="/jobs" search={{ filter: isTerm("unique", unique) }}>
            <Name text={unique} />
          </Link>
        </Fact>
      )}
    </>
  );
}

function SlotFacts({ job }: { readonly job: JobView }) {
  return (
    <>
      {job.memoryRaisedMiB === undefined ? null : (
        <Fact name="Memory">raised to {count(job.memoryRaisedMiB)} MiB</Fact>
      )}
      {job.perSlot === undefined ? null : (
        <Fact name="Per slot">up to {count(job.perSlot)} attempts</Fact>
      )}
      {job.batch ? <Fact name="Batch">{batchOptionText(job.batch)}</Fact> : null}
      {job.cache ? <Fact name="Cache">{cacheText(job.cache)}</Fact> : null}
      {job.environment ? <Fact name="Environment">{environmentText(job.environment)}</Fact> : null}
    </>
  );
}

function retryCommands(id: string, job: Pick<JobView, "retryWarning" | "undos"> | undefined) {
  if (job?.retryWarning) return [];
  const command = `skein job retry ${id}${job?.undos ? " --from-start" : ""}`;
  return [{ does: "Retry the tasks that did not succeed", command }];
}
