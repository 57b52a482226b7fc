// The Overview of a point in time. It is made of the status, because rates and charts are not part of the state.

import { Link } from "@tanstack/react-router";
import { count } from "../../../src/text/format.ts";
import { useJobs, useStatus, useWorkers } from "../api/queries.ts";
import { servicesQueue } from "../../../src/protocol/model/services.ts";
import { useCli } from "../ui/cli.tsx";
import { Card, Empty, Fact, Loading, Name, LoadError } from "../ui/parts.tsx";
import { Running } from "./overview.tsx";
import { ServicesCard } from "./services/services-card.tsx";
import { HeatMap, tilesOf } from "./workers/heat-map.tsx";
import { stateTerm } from "../../../src/protocol/filter-fields.ts";
import { JobsByState } from "./jobs/jobs-by-state.tsx";
import { Prose } from "../ui/prose.tsx";

export function HistoricalOverview() {
  const status = useStatus().data;
  useCli([
    { does: "Cluster summary", command: "skein status" },
    { does: "Running jobs", command: "skein job list --state running" },
    { does: "Workers", command: "skein worker list" },
  ]);
  if (!status) return <Loading what="the overview" />;
  const { verdict, leader, workers, slots, jobs } = status;
  return (
    <div className="page">
      <h1 className="sentence">
        <Prose text={verdict} />
      </h1>
      <Card title="At that time" note="rates and charts have no history" wide>
        <dl className="facts big">
          <Fact name="Leader">{leader ? <Name text={leader.id} /> : "none"}</Fact>
          <Fact name="Active workers">{count(workers.active)}</Fact>
          <Fact name="Lost workers">{count(workers.lost)}</Fact>
          {slots.cpu === 0 ? null : (
            <Fact name="CPU reserved">
              {count(slots.used)} <small>of {count(slots.cpu)}</small>
            </Fact>
          )}
          {status.places ? (
            <Fact name="Concurrency in use">
              {count(status.places.used)} <small>of {count(status.places.total)}</small>
            </Fact>
          ) : null}
          <Fact name="Unfinished jobs">{count(jobs.unfinished)}</Fact>
        </dl>
      </Card>
      <JobsByState phases={status.phases} />
      <RunningJobs />
      {status.services ? <ServicesCard /> : null}
      <Workers />
    </div>
  );
}

function RunningJobs() {
  const filter = stateTerm("running");
  const { data, error } = useJobs(filter);
  const jobs = data?.pages[0]?.items.filter(({ queue }) => queue !== servicesQueue);
  const all = (
    <Link to="/jobs" search={{ filter }}>
      all
    </Link>
  );
  return (
    <Card title="Running jobs" note={all} wide>
      {error ? <LoadError error={error} what="The jobs" /> : null}
      {jobs?.length === 0 ? <Empty why="No job was running." /> : null}
      {jobs?.length ? <Running jobs={jobs.map((job) => ({ ...job, etaMs: null }))} /> : null}
    </Card>
  );
}

function Workers() {
  const { data, error } = useWorkers();
  return (
    <Card title="Workers" note={<Link to="/workers">all</Link>} wide>
      {error ? <LoadError error={error} what="The workers" /> : null}
      {data ? <HeatMap workers={tilesOf(data.items)} /> : null}
    </Card>
  );
}
