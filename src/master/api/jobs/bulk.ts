// POST /v1/jobs:cancel, and what it shares with the other changes of all jobs that match a filter. The jobs are listed once,
// checked against the expected count, and then changed a part at a time. The jobs of a part are changed concurrently,
// so they share archive reads and journal batches. There is no rollback: the response names each failure, and the request
// can be repeated.
//
// For a submitter, the filter matches only its own jobs.
// That holds for named jobs too, so that a person's "cancel everything" spares the app. The note counts the others.
// The jobs of services never match, so that a script that cancels everything keeps working beside them.

import { setImmediate } from "node:timers/promises";
import { isStopping, type JobTest } from "../../../core/packing/scanned.ts";
import { jobsAbove } from "../../../core/settling/settled.ts";
import type { State } from "../../../core/state.ts";
import type { RowKind } from "../../../journal/postgres/outbox.ts";
import { mapLimited } from "../../../lib/map-limited.ts";
import { whom } from "../../../display/whom.ts";
import { may } from "../../../protocol/access/may.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { fieldIs, holds, parseFilter, type IsTerm, type Term } from "../../../protocol/filter.ts";
import { limits } from "../../../protocol/limits.ts";
import { servicesQueue } from "../../../protocol/model/services.ts";
import { fullStorage } from "../../health/alerts/full-storage.ts";
import { plural } from "../../../text/format.ts";
import type { JobView } from "../../../protocol/views.ts";
import { isAmong, type Bearer } from "../../access/bearer.ts";
import { countSelectedRows } from "../../controllers/erasure/outbox-rows.ts";
import { readState } from "../../deciding/loop/propose.ts";
import { loadHeadsAbove } from "../../lineage/load.ts";
import type { ApiContext, Call } from "../http/handler.ts";
import type { ListPage } from "../http/list-query.ts";
import { BulkTry } from "../resends/bulk-try.ts";
import { listJobs } from "./list.ts";
import { liveStates, names } from "./filter-terms.ts";
import { matchingJobs, orderOf, type Match, type MatchRange } from "./matching-jobs.ts";
import { cancel } from "./cancel.ts";
import { currentHead, isNotFound } from "./lookup.ts";
import { requireOwner } from "./owner.ts";
import { undoneName } from "../../../protocol/apps/undos.ts";
import type { BulkItem, BulkView } from "../../../protocol/routes/bulk-view.ts";

/**
 * The number of jobs that are changed concurrently. Other callers wait while all of them pass through one stage. If this
 * were smaller than a client's part, the reads for the later jobs would wait while the archive writes the earlier jobs.
 */
export const partJobs = 1_000;

/**
 * Limits the cancels per batch. A follower's cursor advances by entire batches, so a follower that is disconnected
 * receives all job ends of a batch again (E5).
 */
const cancelsAtOnce = 500;

/** A kind of job that a change applies to. */
export interface Eligible {
  readonly states: readonly JobView["state"][];
  readonly terms: readonly Term[];
  /** These jobs are unfinished, but a filter on `ended` treats them as if they had just ended. */
  readonly endsNow?: boolean;
  /** A further condition on unfinished jobs. */
  readonly where?: JobTest;
}

interface Candidates {
  readonly eligible: readonly Eligible[];
  /** Removes the ineligible jobs, for conditions that filter terms cannot express. */
  readonly narrow?: (jobs: readonly Match[]) => readonly Match[] | Promise<readonly Match[]>;
}

interface Selection extends MatchRange {
  readonly filter: string;
  readonly dryRun?: boolean;
}

interface Selected {
  readonly fitting: readonly Match[];
  readonly note: string | undefined;
  /**
   * `upTo` is the number of the newest job that was examined. With a limit, `next` and `after` are the `upTo` and `after`
   * that select the remaining jobs.
   */
  readonly upTo: number;
  readonly next: number | undefined;
  readonly after?: number | undefined;
}

