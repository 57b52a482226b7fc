// Finds queues that fill much faster than they empty, and who fills them. That may be meant, so it is a line of
// the status and never a trouble (X13). It visits all jobs, so only a request may call it.

import { countsOf } from "../../../core/explain/job-status.ts";
import type { Job, Queue, State } from "../../../core/state.ts";
import { shellWord } from "../../../protocol/command-line.ts";
import { isTerm } from "../../../protocol/filter-fields.ts";
import { whom } from "../../../protocol/access/whom.ts";
import { lasting } from "../../../protocol/text.ts";
import { warn, type Problem } from "./problem.ts";

/** A flood is this many waiting jobs that came within this time. */
const floodJobs = 1_000;
const floodMs = 600_000;
/** The pace of a queue is that of the jobs that have ended in this time. */
const paceMs = 10_000;
/** A queue that will be empty in this time is only busy. */
const soonMs = 60_000;

export function floodProblems(state: State, wall: number): Problem[] {
  return [...state.queues.values()]
    .filter(({ jobs }) => jobs >= floodJobs)
    .flatMap((queue) => floodOf(state, queue, wall) ?? []);
}

function floodOf(state: State, { name }: Queue, wall: number): Problem | undefined {
  const waiting: Job[] = [];
  let [ended, firstEnd] = [0, wall];
  for (const job of state.jobs.values()) {
    if (job.spec.queue !== name) continue;
    if (job.ended === "") {
      // The children of a flow are one piece of work, and a job with a delay is meant to wait.
      const isNew = wall - job.createdWall <= floodMs && !job.spec.childOf;
      if (isNew && job.startedWall === 0 && countsOf(job).ready > 0) waiting.push(job);
    } else if (wall - job.endedWall <= paceMs) {
      [ended, firstEnd] = [ended + 1, Math.min(firstEnd, job.endedWall)];
    }
  }
  const [oldest] = waiting;
  if (!oldest || waiting.length < floodJobs) return undefined;
  // The ends of the first moment say nothing of a pace.
  if (ended > 0 && (waiting.length / ended) * Math.max(1_000, wall - firstEnd) < soonMs)
    return undefined;
  const [by, count] = busiest(waiting);
  const filter = `${isTerm("queue", name)} ${isTerm("by", by)}`;
  const who = count === waiting.length ? "all" : String(count);
  const came = `${waiting.length} of its waiting jobs came in the last ${lasting(Math.max(1_000, wall - oldest.createdWall))}`;
  return warn(
    `Queue "${name}" fills fast: ${came}, ${who} from ${whom(by)}. If that is a mistake, stop the program and run \`skein job cancel --filter ${shellWord(filter)}\`.`,
    null,
    "/queues",
  );
}

function busiest(jobs: readonly Job[]): [by: string, count: number] {
  const counts = new Map<string, number>();
  for (const { spec } of jobs) counts.set(spec.by, (counts.get(spec.by) ?? 0) + 1);
  return [...counts].reduce((a, b) => (b[1] > a[1] ? b : a));
}
