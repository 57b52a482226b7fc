// GET /v1/jobs: jobs ordered by number. The archive has every job and the final state of those that ended.
// Only the state knows whether an unfinished job is open, waiting or running.

import { setImmediate } from "node:timers/promises";
import { labelsOf } from "../../../core/jobs/kinds.ts";
import { jobsInPhase, noPhaseCounts, phaseOf } from "../../../core/jobs/phases.ts";
import { findUnderway } from "../../../core/jobs/underway.ts";
import { jobStateOf } from "../../../core/explain/job-status.ts";
import { heldTasksOf } from "../../../core/flows/held.ts";
import { bitOfKind, isBeyond, pageOf, type ScanOrder } from "../../../core/packing/job-table.ts";
import { isChild, isPacked, mayHaveLabel, mayHaveValue } from "../../../core/packing/scanned.ts";
import { mayMention, taskCountOf, wholeJob, type JobTest } from "../../../core/packing/scanned.ts";
import { startedRows } from "../../../core/packing/started.ts";
import type { JobSettings, Kind, ScannedJob, State } from "../../../core/state.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { fieldIs, holds, labelOf, type FieldValue, type Term } from "../../../protocol/filter.ts";
import { labelPrefix } from "../../../protocol/filter-fields.ts";
import { limits } from "../../../protocol/limits.ts";
import { endStates, isEndState, jobPhases, jobStates } from "../../../protocol/model.ts";
import type { EndState, JobPhase, JobState, PhaseCounts } from "../../../protocol/model.ts";
import { count } from "../../../text/format.ts";
import type { JobView } from "../../../protocol/views.ts";
import type { JobsPage, JobsQuery } from "../../storage/archive/archive.ts";
import { checkErrorGroup } from "../../storage/archive/job-summaries.ts";
import { isTrait, searchWords, traitsOf } from "../../storage/archive/job-traits.ts";
import { readState } from "../../deciding/loop/propose.ts";
import type { ApiContext, LinkedCall } from "../http/handler.ts";
import { readListing, type Listing, type ListPage, type ListQuery } from "../http/list-query.ts";
import { indexedJobs } from "./indexed-jobs.ts";
import { findJob, readJob, type CurrentHead } from "./lookup.ts";
import { withPreviews, withValues } from "./previews.ts";
import { currentView, viewOfRow } from "./view.ts";
import { appOfJob } from "../../../core/apps/scope.ts";

export const liveStates = jobStates.filter((state) => !isEndState(state));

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

/** What a bulk change needs to know of a job. */
export type Match = Pick<
  JobView,
  "id" | "number" | "task" | "tasks" | "by" | "callerId" | "retriedBy"
> & {
  /** Its phase, or else how it has ended. */
  readonly stage: JobPhase | JobState | undefined;
  /** It is a child, an undo or a retry. The manual retry of a child belongs to its original's parent. */
  readonly mayHaveParent?: boolean;
  /** These, and the one above, are set only if it has ended. */
  readonly concurrencyKey?: string | undefined;
  readonly tenant?: string | undefined;
  /** It has failed, and was then cancelled. */
  readonly isCancelledLate?: boolean | undefined;
  readonly isOrdered?: boolean | undefined;
  /** It had no retry when it was found, which the row of a named job shows. */
  readonly isUnretried?: boolean;
  /** Its size, if it was found in the archive. */
  readonly bytes?: number | undefined;
};

export interface MatchRange {
  /** The highest number of a job. */
  readonly upTo?: number | undefined;
  /** Selects the jobs with a higher number, oldest first. Without it, the newest comes first. */
  readonly after?: number | undefined;
  readonly limit?: number | undefined;
}

export function orderOf({ after }: MatchRange): (a: Match, b: Match) => number {
  return (a, b) => (after === undefined ? b.number - a.number : a.number - b.number);
}

/** The jobs that one read of the archive returns to `matchingJobs`. */
const matchesAtOnce = 4_000;

/**
 * Returns the jobs that match. Without a limit, that is all of them.
 * @throws SkeinError `too_large` if too many of those are unfinished
 */