export async function handleCancelJobs(
  context: ApiContext,
  call: Call<"cancelJobs">,
): Promise<BulkView> {
  const { bearer: actor, body } = call;
  // The caller may have just committed one of the jobs that it means. But while storage is full, the outbox may be
  // unable to drain until this cancel has made room.
  const isFull = fullStorage(context.master) !== undefined;
  if (body.upTo === undefined && !isFull) await context.master.committedJobs?.catchUp();
  const thisTry = new BulkTry(context, call);
  const unfinished = [{ states: liveStates, terms: [] }];
  const failed = { states: ["failed"], terms: [fieldIs("replaced", "false")] } as const;
  // Released scripts expect any other filter to match only unfinished jobs.
  const takesFailed = namesValue(context, body.filter, "state", "failed");
  const eligible = takesFailed ? [...unfinished, failed] : unfinished;
  let spared = 0;
  const narrow = async (jobs: readonly Match[]) => {
    const open = jobs.filter(({ isCancelledLate }) => !isCancelledLate);
    const rest = await withoutUndos(context, open);
    // A client repeats the cancel of a selection until nothing matches, so jobs that are already stopping are not
    // reported again.
    if (body.skipCleanup) return withoutStopping(context, actor, rest);
    spared = open.length - rest.length;
    return rest;
  };
  // The dry run has already returned the notes that cover all parts.
  const isPart = body.limit !== undefined && !body.dryRun;
  const skipsRows = isPart || (body.skipCleanup && body.limit !== undefined);
  // The rows come first, so that one that becomes a job meanwhile is found in either form.
  const missedRows = skipsRows
    ? undefined
    : await rowsLeft(context, actor, body.filter, isFull ? "pending" : "retried");
  const rows = missedRows === undefined ? undefined : rowsError(missedRows);
  // This is the dry run with which a client ends the cancel of a selection, so its jobs are cancelled by now.
  if (rows && body.skipCleanup && body.dryRun) throw rows;
  const selected = await fittingJobs(context, actor, body, { eligible, narrow }, thisTry);
  const { fitting, upTo, next } = selected;
  const left = takesFailed || isPart ? 0 : await countOwn(context, actor, body.filter, failed);
  const ofRows = rows && `${rows.message} ${rows.hint}`;
  const note = joined(selected.note, leftFailed(left), sparedUndos(spared), ofRows);
  if (body.dryRun)
    return { ...planned(await withTenants(context, fitting)), note, missedRows, upTo, next };
  const cancelOne = async ({ number: job }: Match) => {
    await cancel(context, { job, actor, said: body.reason }).catch((error: unknown) => {
      // The job has ended, and has left the state or was deleted.
      if (!isNotFound(error)) throw error;
    });
    return {};
  };
  const cancelAll = (jobs: readonly Match[]) => changeAll(jobs, cancelOne, cancelsAtOnce);
  const view = await thisTry.changeOnce(fitting, next, cancelAll);
  if (isPart) return view;
  // The cancel itself has started the undos.
  const submitted = { eligible: unfinished, narrow: withoutUndos.bind(null, context) };
  const [newest] = fitting;
  const since = { filter: body.filter, after: newest?.number, limit: limits.bulkJobsMax };
  const later = newest
    ? (await fittingJobs(context, actor, since, submitted)).fitting.toReversed()
    : [];
  return { ...view, note: joined(note, stillComing(later)), missedRows };
}

/** A row that the leader has refused, or has not read because it is full, would otherwise run after its cancel has reported success. */
async function rowsLeft(
  { master, clock }: ApiContext,
  actor: Bearer,
  filter: string,
  kind: RowKind,
) {
  const terms = [...parseFilter("jobs", filter, clock.wall()), ...ownTerms(actor)];
  return (await countSelectedRows(master, terms, kind, clock.wall())) || undefined;
}

function rowsError(rows: number): SkeinError {
  const message = `The cancel does not reach ${plural(rows, "matching row")} of the outbox, which the leader has not accepted yet.`;
  const hint = "Delete such rows from the table `outbox`, or cancel again once they are jobs.";
  return new SkeinError("conflict", message, { hint });
}

export function isUndo({ task }: Pick<Match, "task">): boolean {
  return undoneName(task) !== undefined;
}

/**
 * Drops the undos and the jobs below them, in any state (I19). They have the tenant and the labels of their job, so a
 * repeated cancel would otherwise stop the refunds that it has started.
 */
async function withoutUndos(context: ApiContext, matches: readonly Match[]): Promise<Match[]> {
  const unclear = await readEach(context, matches, (match, state) => {
    const spec = state.jobs.peek(match.number)?.spec;
    const line = spec ? [spec, ...jobsAbove(state, spec).map((one) => one.spec)] : [];
    if (isUndo(match) || line.some(({ undoOf }) => undoOf)) return [];
    // The state may lack the original of a retry, and the parent of a job that has ended.
    return [{ match, isInDoubt: match.mayHaveParent || line.some(({ retryOf }) => retryOf) }];
  });
  const inDoubt = unclear.flatMap(({ match, isInDoubt }) => (isInDoubt ? match : []));
  const below = new Set(await filterAll(inDoubt, (match) => isBelowUndo(context, match)));
  return unclear.flatMap(({ match }) => (below.has(match) ? [] : match));
}

async function isBelowUndo(context: ApiContext, { number }: Match): Promise<boolean> {
  try {
    const head = await currentHead(context, number);
    const { members } = await loadHeadsAbove(context.master.archive, head);
    return [...members.values()].some((one) => one.isUndo);
  } catch (error) {
    if (isNotFound(error)) return false;
    throw error;
  }
}

