// The header of a job that is a version of a service. Such a job has no progress, and only its service changes it.

import { Link } from "@tanstack/react-router";
import { whom } from "../../../../src/display/whom.ts";
import type { JobView } from "../../../../src/client/index.ts";
import { shownCommand } from "../../../../src/display/shown-command.ts";
import { count } from "../../../../src/text/format.ts";
import { Ago, Command, Fact, Id, Name } from "../../ui/parts.tsx";
import { State } from "../../ui/states.tsx";
import { ServiceLink } from "../../ui/service-link.tsx";

export function VersionHead(props: {
  readonly job: JobView;
  readonly service: string;
  readonly version: number;
}) {
  const { job, service, version } = props;
  return (
    <header className="job-head">
      <p className="crumbs">
        <Link to="/jobs">Jobs</Link> <span aria-hidden="true">/</span> <Id id={job.id} what="job" />
      </p>
      <div className="head-line">
        <h1>
          <Name text={job.task} />
        </h1>
        <State state="version" />
      </div>
      <p className="sentence small version-of">
        This job is v{version} of the service <ServiceLink name={service} />.{" "}
        {job.ended === null
          ? "Each replica is one of its tasks, and the other tasks are unused."
          : "This version is no longer retained."}
      </p>
      {job.argv === undefined ? null : <Command text={shownCommand(job.argv)} />}
      <dl className="facts">
        <Fact name="Replicas on workers">{count(job.counts.assigned)}</Fact>
        <Fact name="Starts">{count(job.attempts)}</Fact>
        <Fact name="Deployed">
          <Ago at={job.created} /> by <Name text={whom(job.by)} />
        </Fact>
      </dl>
    </header>
  );
}