export async function matchingJobs(
  context: ApiContext,
  filter: readonly Term[],
  only: readonly JobState[],
  {
    upTo = Number.MAX_SAFE_INTEGER - 1,
    after,
    limit = Infinity,
    where,
  }: MatchRange & Pick<Among, "where"> = {},
): Promise<Match[]> {
  const { master } = context;
  const { terms, states } = splitStates(await resolveTerms(context, filter), only);
  const order = after === undefined ? "newest" : "oldest";
  const among = states.some((one) => !isEndState(one))
    ? await indexedJobs(context, terms)
    : undefined;
  const asked = { terms, order, beyond: after ?? upTo + 1, among, where } as const;
  const page = { ...asked, limit: Math.min(limit, limits.bulkJobsMax + 1) };
  const live = await livePage(context, page, states, (job) => {
    const { id, number, kind } = job;
    const { task, by } = kind.spec;
    const callerId = job.callerId || undefined;
    return { id, number, task, tasks: taskCountOf(job), by, callerId, stage: phaseOf(job) };
  });
  if (live.length > limits.bulkJobsMax) throw tooMany();
  // A job that ends meanwhile is in the archive too.
  const found = new Map<number, Match>(live.map((job) => [job.number, job]));
  const atOnce = Math.min(limit, matchesAtOnce);
  const ended = { ...ofArchive(terms, states), order, limit: atOnce } as const;
  for (let { beyond } = asked; ended.states.length > 0;) {
    const items = await master.archive.jobHeads({ ...ended, beyond });
    for (const head of items) {
      found.set(head.number, matchOf(head));
      beyond = head.number;
    }
    if (items.length < matchesAtOnce || found.size >= live.length + limit) break;
  }
  const inRange = [...found.values()].filter(({ number }) => number <= upTo);
  return inRange.sort(orderOf({ after })).slice(0, limit);
}

function tooMany(): SkeinError {
  const message = `The filter matches more than ${count(limits.bulkJobsMax)} unfinished jobs, which is too many for one request. Nothing was changed.`;
  return new SkeinError("too_large", message, {
    hint: "Use the `skein job` command of this release, which works in parts. Or pass `limit`, and then each response's `next` as `upTo`.",
  });
}

export function matchOf(head: CurrentHead): Match {
  const { id, number, task, tasks, by, callerId, retriedBy, phase, state } = head;
  if (state === null) return { id, number, task, tasks, by, callerId, stage: phase };
  const mayHaveParent = Boolean(head.childOf ?? head.undoOf ?? head.retryOf);
  const { concurrencyKey, isOrdered, tenant, isCancelledLate, bytes } = head;
  // Only the archive, which alone knows the size, marks a replaced job.
  const isMarked = bytes !== undefined && head.code === "app" && tasks === 1;
  const isUnretried = isMarked && !retriedBy && !head.replacedBy;
  // oxfmt-ignore
  return {
    id, number, task, tasks, by, callerId, retriedBy, stage: state,
    mayHaveParent, concurrencyKey, isOrdered, tenant, isCancelledLate, isUnretried, bytes,
  };
}

export function readJobsListing(query: ListQuery, wall: number): Listing {
  return readListing(query, { resource: "jobs", wall, position: /^\d{1,15}$/ });
}

export const wholeId = /^[0-9a-f]{16}$/;

/**
 * Brings `parent`, `undoOf`, `child`, `retried` and `replaced` into the form that the archive indexes.
 * @throws SkeinError `not_found` or `ambiguous` for a prefix that does not name one job
 */
export async function resolveTerms(context: ApiContext, terms: readonly Term[]): Promise<Term[]> {
  const resolved: Term[] = [];
  for (const term of terms) {
    if (term.kind === "is" && term.field === "error") term.values.forEach(checkErrorGroup);
    if (term.kind === "is" && (term.field === "parent" || term.field === "undoOf")) {
      const values = await Promise.all(term.values.map((ref) => idOf(context, ref)));
      resolved.push({ ...term, values });
    } else if (["child", "retried", "replaced"].includes(term.field)) {
      const isTrue = fieldIs(term.field, "true");
      if (!holds([term], () => "false")) resolved.push(isTrue);
      if (!holds([term], () => "true")) resolved.push({ ...isTrue, not: true });
    } else resolved.push(term);
  }
  return resolved;
}

/** A whole id is not looked up, because the archive may have children whose parent it has pruned. */
async function idOf(context: ApiContext, ref: string): Promise<string> {
  if (wholeId.test(ref)) return ref;
  const id = (job: { readonly id: string }) => job.id;
  return readJob(context, await findJob(context, ref), id, id);
}

