// The summary of a job of one task: what the screen of that task shows.

import { Link } from "@tanstack/react-router";
import type { JobView } from "../../../../src/client/index.ts";
import { useIsHistorical } from "../../api/point-in-time.ts";
import { isMounted } from "../../api/mount.ts";
import { useTask } from "../../api/queries.ts";
import { Card, Loading, LoadError } from "../../ui/parts.tsx";
import { TaskDetails, TaskProgress } from "../task/task.tsx";
import { HeldCard } from "./held-card.tsx";
import { ContactSheet } from "./contact-sheet.tsx";
import { Reason } from "./job-summary.tsx";
import { JobUse } from "./job-use.tsx";

export function SingleTask({ job }: { readonly job: JobView }) {
  const { data: task, error } = useTask(job.id, 0);
  const isHistorical = useIsHistorical();
  if (error && !task) return <LoadError error={error} what="Its task" />;
  if (!task) return <Loading what="its task" />;
  // A historical state does not know whether an assigned task had started.
  const runs = !task.asleep && task.state === (isHistorical ? "assigned" : "running");
  const waits = job.ended === null && !task.asks && !task.parked && !runs;
  return (
    <div className="stack">
      <TaskProgress task={task} />
      {job.asks ? <HeldCard job={job.id} held={job.asks} /> : null}
      {waits ? (
        <Card title="Why it is waiting" wide>
          <Reason job={job.id} task={0} />
        </Card>
      ) : null}
      {isHistorical ? null : <ContactSheet job={job} />}
      <TaskDetails key={job.id} job={job.id} task={task} />
      {isHistorical ? null : <JobUse job={job} />}
      {isHistorical || isMounted ? null : (
        <p className="note">
          <Link to="/jobs/$job" params={{ job: job.id }} search={{ tab: "graph" }}>
            Graph and other views
          </Link>
        </p>
      )}
    </div>
  );
}
