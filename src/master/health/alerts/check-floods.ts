// Finds queues that fill much faster than they drain, and who fills them. That may be intended, so the alert is never
// recorded (X13). The check visits thousands of jobs, so it runs only for a request.

import type { WaitQueue, Queue, ScannedJob, State } from "../../../core/state.ts";
import type { Alert } from "../../../protocol/model/alerts.ts";
import { shellWord } from "../../../text/shell/command-line.ts";
import { isTerm } from "../../../protocol/filter-fields.ts";
import { whom } from "../../../display/whom.ts";
import { lasting } from "../../../text/format.ts";
import { warn } from "./raise.ts";

/** A flood is this many waiting jobs that arrived within this time. */
const floodJobs = 1_000;
const floodMs = 600_000;
/** The pace of a queue is that of the jobs that have ended in this time. */
const paceMs = 10_000;
/** A queue that will be empty in this time is only busy. */
const soonMs = 60_000;
/** The most jobs of a queue that are examined. */
const visitsMax = 20_000;

export function checkFloods(state: State, wall: number): Alert[] {
  return [...state.queues.values()]
    .filter(({ jobs }) => jobs >= floodJobs)
    .flatMap((queue) => floodOf(state, queue, wall) ?? []);
}

function floodOf(state: State, queue: Queue, wall: number): Alert | undefined {
  const { name } = queue;
  const { waiting, unseen } = newestReady(state, queue, wall);
  if (waiting.length < floodJobs) return undefined;
  let [ended, firstEnd] = [0, wall];
  for (const number of state.finished) {
    const job = state.jobs.get(number);
    if (job?.spec.queue !== name || wall - job.endedWall > paceMs) continue;
    [ended, firstEnd] = [ended + 1, Math.min(firstEnd, job.endedWall)];
  }
  // A rate over less than a second would be meaningless.
  if (ended > 0 && ((waiting.length + unseen) / ended) * Math.max(1_000, wall - firstEnd) < soonMs)
    return undefined;
  const firstCreatedWall = waiting.reduce((first, job) => Math.min(first, job.createdWall), wall);
  const [by, count] = busiest(waiting);
  const filter = `${isTerm("queue", name)} ${isTerm("by", by)}`;
  const who = count === waiting.length ? "all" : String(count);
  const arrivals = `${unseen > 0 ? "at least " : ""}${waiting.length} of its waiting jobs were submitted in the last ${lasting(Math.max(1_000, wall - firstCreatedWall))}`;
  return warn(
    `Queue "${name}" is filling up quickly: ${arrivals}, ${who} from ${whom(by)}. If that is a mistake, stop the client and run \`skein job cancel --filter ${shellWord(filter)}\`.`,
    null,
    "/queues",
  );
}

/** The jobs that arrived recently, are ready and have never started. `unseen` counts those beyond `visitsMax`. */
function newestReady(state: State, queue: Queue, wall: number) {
  const waiting: ScannedJob[] = [];
  let [visits, unseen] = [visitsMax, 0];
  for (const own of state.classesOf.get(queue) ?? []) {
    // The children of a flow are one piece of work. A job with a delay is meant to wait, and is in no class yet.
    if (own.depth > 0) continue;
    let left = own.size;
    for (const job of newestFirst(own)) {
      if (wall - job.createdWall > floodMs) break;
      if (visits-- <= 0) {
        unseen += left;
        break;
      }
      left--;
      if (job.startedWall === 0) waiting.push(job);
    }
  }
  return { waiting, unseen };
}

/** Each block is read in order, because a page finds its rows several times faster that way. */
function* newestFirst({ jobs, blocks }: WaitQueue): Generator<ScannedJob> {
  for (const block of blocks.toReversed())
    yield* block.flatMap((number) => jobs.peek(number) ?? []).reverse();
}

function busiest(jobs: readonly ScannedJob[]): [by: string, count: number] {
  const counts = new Map<string, number>();
  for (const { kind } of jobs) counts.set(kind.spec.by, (counts.get(kind.spec.by) ?? 0) + 1);
  return [...counts].reduce((a, b) => (b[1] > a[1] ? b : a));
}
