// POST /v1/jobs:cancel, and what it shares with the other changes of all jobs that match a filter. The jobs are listed once,
// checked against the expected count, and then changed one by one. There is no rollback: the response names
// each failure, and the request can be repeated. For a submitter, the filter matches only its own jobs.
// That holds for named jobs too, so that a person's "cancel everything" spares the app. The note counts the others.
// The jobs of services never match, so that a script that cancels everything keeps working beside them.

import { isPacked } from "../../../core/packing/scanned.ts";
import { jobsAbove } from "../../../core/settling/settled.ts";
import { undoAtOrAbove } from "../../../core/undos/failing.ts";
import { whom } from "../../../protocol/access/whom.ts";
import { may } from "../../../protocol/access/may.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { fieldIs, parseFilter, type IsTerm, type Term } from "../../../protocol/filter.ts";
import { servicesQueue } from "../../../protocol/model/services.ts";
import { plural } from "../../../protocol/text.ts";
import type { JobView } from "../../../protocol/views.ts";
import { isAmong, type Bearer } from "../../access/bearer.ts";
import { readState } from "../../deciding/loop/propose.ts";
import type { ApiContext, Call } from "../http/handler.ts";
import type { ListPage } from "../http/list-query.ts";
import { BulkTry } from "../resends/bulk-try.ts";
import {
  listJobs,
  liveStates,
  matchingJobs,
  orderOf,
  type Match,
  type MatchRange,
} from "./list.ts";
import { cancel } from "./cancel.ts";
import { isNotFound } from "./lookup.ts";
import { requireOwner } from "./owner.ts";
import { undoneName } from "../../../protocol/apps/undos.ts";
import type { BulkItem, BulkView } from "../../../protocol/routes/bulk-view.ts";

/** The number of concurrent requests to the loop. Concurrent requests share batches. */
const atOnce = 256;

/** A kind of job that a change applies to. */
export interface Eligible {
  readonly states: readonly JobView["state"][];
  readonly terms: readonly Term[];
}

interface Candidates {
  readonly eligible: readonly Eligible[];
  /** Drops the jobs that no term can rule out. */
  readonly narrow?: (jobs: readonly Match[]) => readonly Match[] | Promise<readonly Match[]>;
}

interface Selection extends MatchRange {
  readonly filter: string;
  readonly dryRun?: boolean;
}

interface Selected {
  readonly fitting: readonly Match[];
  readonly note: string | undefined;
  /** The number of the newest job that was examined, and with a limit the `upTo` and `after` for those that were not. */
  readonly upTo: number;
  readonly next: number | undefined;
  readonly after?: number | undefined;
}

export async function handleCancelJobs(
  context: ApiContext,
  call: Call<"cancelJobs">,
): Promise<BulkView> {
  const { bearer: actor, body } = call;
  const thisTry = new BulkTry(context, call);
  const unfinished = [{ states: liveStates, terms: [] }];
  const failed = { states: ["failed"], terms: [fieldIs("replaced", "false")] } as const;
  // Released scripts expect any other filter to match only unfinished jobs.
  const takesFailed = namesValue(context, body.filter, "state", "failed");
  const eligible = takesFailed ? [...unfinished, failed] : unfinished;
  let spared = 0;
  const narrow = (jobs: readonly Match[]) => {
    if (body.skipCleanup) return withoutCleanup(context, actor, jobs);
    // A failed undo is still owed (I19). Released scripts may rely on cancelling an unfinished one.
    const rest = jobs.filter((job) => !isUndo(job) || job.stage !== "failed");
    spared = jobs.length - rest.length;
    return rest;
  };
  const selected = await fittingJobs(context, actor, body, { eligible, narrow }, thisTry);
  const { fitting, upTo, next } = selected;
  // The dry run has given the notes about all parts.
  const isPart = body.limit !== undefined && !body.dryRun;
  const left = takesFailed || isPart ? 0 : await countOwn(context, actor, body.filter, failed);
  const stopped = fitting.filter(isUndo).length;
  const note = joined(selected.note, leftFailed(left), sparedUndos(spared), stoppedUndos(stopped));
  if (body.dryRun)
    return { ...planned(fitting.map(({ id }) => ({ id, ok: true }))), note, upTo, next };
  const cancelOne = async ({ number: job }: Match) => {
    await cancel(context, job, actor, body.reason).catch((error: unknown) => {
      // The job has ended, and has left the state or was deleted.
      if (!isNotFound(error)) throw error;
    });
    return {};
  };
  const view = await thisTry.changeOnce(fitting, next, (jobs) =>
    changeAll(jobs, atOnce, cancelOne),
  );
  if (isPart) return view;
  const now = await fittingJobs(context, actor, { filter: body.filter }, { eligible: unfinished });
  const [newest] = fitting;
  // The cancel itself has started the undos, and they must not be cancelled in turn.
  const submitted = now.fitting.filter((job) => !isUndo(job));
  const later = newest ? submitted.filter(({ number }) => number > newest.number) : [];
  return { ...view, note: joined(note, stillComing(later)) };
}