/** Also drops the calling task's job and its ancestors, because that task would never send the remaining parts. */
function withoutStopping(context: ApiContext, { taskToken }: Bearer, jobs: readonly Match[]) {
  return readEach(context, jobs, (match, state) => {
    const caller = taskToken && state.jobs.get(taskToken.job);
    const spared = caller ? [caller, ...jobsAbove(state, caller.spec)] : [];
    const job = state.jobs.peek(match.number);
    const isSpared = spared.some(({ number }) => number === match.number);
    return isSpared || (job?.ended === "" && isStopping(job)) ? [] : [match];
  });
}

/** The jobs that one turn of the event loop looks up. */
const readAtOnce = 5_000;

/** Like `flatMap`, with the state. */
async function readEach<Item extends Pick<Match, "number">, Seen>(
  { master }: ApiContext,
  items: readonly Item[],
  select: (item: Item, state: State) => readonly Seen[],
): Promise<Seen[]> {
  const all: Seen[] = [];
  for (let first = 0; first < items.length; first += readAtOnce) {
    if (first > 0) await setImmediate();
    const some = items.slice(first, first + readAtOnce);
    // A page finds its rows several times faster in order.
    const inOrder = some.toSorted((a, b) => a.number - b.number);
    const seen = await readState(
      master,
      (state) => new Map(inOrder.map((item) => [item, select(item, state)])),
    );
    all.push(...some.flatMap((item) => seen.get(item) ?? []));
  }
  return all;
}

function leftFailed(jobs: number): string | undefined {
  if (jobs === 0) return undefined;
  return `The filter also matches ${plural(jobs, "failed job")}. To keep bulk retries from running failed jobs, cancel them with state:failed.`;
}

function sparedUndos(jobs: number): string | undefined {
  if (jobs === 0) return undefined;
  return `Skipped ${plural(jobs, "undo or part of one", "undos or parts of them")}. An undo is owed even if its job is cancelled, so only its id cancels it.`;
}

function stillComing([newest, ...others]: readonly Match[]): string | undefined {
  if (!newest) return undefined;
  const more = others.length === 0 ? "1 more job was" : `${others.length + 1} more jobs were`;
  return `${more} submitted in the meantime, most recently by ${whom(newest.by)}. Stop that client, then cancel again.`;
}

export async function fittingJobs(
  context: ApiContext,
  bearer: Bearer,
  { filter, dryRun, upTo: given, after, limit }: Selection,
  { eligible, narrow = (jobs) => jobs }: Candidates,
  thisTry?: BulkTry,
): Promise<Selected> {
  if (filter.trim() === "") {
    throw new SkeinError("invalid", "filter: an empty filter would match all jobs.", {
      hint: "To select all jobs, use state:unfinished or state:failed,cancelled.",
    });
  }
  const now = context.clock.wall();
  const asked = parseFilter("jobs", filter, now);
  if (asked.some((term) => term.field === "state" && names(term, ["waiting"]))) {
    const message =
      "filter: state:waiting also matches workflows that have begun and are suspended.";
    throw new SkeinError("invalid", message, {
      hint: "Name the states that the list shows, such as state:ready,delayed,blocked.",
    });
  }
  // "No job matches" would mislead a submitter who asks for the jobs of another name.
  const { scope } = bearer;
  for (const term of scope ? [] : asked) {
    if (term.kind !== "is" || term.field !== "by" || term.not) continue;
    for (const owner of term.values) requireOwner(bearer, owner);
  }
  const own = ownTerms(bearer);
  const ordinary = [...own, { ...inServices, not: true }];
  const upTo = await thisTry?.upTo();
  // A job that ends between two lists is in both.
  const found = new Map<number, Match>();
  const byEnd = asked.filter(({ field }) => field === "ended");
  for (const { states, terms, endsNow, where } of eligible) {
    if (endsNow && !holds(byEnd, () => now)) continue;
    const left = endsNow ? asked.filter((term) => !byEnd.includes(term)) : asked;
    const whole = [...left, ...ordinary, ...terms];
    for (const job of await matchingJobs(context, whole, states, { upTo, after, limit, where }))
      found.set(job.number, job);
  }
  // Without a limit, the response lists the jobs of each eligible kind together.
  const all = [...found.values()];
  if (limit !== undefined) all.sort(orderOf({ after })).splice(limit);
  const fitting = await narrow(all);
  await thisTry?.begin(fitting.length);
  const last = limit === undefined ? undefined : all[limit - 1];
  const examined = limit === undefined ? fitting : all;
  const newest = examined.reduce((most, { number }) => Math.max(most, number), 0);
  const range = { fitting, upTo: newest, ...restAfter(last, { upTo: given, after }) };
  // The note covers all parts, and the dry run has already returned it.
  if (limit !== undefined && !dryRun) return { ...range, note: undefined };
  const isBroad = ({ terms }: Eligible) => terms.every(({ field }) => field === "child");
  const states = eligible.filter(isBroad).flatMap((kind) => kind.states);
  const versions = await listJobs(
    context,
    { filter, limit: 1 },
    { states, terms: [...own, inServices] },
  );
  const ofOthers = [...own, inServices].map((term) => ({ ...term, not: true }));
  const others =
    own.length === 0 || scope
      ? 0
      : (await listJobs(context, { filter, limit: 1 }, { states, terms: ofOthers })).total;
  return { ...range, note: joined(leftAlone(versions), leftToOwners(others)) };
}