/**
 * Splits a filter into the states that it allows and its remaining terms. A `state` term that names a phase allows
 * all unfinished states, and so it also remains.
 */
export function splitStates(
  all: readonly Term[],
  only: readonly JobState[],
): { readonly terms: readonly Term[]; readonly states: readonly JobState[] } {
  const onState = all.filter(({ field }) => field === "state");
  const onPhase = onState.filter((term) => names(term, jobPhases));
  const allows = (term: Term, state: JobState) =>
    (onPhase.includes(term) && !isEndState(state)) || holds([term], () => stateWords(state));
  return {
    terms: all.filter((term) => term.field !== "state" || onPhase.includes(term)),
    states: only.filter((state) => onState.every((term) => allows(term, state))),
  };
}

export function names(term: Term, words: readonly string[]): boolean {
  return term.kind === "is" && term.values.some((value) => words.includes(value));
}

/** The values of `state:` that match a job. `running` and `open` mean the phase, because that is what a list shows. */
function stateWords(state: JobState, phase?: JobPhase): string[] {
  if (isEndState(state)) return [state];
  return ["unfinished", ...(phase ? [phase] : []), ...(state === "waiting" ? [state] : [])];
}

interface JobMatches {
  readonly items: readonly JobView[];
  readonly total: number;
}

type StatelessQuery = Omit<JobsQuery, "states">;

interface Among {
  /** The numbers of the only jobs that can match, oldest first. */
  readonly among?: readonly number[] | undefined;
  /** A condition that no term expresses. */
  readonly where?: JobTest | undefined;
}

type LiveQuery = StatelessQuery & Among;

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

