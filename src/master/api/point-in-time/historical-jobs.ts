// Jobs at a point in time. The state has all unfinished jobs, and those that had ended recently (X7).

import { jobStateOf } from "../../../core/explain/job-status.ts";
import { wholeJob } from "../../../core/packing/scanned.ts";
import type { Job, ScannedJob, State } from "../../../core/state.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import type { Term } from "../../../protocol/filter.ts";
import { isEndState, jobStates } from "../../../protocol/model.ts";
import type { JobView } from "../../../protocol/views.ts";
import { pageOf, type ListPage, type ListQuery } from "../http/list-query.ts";
import { readJobsListing } from "../jobs/list.ts";
import { splitStates, wholeId } from "../jobs/filter-terms.ts";
import { testOfTerms } from "../jobs/search-state.ts";
import { ambiguousJob, matchesIn } from "../jobs/lookup.ts";
import { currentView } from "../jobs/view.ts";

/** The state has no job with this id or prefix. */
export class NotInState extends Error {
  readonly ref: string;

  constructor(ref: string) {
    super(`The state has no job ${ref}.`);
    this.ref = ref;
  }
}

/** @throws NotInState, or SkeinError `ambiguous` */
export function jobThen(state: State, ref: string): Job {
  const matches = matchesIn(state, ref);
  if (matches.size > 1) throw ambiguousJob(ref, [...matches.keys()]);
  const [number = 0] = matches.values();
  const job = state.jobs.get(number);
  if (!job) throw new NotInState(ref);
  return job;
}

const leftOut =
  "This list contains the jobs that were unfinished at that time or had recently finished. " +
  "Jobs that finished earlier appear in the current list.";

export function jobsThen(
  state: State,
  query: ListQuery & { readonly [Flag in "preview" | "values"]?: boolean | undefined },
  wall: number,
): ListPage<JobView> {
  const listing = readJobsListing(query, wall);
  if (query.preview || query.values || listing.terms.some(({ field }) => field === "error")) {
    throw new SkeinError("bad_request", "Past states do not include job inputs or errors.", {
      hint: "Omit either the point in time, or `preview`, `values` and the `error` filter term.",
    });
  }
  const all = listing.terms.map((term) => withWholeIds(state, term));
  const { terms, states } = splitStates(all, jobStates);
  const sign = query.sort === "created" ? 1 : -1;
  const fits = testOfTerms(terms);
  const isAfter = ({ number }: ScannedJob, position: string) =>
    (number - Number(position)) * sign > 0;
  const { position, limit } = listing;
  // One job beyond the page tells that there is another page. The others are only counted.
  const first: ScannedJob[] = [];
  let total = 0;
  for (const job of state.jobs.scan({ newestFirst: sign < 0 })) {
    if (!states.includes(jobStateOf(job)) || !fits(job)) continue;
    total++;
    if (first.length <= limit && (position === undefined || isAfter(job, position)))
      first.push(job);
  }
  const view = (job: ScannedJob) => currentView(state, wholeJob(job));
  const positionOf = ({ number }: ScannedJob) => String(number);
  const page = { ...pageOf(first, listing, { isAfter, positionOf, view }), total };
  const isAnyRetired = state.jobs.size < state.nextJob - 1;
  return isAnyRetired && states.some(isEndState) ? { ...page, partial: leftOut } : page;
}

function withWholeIds(state: State, term: Term): Term {
  if (term.kind !== "is" || term.field !== "parent") return term;
  const values = term.values.map((ref) => (wholeId.test(ref) ? ref : jobThen(state, ref).id));
  return { ...term, values };
}