const inServices = fieldIs("queue", servicesQueue);

function ownTerms(bearer: Bearer): IsTerm[] {
  if (isAmong(bearer, may.operate)) return [];
  return [bearer.scope ? fieldIs("app", bearer.scope.app) : fieldIs("by", bearer.name)];
}

/** Counts the jobs of a kind that the bearer's filter would match. */
export async function countOwn(
  context: ApiContext,
  bearer: Bearer,
  filter: string,
  { states, terms }: Eligible,
): Promise<number> {
  const all = [...terms, ...ownTerms(bearer), { ...inServices, not: true }];
  return (await listJobs(context, { filter, limit: 1 }, { states, terms: all })).total;
}

/** Whether the filter asks for this value by name, or without `value` for any value of the field. */
export function namesValue({ clock }: ApiContext, filter: string, field: string, value?: string) {
  return parseFilter("jobs", filter, clock.wall()).some(
    (term) =>
      term.kind === "is" &&
      term.field === field &&
      !term.not &&
      (value === undefined || term.values.includes(value)),
  );
}

function restAfter(last: Match | undefined, { upTo, after }: MatchRange) {
  if (!last) return { next: undefined };
  return after === undefined ? { next: last.number - 1 } : { next: upTo, after: last.number };
}

export function joined(...notes: (string | undefined)[]): string | undefined {
  return notes.filter((one) => one !== undefined).join(" ") || undefined;
}

function leftToOwners(jobs: number): string | undefined {
  if (jobs === 0) return undefined;
  const which =
    jobs === 1
      ? "1 job submitted by another user was"
      : `${jobs} jobs submitted by other users were`;
  return `${which} skipped, because only an operator's filter matches other users' jobs. A submitter can change a named job by its id.`;
}

function leftAlone({ items: [first], total }: ListPage<JobView>): string | undefined {
  if (!first) return undefined;
  const which = total === 1 ? `${first.task} was` : `${first.task} and ${total - 1} more were`;
  return `${which} skipped, because only \`skein service\` can change service versions.`;
}

/** The items of a dry run. A filter may select the jobs of more tenants than its author thinks. */
export function withTenants(
  context: ApiContext,
  jobs: readonly Pick<Match, "id" | "number" | "tenant">[],
): Promise<BulkItem[]> {
  return readEach(context, jobs, ({ id, number, tenant: known }, state) => {
    const tenant = known ?? state.jobs.peek(number)?.spec.tenant;
    return [{ id, ok: true, ...(tenant !== undefined && { tenant }) }];
  });
}

export function planned(items: BulkItem[]): BulkView {
  return { matched: items.length, done: 0, dryRun: true, items };
}

export function changeAll<Job extends Pick<Match, "id">>(
  jobs: readonly Job[],
  change: (job: Job) => Promise<Partial<BulkItem>>,
  atOnce = partJobs,
): Promise<BulkItem[]> {
  return mapLimited(jobs, (job) => tried(job, change), atOnce);
}

export async function filterAll<Job>(
  jobs: readonly Job[],
  test: (job: Job) => Promise<boolean>,
): Promise<Job[]> {
  const passed = await mapLimited(jobs, test, partJobs);
  return jobs.filter((_, index) => passed[index]);
}

export async function tried<Job extends Pick<Match, "id">>(
  job: Job,
  change: (job: Job) => Promise<Partial<BulkItem>>,
): Promise<BulkItem> {
  const { id } = job;
  try {
    return { id, ok: true, ...(await change(job)) };
  } catch (error) {
    if (!(error instanceof SkeinError)) throw error;
    return refusedItem(id, error);
  }
}

export function refusedItem(
  id: string,
  { code, message, details: { hint } }: SkeinError,
): BulkItem {
  return { id, ok: false, code, message, ...(hint && { hint }) };
}
