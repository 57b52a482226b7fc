// GET /v1/tasks: tasks across all jobs in the state, newest job first. `partial` reports what was not
// searched.

import { phaseOf, workIn } from "../../../core/jobs/phases.ts";
import type { ScanOrder } from "../../../core/packing/job-table.ts";
import type { ScannedJob, State } from "../../../core/state.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import type { Term } from "../../../protocol/filter.ts";
import type { JobPhase } from "../../../protocol/model.ts";
import type { TaskView } from "../../../protocol/views.ts";
import { readState } from "../../deciding/loop/propose.ts";
import type { ApiContext, Call } from "../http/handler.ts";
import { readListing, type Listing, type ListPage, type ListQuery } from "../http/list-query.ts";
import { countedPart, liveScanMax, TaskFilter } from "./filter.ts";
import { liveViewer, type TaskViewer } from "./view.ts";
import { wholeJob } from "../../../core/packing/scanned.ts";

const narrowing = ["state", "worker", "asks"];

export async function handleFindTasks(
  context: ApiContext,
  { query }: Call<"findTasks">,
): Promise<ListPage<TaskView>> {
  const { master, clock } = context;
  const listing = readSearch(query, clock.wall());
  return readState(master, (state) => foundPage(liveViewer(master), state, listing));
}

export function readSearch(query: ListQuery, wall: number): Listing {
  const scope = { resource: "tasks", of: "all", wall, position: /^\d{1,15}\.\d{1,9}$/ } as const;
  const listing = readListing(query, scope);
  if (!listing.terms.some(({ field, not }) => !not && narrowing.includes(field))) {
    throw new SkeinError(
      "bad_request",
      "filter: a search across all jobs needs a state or a worker.",
      {
        hint: "Use filter=state:failed or filter=worker:w1. Listing the tasks of one job needs no filter.",
        fields: [{ pointer: "/filter", detail: "state or worker is missing" }],
      },
    );
  }
  return listing;
}

export function foundPage(viewer: TaskViewer, state: State, listing: Listing): ListPage<TaskView> {
  const filter = new TaskFilter(viewer, state, listing.terms);
  const [packed, after] = [filter.packedPhases, listing.position?.split(".")[0]];
  const beyond = after === undefined ? undefined : Number(after) + 1;
  const jobs = (order: ScanOrder) => candidates(state, filter, listing.terms, order);
  const { items, nextCursor } = itemsIn(viewer, state, jobs({ packed, beyond }), filter, listing);
  const said: string[] = [];
  if (filter.mayFitEnded) {
    said.push("Finished tasks are shown only for jobs that are not yet retired.");
  } else if (filter.leavesOutEnded) {
    said.push("A search by worker omits finished tasks. To see them, list the tasks of one job.");
  }
  let total = packedIn(state, packed);
  let left = liveScanMax;
  for (const job of jobs({ packed: [] })) {
    const counted = filter.count(job, left);
    total += counted.total;
    left -= counted.scanned;
    if (counted.isAll) continue;
    said.push(countedPart(liveScanMax - left));
    break;
  }
  return { items, total, nextCursor, ...(said.length > 0 && { partial: said.join(" ") }) };
}

/** Counts the packed jobs in these phases. The counters include all jobs, so this subtracts the unpacked ones. */
function packedIn(state: State, phases: readonly JobPhase[]): number {
  if (phases.length === 0 || state.jobs.packedCount === 0) return 0;
  const counts = workIn(state, [...state.kinds.byQueue.keys()]).jobs;
  for (const job of state.jobs.unpacked()) {
    const phase = phaseOf(job);
    if (phase) counts[phase]--;
  }
  return phases.reduce((sum, phase) => sum + counts[phase], 0);
}

/** Yields the jobs to search, newest first. A worker filter narrows them to jobs with tasks on that worker. */
function* candidates(state: State, filter: TaskFilter, terms: readonly Term[], order: ScanOrder) {
  const numbers = jobsOnWorkers(state, terms);
  for (const job of state.jobs.scan({ ...order, newestFirst: true }))
    if (numbers?.has(job.number) !== false && filter.mayFit(job)) yield job;
}

function jobsOnWorkers(state: State, terms: readonly Term[]): Set<number> | undefined {
  const onWorker = terms.find(({ field, not }) => field === "worker" && !not);
  if (onWorker?.kind !== "is") return undefined;
  const numbers = new Set<number>();
  for (const id of onWorker.values) {
    const worker = state.workers.get(state.workerNumbers.get(id) ?? 0);
    for (const { job } of worker?.ranges ?? []) numbers.add(job);
  }
  return numbers;
}

function itemsIn(
  viewer: TaskViewer,
  state: State,
  jobs: Iterable<ScannedJob>,
  filter: TaskFilter,
  { position, limit, next }: Listing,
): Pick<ListPage<TaskView>, "items" | "nextCursor"> {
  const [fromJob = Infinity, fromTask = 0] = position?.split(".").map(Number) ?? [];
  const items: TaskView[] = [];
  let scanned = 0;
  for (const job of jobs) {
    const search = filter.search(job);
    let task = search.next(job.number === fromJob ? fromTask : 0);
    for (; task < job.tasks.count; task = search.next(task + 1)) {
      if (++scanned > liveScanMax) return { items, nextCursor: next(`${job.number}.${task}`) };
      if (!filter.fits(job, task)) continue;
      if (items.length === limit) return { items, nextCursor: next(`${job.number}.${task}`) };
      items.push(viewer.view(state, wholeJob(job), task));
    }
  }
  return { items, nextCursor: null };
}
