// Explains why none of a job's tasks is running, using its first waiting task.

import type { JobView } from "../../../../src/client/index.ts";
import { useTasks, useWhy } from "../../api/queries.ts";
import { Card, Loading } from "../../ui/parts.tsx";
import { saysMore, Why } from "../task/task-why.tsx";

export function JobWhy({ job }: { readonly job: JobView }) {
  const { waiting, ready, backoff, assigned } = job.counts;
  if (assigned > 0 || waiting + ready + backoff === 0) return null;
  return (
    <Card title="Why it waits" wide>
      <OfFirst job={job.id} />
    </Card>
  );
}

function OfFirst({ job }: { readonly job: string }) {
  const first = useTasks(job, "state:ready,backoff,waiting").data?.pages[0]?.items[0];
  return first ? <Reason job={job} task={first.task} /> : <Loading what="the reasons" />;
}

function Reason({ job, task }: { readonly job: string; readonly task: number }) {
  const why = useWhy(job, task).data;
  if (!why) return <Loading what="the reasons" />;
  return (
    <>
      <p className="sentence small">{why.verdict}</p>
      {saysMore(why) ? <Why why={why} /> : null}
    </>
  );
}
