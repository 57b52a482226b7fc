// Searches and counts the unfinished jobs in the state. Millions may wait, so a term is evaluated once per kind and phase
// where that is possible, and a scan yields to the event loop between slices.

import { setImmediate } from "node:timers/promises";
import { labelsOf } from "../../../core/jobs/kinds.ts";
import { jobsInPhase, noPhaseCounts, phaseOf } from "../../../core/jobs/phases.ts";
import { findUnderway } from "../../../core/jobs/underway.ts";
import { jobStateOf } from "../../../core/explain/job-status.ts";
import { heldTasksOf } from "../../../core/flows/held.ts";
import { bitOfKind, isBeyond, pageOf, type ScanOrder } from "../../../core/packing/job-table.ts";
import { isChild, isPacked, mayHaveLabel, mayHaveValue } from "../../../core/packing/scanned.ts";
import { mayMention, type JobTest } from "../../../core/packing/scanned.ts";
import { startedRows } from "../../../core/packing/started.ts";
import type { JobSettings, Kind, ScannedJob, State } from "../../../core/state.ts";
import { holds, labelOf, type FieldValue, type Term } from "../../../protocol/filter.ts";
import { labelPrefix } from "../../../protocol/filter-fields.ts";
import { jobPhases, jobStates } from "../../../protocol/model.ts";
import type { JobPhase, JobState, PhaseCounts } from "../../../protocol/model.ts";
import type { JobsQuery } from "../../storage/archive/archive.ts";
import { isTrait, searchWords, traitsOf } from "../../storage/archive/job-traits.ts";
import { readState } from "../../deciding/loop/propose.ts";
import type { ApiContext } from "../http/handler.ts";
import { appOfJob } from "../../../core/apps/scope.ts";
import { liveStates, names, stateWords } from "./filter-terms.ts";

export type StatelessQuery = Omit<JobsQuery, "states">;

export interface Among {
  /** The numbers of the only jobs that can match, oldest first. */
  readonly among?: readonly number[] | undefined;
  /** A condition that no term expresses. */
  readonly where?: JobTest | undefined;
}

export type LiveQuery = StatelessQuery & Among;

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
export async function livePage<T>(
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
 * Yields the result of `select` for the unfinished jobs that match, by default oldest first. A scan of a backlog takes
 * several turns, so it sees each job at most once, but does not see a consistent snapshot.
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
  // This avoids visiting the tasks of jobs of other kinds, which is most of the cost of a scan.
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
