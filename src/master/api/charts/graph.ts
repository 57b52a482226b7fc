// GET /v1/jobs/:job/graph: the jobs that are connected to this job by dependencies, its ancestors, and its children.

import type { Job, State } from "../../../core/state.ts";
import { isTerm } from "../../../protocol/filter-fields.ts";
import type { JobGraphView } from "../../../protocol/chart-views.ts";
import type { JobView } from "../../../protocol/views.ts";
import type { ApiContext, Call } from "../http/handler.ts";
import { listJobs } from "../jobs/list.ts";
import { findJob, readJob } from "../jobs/lookup.ts";
import { jobView, viewOfRow } from "../jobs/view.ts";

type Node = JobGraphView["nodes"][number];

const nodesMax = 500;
const childrenMax = 100;

export async function handleGraph(context: ApiContext, call: Call<"graph">): Promise<JobGraphView> {
  const number = await findJob(context, call.params.job);
  const { view, graph } = await readJob(
    context,
    number,
    (job, state) => ({ view: jobView(job), graph: around(state, job) }),
    (row) => {
      const retired = viewOfRow(row);
      // The dependencies of a retired job have left the state too.
      return { view: retired, graph: { nodes: [nodeOf(retired)], edges: [], partial: null } };
    },
  );
  return view.childOf || view.children ? withFamily(context, view, graph) : graph;
}

/** Adds the job's ancestors and its first children. They may be retired. */
async function withFamily(
  context: ApiContext,
  view: JobView,
  graph: JobGraphView,
): Promise<JobGraphView> {
  const query = { filter: isTerm("parent", view.id), limit: childrenMax, sort: "created" };
  const children = await listJobs(context, query);
  const known = new Set(graph.nodes.map(({ job }) => job));
  const family = [...(await ancestors(context, view)), ...children.items];
  const added = family.filter(({ id }) => !known.has(id));
  const shown = new Set([...known, ...added.map(({ id }) => id)]);
  const edges = added.flatMap(({ id: to, after }) =>
    after.filter(({ job }) => shown.has(job)).map(({ job: from, mode }) => ({ from, to, mode })),
  );
  const cut = `Only the first ${childrenMax} of its ${children.total} children are shown.`;
  return {
    nodes: [...graph.nodes, ...added.map(nodeOf)],
    edges: [...graph.edges, ...edges],
    partial: children.total > childrenMax ? `${graph.partial ?? ""} ${cut}`.trim() : graph.partial,
  };
}

/** Ends at the top of the flow, or at a job that the archive has pruned. */
async function ancestors(context: ApiContext, { childOf }: JobView): Promise<JobView[]> {
  const [row] = childOf ? await context.master.archive.job(childOf.job) : [];
  if (!row) return [];
  const parent = await readJob(context, row.number, jobView, viewOfRow);
  return [parent, ...(await ancestors(context, parent))];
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
  const nodes = [...found.values()].map(jobView).map(nodeOf);
  const shown = new Set(nodes.map(({ job }) => job));
  const partial = cut ? `Only the ${nodesMax} nearest jobs are shown.` : null;
  return { nodes, edges: edges.filter(({ from }) => shown.has(from)), partial };
}

/** Maps each job's id to its dependents. It uses their specs, because an ended job drops its own list. */
function waitingFor(state: State): Map<string, Job[]> {
  const waiting = new Map<string, Job[]>();
  for (const job of state.jobs.unpacked()) {
    for (const { job: id } of job.spec.after) {
      const others = waiting.get(id);
      if (others) others.push(job);
      else waiting.set(id, [job]);
    }
  }
  return waiting;
}

function nodeOf({ id, task, state, phase, tasks, counts, childOf, asks }: JobView): Node {
  const failed = counts.failed + counts.cancelled;
  const node = { job: id, task, state, tasks, ended: counts.succeeded + failed, failed };
  return {
    ...node,
    ...(phase && { phase }),
    ...(childOf && { parent: childOf.job }),
    ...(asks && { asks: true }),
  };
}