function isUndo({ task }: Pick<Match, "task">): boolean {
  return undoneName(task) !== undefined;
}

/**
 * An undo has the tenant and the labels of its job, so a repeated cancel would stop the undos that it has started.
 * A task that cancelled itself or an ancestor would never send the remaining parts.
 */
function withoutCleanup({ master }: ApiContext, { pass }: Bearer, jobs: readonly Match[]) {
  return readState(master, (state) => {
    const caller = pass && state.jobs.get(pass.job);
    const spared = caller ? [caller, ...jobsAbove(state, caller.spec)] : [];
    return jobs.filter(({ number, task }) => {
      if (isUndo({ task })) return false;
      if (spared.some((one) => one.number === number)) return false;
      const job = state.jobs.peek(number);
      if (!job || isPacked(job) || job.ended !== "") return true;
      return job.stopping === null && !undoAtOrAbove(state, job);
    });
  });
}

function leftFailed(jobs: number): string | undefined {
  if (jobs === 0) return undefined;
  return `The filter also matches ${plural(jobs, "failed job")}. To keep bulk retries from running failed jobs, cancel them with state:failed.`;
}

function sparedUndos(undos: number): string | undefined {
  if (undos === 0) return undefined;
  return `Skipped ${plural(undos, "failed undo")}, because an undo is owed even if its job is cancelled.`;
}

function stoppedUndos(undos: number): string | undefined {
  if (undos === 0) return undefined;
  return `This includes ${plural(undos, "unfinished undo")}. A cancelled undo leaves its job's work unreversed until you retry it by its id.`;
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
  const asked = parseFilter("jobs", filter, context.clock.wall());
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
  for (const { states, terms } of eligible) {
    const whole = [...asked, ...ordinary, ...terms];
    for (const job of await matchingJobs(context, whole, states, { upTo, after, limit }))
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
  // The note is about all parts, and the dry run has given it.
  if (limit !== undefined && !dryRun) return { ...range, note: undefined };
  const states = eligible.flatMap((kind) => (kind.terms.length === 0 ? kind.states : []));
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

/** Returns a test of whether the bearer's filter takes a job, or would if that had not been retried. */
export function selectionTest(
  context: ApiContext,
  bearer: Bearer,
  filter: string,
  eligible: readonly Eligible[],
) {
  return async (job: number): Promise<boolean> => {
    const asked = parseFilter("jobs", filter, context.clock.wall()).filter(
      ({ field }) => field !== "retried" && field !== "replaced",
    );
    const only = { after: job - 1, upTo: job, limit: 1 };
    for (const { states, terms } of eligible) {
      const all = [...asked, ...ownTerms(bearer), ...terms];
      if ((await matchingJobs(context, all, states, only)).length > 0) return true;
    }
    return false;
  };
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

export function planned(items: BulkItem[]): BulkView {
  return { matched: items.length, done: 0, dryRun: true, items };
}

export async function changeAll<Job extends Pick<Match, "id">>(
  jobs: readonly Job[],
  lanes: number,
  change: (job: Job) => Promise<Partial<BulkItem>>,
): Promise<BulkItem[]> {
  const items: BulkItem[] = [];
  const rest = jobs.entries();
  const lane = async () => {
    for (const [place, job] of rest) items[place] = await tried(job, change);
  };
  await Promise.all(Array.from({ length: Math.min(lanes, jobs.length) }, lane));
  return items;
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
