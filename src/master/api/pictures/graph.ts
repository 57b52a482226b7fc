// GET /v1/jobs/:job/graph: the jobs that are connected to this one by dependencies.

import { unended } from "../../../core/columns.ts";
import { countsOf, jobStateOf } from "../../../core/explain/job-status.ts";
import type { Job, State } from "../../../core/state.ts";
import type { JobGraphView } from "../../../protocol/picture-views.ts";
import type { JobView } from "../../../protocol/views.ts";
import type { ApiContext, Call } from "../http/handler.ts";
import { findJob, seeJob } from "../jobs/lookup.ts";
import { viewOfRow } from "../jobs/view.ts";

type Node = JobGraphView["nodes"][number];

const nodesMax = 500;

export async function handleGraph(context: ApiContext, call: Call<"graph">): Promise<JobGraphView> {
  const number = await findJob(context, call.params.job);
  return seeJob(
    context,
    number,
    (job, state) => around(state, job),
    // A retired job is shown alone, because its dependencies have left the state too.
    (row) => ({ nodes: [nodeOfView(viewOfRow(row))], edges: [], partial: null }),
  );
}

/** Walks the edges breadth-first, in both directions. */
function around(state: State, start: Job): JobGraphView {
  const waiting = waitingFor(state);
  const found = new Map<number, Job>([[start.number, start]]);
  const edges: JobGraphView["edges"] = [];
  let cut = false;
  for (const job of found.values()) {
    for (const { job: id, mode } of job.spec.after) edges.push({ from: id, to: job.id, mode });
    const before = job.spec.after.map(({ job: id }) =>
      state.jobs.get(state.jobNumbers.get(id) ?? 0),
    );
    for (const next of [...before, ...(waiting.get(job.id) ?? [])]) {
      if (!next || found.has(next.number)) continue;
      if (found.size < nodesMax) found.set(next.number, next);
      else cut = true;
    }
  }
  const nodes = [...found.values()].map(nodeOf);
  const shown = new Set(nodes.map(({ job }) => job));
  const partial = cut ? `Only the ${nodesMax} nearest jobs are shown.` : null;
  return { nodes, edges: edges.filter(({ from }) => shown.has(from)), partial };
}

/** Maps each job's id to its dependents. It uses their specs, because an ended job drops its own list. */
function waitingFor(state: State): Map<string, Job[]> {
  const waiting = new Map<string, Job[]>();
  for (const job of state.jobs.values()) {
    for (const { job: id } of job.spec.after) {
      const others = waiting.get(id);
      if (others) others.push(job);
      else waiting.set(id, [job]);
    }
  }
  return waiting;
}

function nodeOf(job: Job): Node {
  const { failed, cancelled } = countsOf(job);
  const { count } = job.tasks;
  return {
    job: job.id,
    task: job.spec.task,
    state: jobStateOf(job),
    tasks: count,
    ended: count - unended(job),
    failed: failed + cancelled,
  };
}

function nodeOfView({ id, task, state, tasks, counts }: JobView): Node {
  const { succeeded, failed, cancelled } = counts;
  const ended = succeeded + failed + cancelled;
  return { job: id, task, state, tasks, ended, failed: failed + cancelled };
}
