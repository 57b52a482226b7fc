// GET /v1/jobs: jobs ordered by number. The archive has every job and the final state of those that ended.
// Only the state knows whether an unfinished job is open, waiting or running.

import { wholeJob } from "../../../core/packing/scanned.ts";
import type { ScannedJob, State } from "../../../core/state.ts";
import type { Term } from "../../../protocol/filter.ts";
import { limits } from "../../../protocol/limits.ts";
import { endStates, jobPhases, jobStates } from "../../../protocol/model.ts";
import type { EndState, JobState } from "../../../protocol/model.ts";
import type { JobView } from "../../../protocol/views.ts";
import type { JobsPage, JobsQuery } from "../../storage/archive/archive.ts";
import { readState } from "../../deciding/loop/propose.ts";
import type { ApiContext, LinkedCall } from "../http/handler.ts";
import { readListing, type Listing, type ListPage, type ListQuery } from "../http/list-query.ts";
import { indexedJobs } from "./indexed-jobs.ts";
import { withPreviews, withValues } from "./previews.ts";
import { currentView, viewOfRow } from "./view.ts";
import { liveStates, resolveTerms, splitStates, ofArchive } from "./filter-terms.ts";
import { countLive, livePage, type StatelessQuery, type LiveQuery } from "./search-state.ts";

export async function handleJobs(
  context: ApiContext,
  call: LinkedCall<"jobs">,
): Promise<ListPage<JobView>> {
  const { master, clock, searches } = context;
  const { query } = call;
  const limit = query.values ? Math.min(query.limit, limits.valuesPageJobsMax) : query.limit;
  const read: ReadJobs = (asked) => searches.run(() => master.archive.jobs(asked));
  const page = await listJobs(context, { ...query, limit }, { read });
  const listed = page.items.map((job) =>
    job.open ? { ...job, silentMs: context.watch.silentMs(job.number) } : job,
  );
  const found = query.preview ? await withPreviews(master.archive, listed) : listed;
  const items = query.values ? await withValues(master, found) : found;
  if (items.length === found.length) return { ...page, items };
  const nextCursor = readJobsListing(query, clock.wall()).next(String(items.at(-1)?.number));
  return { ...page, items, nextCursor };
}

type ReadJobs = (query: JobsQuery) => Promise<JobsPage>;

interface ListOptions {
  /** These states and terms narrow the query's filter. */
  readonly states?: readonly JobState[];
  readonly terms?: readonly Term[];
  /** Reads the archive. The default is never refused, because bulk changes depend on it. */
  readonly read?: ReadJobs;
}

export async function listJobs(
  context: ApiContext,
  query: ListQuery,
  {
    states: onlyStates = jobStates,
    terms: onlyTerms = [],
    read = (asked) => context.master.archive.jobs(asked),
  }: ListOptions = {},
): Promise<ListPage<JobView>> {
  const listing = readJobsListing(query, context.clock.wall());
  const { limit, position } = listing;
  const order = query.sort === "created" ? "oldest" : "newest";
  const all = await resolveTerms(context, [...listing.terms, ...onlyTerms]);
  const { terms, states } = splitStates(all, onlyStates);
  const asked = {
    limit: limit + 1,
    order,
    ...(position !== undefined && { beyond: Number(position) }),
    terms,
  } as const;
  const found = await findJobs(context, read, asked, states);
  const items = found.items.slice(0, limit);
  const last = items.at(-1);
  const more = found.items.length > limit && last !== undefined;
  const nextCursor = more ? listing.next(String(last.number)) : null;
  return { items, total: found.total, nextCursor };
}

export function readJobsListing(query: ListQuery, wall: number): Listing {
  return readListing(query, { resource: "jobs", wall, position: /^\d{1,15}$/ });
}

interface JobMatches {
  readonly items: readonly JobView[];
  readonly total: number;
}

async function findJobs(
  context: ApiContext,
  read: ReadJobs,
  asked: StatelessQuery,
  states: readonly JobState[],
): Promise<JobMatches> {
  const live = liveStates.filter((state) => states.includes(state));
  const { terms, states: final } = ofArchive(asked.terms, states);
  const stored = { ...asked, terms };
  if (live.length === 0) return archivedJobs(context, read, stored, final);
  if (live.length === liveStates.length && terms.length === asked.terms.length) {
    return archivedJobs(context, read, asked, [...final, "unfinished"]);
  }
  const among = await indexedJobs(context, asked.terms);
  const unfinished = await liveJobs(context, { ...asked, among }, live);
  if (final.length === 0) return unfinished;
  const ended = await archivedJobs(context, read, stored, final);
  const sign = asked.order === "newest" ? -1 : 1;
  const both = [...unfinished.items, ...ended.items].sort((a, b) => (a.number - b.number) * sign);
  return { items: both.slice(0, asked.limit), total: unfinished.total + ended.total };
}

/** Lists jobs from the archive. A job that is still in the state gets its current view. */
async function archivedJobs(
  { master }: ApiContext,
  read: ReadJobs,
  asked: StatelessQuery,
  states: readonly (EndState | "unfinished")[],
): Promise<JobMatches> {
  const { items: rows, total } = await read(
    states.length === endStates.length + 1 ? asked : { ...asked, states },
  );
  const live = await readState(master, (state) =>
    rows.map(({ number }) => {
      const job = state.jobs.get(number);
      return job && currentView(state, job);
    }),
  );
  return { items: rows.map((row, i) => live[i] ?? viewOfRow(row)), total };
}

async function liveJobs(
  context: ApiContext,
  asked: LiveQuery,
  states: readonly JobState[],
): Promise<JobMatches> {
  const { terms, among } = asked;
  const view = (job: ScannedJob, state: State) => currentView(state, wholeJob(job));
  // Both begin in the same turn, so the total of a small state fits its page.
  const [counts, items] = await Promise.all([
    countLive(context, { terms, states, among }),
    livePage(context, asked, states, view),
  ]);
  return { items, total: jobPhases.reduce((sum, phase) => sum + counts[phase], 0) };
}
