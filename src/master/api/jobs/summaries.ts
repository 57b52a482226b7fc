// GET /v1/jobs:counts, /v1/jobs:errors and /v1/queues:activity: what the archive can say about many jobs at once.

import { jobStateOf } from "../../../core/explain/job-status.ts";
import { workInQueue } from "../../../core/jobs/phases.ts";
import type { State } from "../../../core/state.ts";
import { isTerm } from "../../../protocol/filter-fields.ts";
import { fieldIs, parseFilter, type Term } from "../../../protocol/filter.ts";
import { endStates, jobStates, type JobState } from "../../../protocol/model.ts";
import type { JobCountsView, JobErrorsView } from "../../../protocol/summary-views.ts";
import type { QueueActivityView } from "../../../protocol/summary-views.ts";
import { count } from "../../../text/format.ts";
import { readState } from "../../deciding/loop/propose.ts";
import { jobQueues } from "../../health/metrics/series.ts";
import type { ApiContext, Call, LinkedCall } from "../http/handler.ts";
import { indexedJobs } from "./indexed-jobs.ts";
import { countLive, inSlices } from "./search-state.ts";
import { liveStates, ofArchive, resolveTerms } from "./filter-terms.ts";
import { splitStates } from "./filter-terms.ts";
import { statesByKind } from "./search-state.ts";
import { lackingPart } from "./lookup.ts";

/** The failed jobs that one request groups. They take the archive's thread tens of milliseconds. */
const scanMax = 10_000;
const queuesMax = 200;
/** Up to this many unfinished jobs are found by the archive instead of a scan. */
const lookUpMax = 1_000;

const notReplaced = { ...fieldIs("replaced", "true"), not: true };

export async function handleJobCounts(
  context: ApiContext,
  { query }: LinkedCall<"jobCounts">,
): Promise<JobCountsView> {
  const { master } = context;
  const { terms, states } = await readFilter(context, query.filter);
  const ended = ofArchive(terms, states);
  // Millions of jobs may wait, so the archive counts those if it can, and the loop matches only the others.
  const isKnown = ended.terms.length === terms.length && master.archive.lacks.length === 0;
  const byKind = await readState(master, (state) => statesByKind(state, terms));
  // A count by kinds costs less than a second round trip.
  const [stored, unreplaced] = await context.searches.run(() =>
    Promise.all([
      master.archive.jobCounts(ended.terms),
      byKind && master.archive.jobCounts([...ended.terms, notReplaced]),
    ]),
  );
  const isFew = isKnown && stored.unfinished <= lookUpMax;
  const among = byKind ? undefined : await (isFew ? fewJobs : indexedJobs)(context, terms);
  const counts = {
    open: 0,
    waiting: 0,
    running: 0,
    succeeded: 0,
    failed: 0,
    cancelled: 0,
    ...byKind,
  };
  if (!byKind) {
    const visited: readonly JobState[] = isKnown ? ["open", "running"] : liveStates;
    for await (const found of inSlices(context, { terms, states: visited, among }, jobStateOf))
      for (const state of found) counts[state]++;
  }
  const phases = query.phases && (await countLive(context, { terms, states, among }));
  if (isKnown && !byKind)
    counts.waiting = Math.max(0, stored.unfinished - counts.open - counts.running);
  for (const state of endStates) counts[state] = ended.states.includes(state) ? stored[state] : 0;
  for (const state of jobStates) if (!states.includes(state)) counts[state] = 0;
  const total = jobStates.reduce((sum, state) => sum + counts[state], 0);
  const stillFailed = unreplaced
    ? Math.min(counts.failed, unreplaced.failed)
    : await countStillFailed(context, ended.terms, counts.failed);
  return { total, states: counts, stillFailed, ...(phases && { phases }) };
}

/** Counts the `failed` jobs that match the terms and that no retry has replaced (I20). */
export async function countStillFailed(
  { master, searches }: ApiContext,
  terms: readonly Term[],
  failed: number,
): Promise<number> {
  if (failed === 0) return 0;
  const counts = await searches.run(() => master.archive.jobCounts([...terms, notReplaced]));
  return Math.min(failed, counts.failed);
}

/** A page repeats its counts, so they must not scan millions of waiting jobs to find a few. */
async function fewJobs({ master, searches }: ApiContext, terms: readonly Term[]) {
  const query = { terms, states: ["unfinished"], order: "newest", limit: lookUpMax } as const;
  const { items } = await searches.run(() => master.archive.jobs(query));
  return items.map(({ number }) => number).sort((a, b) => a - b);
}

export async function handleJobErrors(
  context: ApiContext,
  { query }: Call<"jobErrors">,
): Promise<JobErrorsView> {
  const { archive } = context.master;
  const filter = await readFilter(context, query.filter);
  const { terms, states } = ofArchive(filter.terms, filter.states);
  if (!states.includes("failed")) return { groups: [], total: 0, looked: 0, partial: null };
  const { groups, total, looked, cancelled } = await context.searches.run(() =>
    archive.jobErrors(terms, scanMax),
  );
  const grouped = groups.reduce((sum, group) => sum + group.count, 0);
  const partial = [
    looked < total &&
      `Only the newest ${count(looked)} of ${count(total)} failed jobs were examined.`,
    grouped < looked && `Only the ${groups.length} largest groups are shown.`,
    lackingPart(archive),
  ].filter(Boolean);
  return {
    groups: groups.map(({ failure: { task, ...failure }, newest, count: jobs, messages }) => ({
      ...failure,
      messages,
      count: jobs,
      filter: isTerm("error", failure.group),
      newest: { job: newest.id, task, at: new Date(newest.ended).toISOString() },
    })),
    total,
    looked,
    ...(cancelled && { cancelled }),
    partial: partial.join(" ") || null,
  };
}

async function readFilter(context: ApiContext, filter: string | undefined) {
  const terms = parseFilter("jobs", filter, context.clock.wall());
  return splitStates(await resolveTerms(context, terms), jobStates);
}

export async function handleQueueActivity(
  context: ApiContext,
  { query }: Call<"queueActivity">,
): Promise<QueueActivityView> {
  const { master, clock, searches } = context;
  const namesOf = (state: State) => jobQueues(state).map(({ name }) => name);
  const named = query.queues?.split(",") ?? (await readState(master, namesOf)).sort();
  const all = [...new Set(named)];
  const queues = all.slice(0, queuesMax);
  const found = await searches.run(() =>
    master.archive.queueActivity({ queues, span: query.span, now: clock.wall() }),
  );
  const counted: QueueActivityView["items"] = [];
  for (const one of found) {
    const terms = [fieldIs("queue", one.queue)];
    counted.push({
      ...one,
      stillFailed: await countStillFailed(context, terms, one.totals.failed),
    });
  }
  // The current step may have no sample yet.
  const items = await readState(master, (state) =>
    counted.map((one) => ({
      ...one,
      ready: one.ready.with(-1, workInQueue(state, one.queue).tasks.ready),
    })),
  );
  const left = `Only the first ${queues.length} of ${count(all.length)} queues are shown. Request the others in ?queues=.`;
  return { items, partial: queues.length < all.length ? left : null };
}
