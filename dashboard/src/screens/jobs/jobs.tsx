// The Jobs screen: all jobs, newest first, with filter chips and bulk actions.

import { Link, useNavigate, useSearch } from "@tanstack/react-router";
import { useMemo, useState } from "react";
import type { JobView } from "../../../../src/client/index.ts";
import { jobTitle } from "../../../../src/protocol/command-line.ts";
import { jobStates } from "../../../../src/protocol/model.ts";
import { count, duration, plural, shortId } from "../../../../src/protocol/text.ts";
import { useAccess } from "../../api/access.ts";
import { etaOf, tookMs } from "../../api/eta.ts";
import { filterOption, termsOf, valuesOf, without, withValues } from "../../api/filter.ts";
import { useFolding } from "../../api/folding.ts";
import { isRefused } from "../../api/lists.ts";
import { useIsPast, useShownTime } from "../../api/moment.ts";
import { usePages } from "../../api/pages.ts";
import { useJobs } from "../../api/queries.ts";
import { versionOfJob } from "../../api/services.ts";
import { useCli } from "../../ui/cli.tsx";
import { exactTime } from "../../ui/format.ts";
import {
  Ago,
  Command,
  Empty,
  Labels,
  Loaded,
  Loading,
  Name,
  Refused,
  Trouble,
} from "../../ui/parts.tsx";
import { shownState, State, StateBar } from "../../ui/states.tsx";
import { Table, type Column } from "../../ui/table.tsx";
import { everything } from "./bulk-filter.tsx";
import { BulkBar } from "./bulk.tsx";

export function Jobs() {
  const { filter = "" } = useSearch({ from: "/jobs" });
  const navigate = useNavigate();
  const setFilter = (next: string) =>
    void navigate({ to: "/jobs", search: next === "" ? {} : { filter: next }, replace: true });
  const { shown, folded } = useFolding(filter);
  const jobs = useJobs(shown);
  const pages = usePages(jobs, idOf);
  const { rows, total } = pages;
  const leftOut = useIsPast() ? jobs.data?.pages[0]?.partial : undefined;
  useCli(cliOf(filter));
  return (
    <div className="page full">
      <div className="head-line">
        <h1>Jobs</h1>
        <Loaded rows={rows.length} total={total} />
        {folded > 0 ? (
          <Link
            className="folded"
            to="/jobs"
            search={{ filter: `${filter} child:true,false`.trim() }}
          >
            and {plural(folded, "child", "children")}
          </Link>
        ) : null}
      </div>
      {leftOut === undefined ? null : <p className="note">{leftOut}</p>}
      <Chips filter={filter} setFilter={setFilter} />
      {isRefused(jobs.error) ? <Refused error={jobs.error} /> : null}
      {jobs.error && !jobs.data && !isRefused(jobs.error) ? (
        <Trouble error={jobs.error} what="The jobs" />
      ) : null}
      {jobs.data && rows.length === 0 && folded > 0 ? <Empty why="Only children match." /> : null}
      {jobs.data && rows.length === 0 && folded === 0 ? (
        <NoJobs filter={filter} onClear={() => setFilter("")} />
      ) : null}
      {jobs.data ? null : jobs.error ? null : <Loading what="jobs" />}
      <JobRows key={filter} filter={shown ?? filter} {...pages} />
    </div>
  );
}

export const idOf = ({ id }: JobView): string => id;

/** Keyed by the filter, so that a new filter resets the selection and the held rows. */
export function JobRows(props: {
  readonly filter: string;
  readonly rows: readonly JobView[];
  readonly total: number;
  readonly more: () => void;
}) {
  const { filter, rows, total, more } = props;
  const navigate = useNavigate();
  const { person, maySubmit, mayChange } = useAccess();
  const [chosen, setChosen] = useState<ReadonlyMap<string, JobView>>(new Map());
  // Use each job's current row, or its view at selection if newer jobs have pushed it out.
  const jobs = useMemo(() => {
    const now = new Map(rows.map((job) => [job.id, job]));
    return [...chosen.values()].map((job) => now.get(job.id) ?? job);
  }, [rows, chosen]);
  const mayChoose = (job: JobView) => mayChange(job) && !versionOfJob(job);
  const flip = (job: JobView) => {
    const next = new Map(chosen);
    if (!next.delete(job.id)) next.set(job.id, job);
    setChosen(next);
  };
  return (
    <>
      {rows.length > 0 ? (
        <Table
          label="Jobs"
          columns={person ? teamColumns : columns}
          rows={rows}
          keyOf={idOf}
          nameOf={(job) => `${jobTitle(job)} ${shortId(job.id)}`}
          onOpen={(job) => void navigate({ to: "/jobs/$job", params: { job: job.id } })}
          more={more}
          total={total}
          {...(maySubmit && { chosen, onChoose: flip, mayChoose })}
        />
      ) : null}
      <BulkBar chosen={jobs} filter={filter} total={total} onClear={() => setChosen(new Map())} />
    </>
  );
}

