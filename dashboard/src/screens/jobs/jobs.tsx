// The Jobs screen: all jobs, newest first, with filter chips, grouped errors and bulk actions.

import { Link, useNavigate, useSearch } from "@tanstack/react-router";
import { useMemo, useState } from "react";
import type { JobView } from "../../../../src/client/index.ts";
import { jobTitle } from "../../../../src/display/shown-command.ts";
import { plural, shortId } from "../../../../src/text/format.ts";
import { useAccess } from "../../api/access.ts";
import { filterOption, meantField, valuesOf, withoutState } from "../../api/filter.ts";
import { useFolding } from "../../api/folding.ts";
import { isRefused, isHighChurn } from "../../api/lists.ts";
import { useIsHistorical } from "../../api/point-in-time.ts";
import { isMounted } from "../../api/mount.ts";
import { usePages } from "../../api/pages.ts";
import { useJobs } from "../../api/queries.ts";
import { versionOfJob } from "../../api/services.ts";
import { useJobCounts } from "../../api/summaries.ts";
import { useCli } from "../../ui/cli.tsx";
import { Command, Empty, Loaded, Loading, Refused, LoadError } from "../../ui/parts.tsx";
import { Prose } from "../../ui/prose.tsx";
import { Table } from "../../ui/table.tsx";
import { EnqueueTask } from "../actions/enqueue-task.tsx";
import { cancelFilter, everything } from "./bulk-filter.tsx";
import { BulkBar } from "./bulk.tsx";
import { jobColumns } from "./job-columns.tsx";
import { JobErrors } from "./job-errors.tsx";
import { failedAmong, JobFilter } from "./job-filter.tsx";
import { RetryDialog } from "./retry-dialog.tsx";

export function Jobs() {
  const { filter = "" } = useSearch({ from: "/jobs" });
  const navigate = useNavigate();
  const setFilter = (next: string) =>
    void navigate({ to: "/jobs", search: next === "" ? {} : { filter: next }, replace: true });
  const { shown, folded, scope } = useFolding(filter);
  const jobs = useJobs(shown);
  // Usually no child matches, so the list is requested before that is known.
  useJobs(shown === undefined ? filter : undefined);
  const pages = usePages(jobs, idOf);
  const { rows, total } = pages;
  const isHistorical = useIsHistorical();
  const leftOut = isHistorical ? jobs.data?.pages[0]?.partial : undefined;
  // The counts ignore the filter's state. The list finds out first whether its other terms are valid.
  const isCountable = withoutState(filter) === "" || (jobs.isSuccess && !jobs.isPlaceholderData);
  const counted = useJobCounts(scope, isCountable);
  const counts = isHistorical || isRefused(jobs.error) ? undefined : counted.data;
  const states = [...valuesOf(filter, "state"), ...valuesOf(filter, "phase")];
  const listsFailed = states.length === 0 || states.includes("failed");
  const failed = listsFailed && !counted.isPlaceholderData ? failedAmong(filter, counts) : 0;
  useCli(cliOf(filter, scope));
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
        <span className="grow" />
        <EnqueueTask />
      </div>
      {leftOut === undefined ? null : (
        <p className="note">
          <Prose text={leftOut} />
        </p>
      )}
      <JobFilter filter={filter} setFilter={setFilter} counts={counts} />
      <Errors filter={filter} scope={scope} failed={failed} />
      {isRefused(jobs.error) ? <Refused error={jobs.error} /> : null}
      {jobs.error && !jobs.data && !isRefused(jobs.error) ? (
        <LoadError error={jobs.error} what="The jobs" />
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

function Errors(props: {
  readonly filter: string;
  readonly scope: string;
  readonly failed: number;
}) {
  const [retried, setRetried] = useState<string>();
  return (
    <>
      {props.failed > 0 ? <JobErrors key={props.scope} {...props} onRetry={setRetried} /> : null}
      {retried === undefined ? null : (
        <RetryDialog selection={{ filter: retried }} onClose={() => setRetried(undefined)} />
      )}
    </>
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
          columns={jobColumns(rows, Boolean(person))}
          rows={rows}
          keyOf={idOf}
          nameOf={(job) => `${jobTitle(job)} ${shortId(job.id)}`}
          onOpen={(job) => void navigate({ to: "/jobs/$job", params: { job: job.id } })}
          more={more}
          total={total}
          isHighChurn={isHighChurn(rows)}
          {...(maySubmit && { chosen, onChoose: flip, mayChoose })}
        />
      ) : null}
      <BulkBar
        chosen={jobs}
        filter={filter}
        total={total}
        hasParked={rows.some(({ parked }) => parked)}
        onClear={() => setChosen(new Map())}
      />
    </>
  );
}

function cliOf(filter: string, scope: string) {
  const flag = filterOption(filter);
  return [
    { does: "This list", command: `skein job list${flag}` },
    { does: "This list as JSON", command: `skein job list${flag} --json` },
    { does: "Their errors, grouped", command: `skein job errors${filterOption(scope)}` },
    {
      does: "Retry them, undos first",
      command: `skein job recover${filterOption(filter || everything.retry)} --dry-run`,
    },
    {
      does: "Release the parked ones",
      command: `skein job release${filterOption(filter || everything.release)}`,
    },
    {
      does: "Cancel them",
      command: `skein job cancel${filterOption(cancelFilter(filter))}`,
    },
  ];
}

function NoJobs({ filter, onClear }: { readonly filter: string; readonly onClear: () => void }) {
  const isHistorical = useIsHistorical();
  if (filter !== "") {
    const meant = meantField(filter);
    const guess = meant === undefined ? "" : ` Did you mean the field ${meant}?`;
    return (
      <Empty why={`No job matches “${filter}”.${guess}`}>
        <button type="button" onClick={onClear}>
          Show all jobs
        </button>
      </Empty>
    );
  }
  if (isHistorical) return <Empty why="There were no matching jobs." />;
  if (isMounted) return <Empty why="This app has no jobs yet." />;
  return (
    <Empty why="No job has been submitted yet. Try one:">
      <Command text="skein run -- echo hi" />
    </Empty>
  );
}
