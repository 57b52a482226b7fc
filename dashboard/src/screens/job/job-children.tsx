// The Children tab: the jobs that this job's tasks have submitted, as on the Jobs screen.

import type { JobView } from "../../../../src/client/index.ts";
import { isTerm } from "../../../../src/protocol/filter-fields.ts";
import { usePages } from "../../api/pages.ts";
import { useJobs } from "../../api/queries.ts";
import { Empty, Loading, LoadError } from "../../ui/parts.tsx";
import { idOf, JobRows } from "../jobs/jobs.tsx";

export function Children({ job }: { readonly job: JobView }) {
  const filter = isTerm("parent", job.id);
  const jobs = useJobs(filter);
  const pages = usePages(jobs, idOf);
  if (jobs.error && !jobs.data) return <LoadError error={jobs.error} what="The children" />;
  if (!jobs.data) return <Loading what="children" />;
  if (pages.total === 0) return <Empty why="Its children are no longer in the archive." />;
  return <JobRows filter={filter} {...pages} />;
}