/** The part of a filter that is for ended jobs. Such a job never asks and has no phase, and only the state knows these. */
export function ofArchive(terms: readonly Term[], states: readonly JobState[]) {
  const onLive = terms.filter(({ field }) => field === "asks" || field === "phase");
  const mayBeEnded = holds(onLive, (field) => (field === "asks" ? "false" : undefined));
  return {
    terms: terms.filter((term) => term.field !== "state" && !onLive.includes(term)),
    states: endStates.filter((state) => states.includes(state) && mayBeEnded),
  };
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

/** Counts the unfinished jobs that match. It visits them only if the filter needs more than their kinds. */
export async function countLive(context: ApiContext, search: Search): Promise<PhaseCounts> {
  const { terms, states } = search;
  if (terms.every(isOnKindOrPhase) && liveStates.every((one) => states.includes(one)))
    return readState(context.master, (state) => countKinds(state, terms));
  const counts = noPhaseCounts();
  for await (const phases of inSlices(context, search, phaseOf))
    for (const phase of phases) if (phase) counts[phase]++;
  return counts;
}

/** Stops at the end of the page, so the jobs after it are not visited. */
async function livePage<T>(
  context: ApiContext,
  { order, ...rest }: LiveQuery,
  states: readonly JobState[],
  select: (job: ScannedJob, state: State) => T,
): Promise<T[]> {
  const search = { ...rest, states, newestFirst: order === "newest" };
  return (await Array.fromAsync(inSlices(context, search, select))).flat();
}

interface Search extends Pick<ScanOrder, "newestFirst" | "beyond">, Among {
  readonly terms: readonly Term[];
  readonly states: readonly JobState[];
  readonly limit?: number;
}

/** The pages of packed jobs that one turn of the event loop reads. */
const pagesAtOnce = 128;

/**
 * Yields what `select` says of the unfinished jobs that match, by default oldest first. A scan of a backlog takes several
 * turns, so it sees each job at most once, but not all at the same moment.
 */
export async function* inSlices<T>(
  { master }: ApiContext,
  search: Search,
  select: (job: ScannedJob, state: State) => T,
): AsyncGenerator<T[]> {
  const readSlice = (state: State, beyond: number | undefined, limit: number) => {
    const { fits, candidates } = matcherOf(state, { ...search, beyond });
    const seen: T[] = [];
    const pages = new Set<number>();
    let last = 0;
    for (const job of candidates) {
      if (isPacked(job) && pages.add(pageOf(job.number)).size > pagesAtOnce) return { seen, last };
      last = job.number;
      if (fits(job) && search.where?.(job) !== false && seen.push(select(job, state)) === limit)
        break;
    }
    return { seen };
  };
  for (let { beyond, limit = Infinity } = search; limit > 0; await setImmediate()) {
    const { seen, last } = await readState(master, (state) => readSlice(state, beyond, limit));
    yield seen;
    if (last === undefined) return;
    [beyond, limit] = [last, limit - seen.length];
  }
}

/** Millions of jobs may wait, so the usual terms are evaluated once for each phase and each kind. */
function matcherOf(state: State, search: Search) {
  const { terms, states } = search;
  const onPhase = terms.filter(isOnPhase);
  const onKind = terms.filter(({ field }) => kindFields.has(field));
  const others = terms.filter((term) => !onPhase.includes(term) && !onKind.includes(term));
  // A phase without any job of these kinds is not searched.
  const counts = countKinds(state, [...onPhase, ...onKind]);
  const phases = jobPhases.filter((phase) => counts[phase] > 0);
  const [fitsKind, fitsOthers] = [testOfTerms(onKind), testOfTerms(others)];
  const kinds = new Map<Kind, boolean>();
  // This spares the jobs of other kinds a visit to their tasks, which is most of the cost of a scan.
  const mayFit = (job: ScannedJob) =>
    fitsKind(job) &&
    phases.some((one) => jobsInPhase(job.kind, one, false) + jobsInPhase(job.kind, one, true) > 0);
  const fits = (job: ScannedJob) => {
    const { kind } = job;
    let isOfKind = kinds.get(kind);
    if (isOfKind === undefined) kinds.set(kind, (isOfKind = mayFit(job)));
    const phase = isOfKind && phaseOf(job);
    if (!phase || !phases.includes(phase) || !states.includes(jobStateOf(job))) return false;
    return others.length === 0 || fitsOthers(job);
  };
  const onState = terms.filter(({ field }) => field === "state");
  const allows = (one: JobState, phase: JobPhase) =>
    states.includes(one) &&
    !underwayPhases.has(phase) &&
    holds(onState, () => stateWords(one, phase));
  const mayWait = phases.some((phase) => allows("waiting", phase));
  const started = countKinds(state, [...onPhase, ...onKind], startedRows.bind(null, state));
  const packed = phases.filter(
    (phase) => allows("waiting", phase) || (allows("running", phase) && started[phase] > 0),
  );
  let kindBits = 0;
  for (const kind of packed.length > 0 ? state.kinds.byNumber.values() : [])
    if (holds(onKind, (field) => kindFields.get(field)?.(kind.spec))) kindBits |= bitOfKind(kind);
  const rows = { packed, started: !mayWait, kinds: kindBits };
  return { fits, candidates: candidatesIn(state, search, rows) };
}

function* candidatesIn(
  state: State,
  { among, newestFirst = false, beyond }: Search,
  rows: Required<Pick<ScanOrder, "packed" | "started" | "kinds">>,
): Generator<ScannedJob> {
  const order = { newestFirst, beyond };
  if (among) {
    for (const number of newestFirst ? among.toReversed() : among) {
      const job = isBeyond({ number }, order) && state.jobs.peek(number);
      if (job) yield job;
    }
  } else if (rows.packed.length > 0) yield* state.jobs.scan({ ...order, ...rows });
  else {
    const underway = findUnderway(state, (job) => isBeyond(job, order));
    yield* newestFirst ? underway.reverse() : underway;
  }
}

/** All jobs in these phases are in `state.underway`. */
const underwayPhases = new Set<JobPhase>(["running", "held", "parked", "open"]);

/** Counts the unfinished jobs by state, and visits only those under way. Undefined if the filter needs more than kinds. */
export function statesByKind(state: State, terms: readonly Term[]) {
  if (!terms.every(isOnKindOrPhase)) return undefined;
  const sum = (counts: PhaseCounts) => jobPhases.reduce((all, phase) => all + counts[phase], 0);
  const counts = { open: 0, running: sum(countKinds(state, terms, startedRows.bind(null, state))) };
  const fits = testOfTerms(terms);
  for (const job of state.underway) {
    const own = jobStateOf(job);
    if ((own === "open" || own === "running") && fits(job)) counts[own]++;
  }
  return { ...counts, waiting: sum(countKinds(state, terms)) - counts.open - counts.running };
}

function isOnKindOrPhase(term: Term): boolean {
  return kindFields.has(term.field) || term.field === "child" || isOnPhase(term);
}

function countKinds({ kinds }: State, terms: readonly Term[], jobsIn = jobsInPhase): PhaseCounts {
  const counts = noPhaseCounts();
  for (const kind of [...kinds.byNumber.values(), ...kinds.unnumbered.values()]) {
    for (const phase of jobPhases) {
      for (const areChildren of [false, true]) {
        const jobs = jobsIn(kind, phase, areChildren);
        if (jobs === 0) continue;
        const own: Record<string, FieldValue> = { ...inPhase(phase), child: String(areChildren) };
        if (holds(terms, (field) => own[field] ?? kindFields.get(field)?.(kind.spec)))
          counts[phase] += jobs;
      }
    }
  }
  return counts;
}

/** Whether the term matches either all jobs of a phase or none. */
function isOnPhase(term: Term): boolean {
  if (term.field === "state") return !names(term, ["waiting"]);
  return ["phase", "retried", "replaced"].includes(term.field);
}

function inPhase(phase: JobPhase): Record<string, FieldValue> {
  return { phase, state: ["unfinished", phase], retried: "false", replaced: "false" };
}

/** The fields that have the same value in all jobs of a kind. */
const kindFields = new Map<string, (spec: JobSettings) => FieldValue>([
  ["queue", ({ queue }) => queue],
  ["task", ({ task }) => task],
  ["by", ({ by }) => by],
  ["app", appOfJob],
]);

/** Returns a test of whether a job in the state matches the terms. */
export function testOfTerms(terms: readonly Term[]): JobTest {
  const tests = terms.map((term): JobTest => {
    if (term.field === "state") return testOfState(term);
    const hints = hintsOf(term);
    return (job) =>
      hints?.some((mayHave) => mayHave(job)) === false
        ? term.not
        : holds([term], (field) => valueOf(job, field));
  });
  return (job) => tests.every((test) => test(job));
}

/** It is evaluated once for each state and phase, not for each of millions of jobs. */
function testOfState(term: Term): JobTest {
  const phasesIn = (state: JobState) =>
    [undefined, ...jobPhases].filter((phase) => holds([term], () => stateWords(state, phase)));
  const fitting = new Map(jobStates.map((state) => [state, phasesIn(state)]));
  return (job) => fitting.get(jobStateOf(job))?.includes(phaseOf(job)) === true;
}

/** One test per value. They rule out most jobs without parsing, which would hold up the loop when millions wait. */
function hintsOf(term: Term): JobTest[] | undefined {
  if (term.kind !== "is") return undefined;
  const { field, values } = term;
  if (field === "callerId") return values.map(mayMention);
  if (field === "search") return values.map(mayHaveWord);
  if (field.startsWith(labelPrefix)) return values.map(mayHaveLabel);
  return isTrait(field) && field !== "child" ? values.map(mayHaveValue) : undefined;
}

/** A short word occurs in most random ids, so a mention alone would leave most rows to be parsed. */
function mayHaveWord(word: string): JobTest {
  // In a row, the test for a label also finds a tenant.
  const [mayBeValue, mayBeId] = [mayHaveLabel(word), mayMention(word)];
  return (job) =>
    mayBeValue(job) ||
    (!isPacked(job) && job.spec.tenant === word) ||
    (mayBeId(job) && (job.callerId === word || job.id.startsWith(word)));
}

function valueOf(job: ScannedJob, field: string): FieldValue {
  if (field === "child") return String(isChild(job));
  const ofKind = kindFields.get(field);
  if (ofKind) return ofKind(job.kind.spec);
  if (field === "callerId") return job.callerId || undefined;
  if (isTrait(field)) return traitsOf(job.spec)[field];
  if (field === "search") return searchWords(job, labelsOf(job));
  if (field === "phase") return phaseOf(job);
  if (field === "retried" || field === "replaced") return String(job.retriedBy !== undefined);
  if (field === "asks") return String(heldTasksOf(job) !== undefined);
  if (field.startsWith(labelPrefix)) return labelOf(labelsOf(job), field);
  return { created: job.createdWall, ended: job.ended === "" ? null : job.endedWall }[field];
}