function cliOf(filter: string) {
  const flag = filterOption(filter);
  return [
    { does: "This list", command: `skein job list${flag}` },
    { does: "The same as JSON", command: `skein job list${flag} --json` },
    {
      does: "Retry their failed tasks",
      command: `skein job retry${filterOption(filter || everything.retry)}`,
    },
    {
      does: "Cancel them",
      command: `skein job cancel${filterOption(filter || everything.cancel)}`,
    },
  ];
}

const doneOf = ({ counts }: JobView): number => counts.succeeded + counts.failed + counts.cancelled;

/** The job of a service's version has no end, and most of its tasks may be unused. */
function Progress({ job }: { readonly job: JobView }) {
  const version = versionOfJob(job);
  if (!version) return <StateBar {...job} />;
  if (job.ended !== null) return <span className="dim">no longer kept</span>;
  return (
    <span className="dim version-of">
      <Link to="/services/$service" params={{ service: version.service }}>
        {plural(job.counts.assigned, "replica")}
      </Link>
    </span>
  );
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

const columns: readonly Column<JobView>[] = [
  {
    id: "state",
    head: "State",
    width: "104px",
    cell: (job) => <State state={versionOfJob(job) ? "version" : shownState(job)} />,
  },
  {
    id: "task",
    head: "Task",
    width: "minmax(110px, 1.4fr)",
    cell: (job) => <Title job={job} />,
  },
  {
    id: "id",
    from: 640,
    head: "Id",
    width: "84px",
    cell: (job) => <code title={job.id}>{shortId(job.id)}</code>,
  },
  {
    id: "bar",
    head: "Progress",
    width: "minmax(90px, 1.2fr)",
    cell: (job) => <Progress job={job} />,
  },
  {
    id: "done",
    from: 560,
    head: "Done",
    width: "104px",
    end: true,
    cell: (job) =>
      versionOfJob(job) ? (
        <span className="dim">–</span>
      ) : (
        `${count(doneOf(job))}/${count(job.tasks)}`
      ),
  },
  {
    id: "failed",
    from: 440,
    head: "Failed",
    width: "64px",
    end: true,
    cell: (job) =>
      job.counts.failed === 0 ? (
        <span className="dim">0</span>
      ) : (
        <b className="tone-bad">{count(job.counts.failed)}</b>
      ),
  },
  {
    id: "left",
    from: 820,
    head: "Time",
    width: "104px",
    end: true,
    cell: (job) => <Left job={job} />,
  },
  {
    id: "queue",
    from: 720,
    head: "Queue",
    width: "96px",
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
  {
    id: "by",
    from: 1400,
    head: "By",
    width: "72px",
    cell: (job) => <Name text={job.by} />,
  },
  {
    id: "labels",
    from: 1040,
    head: "Labels",
    width: "minmax(90px, 2.2fr)",
    cell: (job) => <Labels labels={job.labels} />,
  },
  {
    id: "age",
    from: 640,
    head: "Submitted",
    width: "86px",
    end: true,
    cell: (job) => (
      <span title={exactTime(job.created)}>
        <Ago at={job.created} />
      </span>
    ),
  },
];

/** In a team, it matters more who submitted a job. */
const teamColumns = columns.map((column) =>
  column.id === "by" ? { ...column, from: 680 } : column,
);

function Chips(props: { readonly filter: string; readonly setFilter: (filter: string) => void }) {
  const { filter, setFilter } = props;
  const [draft, setDraft] = useState("");
  const chosen = valuesOf(filter, "state");
  const others = termsOf(filter).filter(({ name }) => name !== "state");
  return (
    <div className="chips" role="group" aria-label="Filter">
      {jobStates.map((state) => (
        <button
          key={state}
          type="button"
          className="chip"
          aria-pressed={chosen.includes(state)}
          onClick={() =>
            setFilter(withValues(filter, "state", chosen.includes(state) ? [] : [state]))
          }
        >
          <State state={state} />
        </button>
      ))}
      {others.map(({ text }) => (
        <button
          key={text}
          type="button"
          className="chip on"
          aria-label={`Remove ${text}`}
          onClick={() => setFilter(without(filter, text))}
        >
          <bdi>{text}</bdi> <span aria-hidden="true">×</span>
        </button>
      ))}
      <form
        onSubmit={(event) => {
          event.preventDefault();
          if (draft.trim() !== "") setFilter(`${filter} ${draft.trim()}`.trim());
          setDraft("");
        }}
      >
        <input
          aria-label="Add to the filter, such as queue:default"
          placeholder="queue:default  label.team=x"
          value={draft}
          onChange={(event) => setDraft(event.target.value)}
        />
      </form>
      {filter === "" ? null : (
        <button type="button" className="plain" onClick={() => setFilter("")}>
          Clear
        </button>
      )}
    </div>
  );
}

function NoJobs({ filter, onClear }: { readonly filter: string; readonly onClear: () => void }) {
  const isPast = useIsPast();
  if (filter !== "") {
    return (
      <Empty why={`No job matches “${filter}”.`}>
        <button type="button" onClick={onClear}>
          Show all jobs
        </button>
      </Empty>
    );
  }
  if (isPast) return <Empty why="There was no such job." />;
  return (
    <Empty why="No job has been submitted yet. Try one:">
      <Command text="skein run -- echo hi" />
    </Empty>
  );
}
