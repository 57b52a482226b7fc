// POST /v1/jobs:cancel and /v1/jobs:retry change all jobs that match a filter, however many. The jobs are listed once,
// checked against the expected count, and then changed one by one. There is no rollback: the response names
// each failure, and the request can be repeated. For a submitter, the filter matches only its own jobs.
// That holds for named jobs too, so that a person's "cancel everything" spares the app. The note counts the others.
// The jobs of services never match, so that a script that cancels everything keeps working beside them.

import { whom } from "../../../protocol/access/whom.ts";
import { may } from "../../../protocol/access/may.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { parseFilter, type Term } from "../../../protocol/filter.ts";
import { servicesQueue } from "../../../protocol/model/services.ts";
import type { JobView } from "../../../protocol/views.ts";
import { isAmong, type Bearer } from "../../access/bearer.ts";
import { propose } from "../../deciding/loop/propose.ts";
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
import { requireOwner } from "./owner.ts";
import { checkBulkRetry, retry } from "./retry.ts";
import { undoneName } from "../../../protocol/apps/undos.ts";
import { bulkKeyOf, earlierRetries } from "./retrying/bulk-keys.ts";
import { retryInOrder } from "./retrying/in-order.ts";
import type { PlaceInOrder } from "./retrying/submit-retry.ts";
import type { BulkView } from "../../../protocol/routes/bulk-view.ts";

/** The number of concurrent requests to the loop. Concurrent requests share batches. */
const atOnce = 256;

/** A kind of job that a change applies to. */
interface Eligible {
  readonly states: readonly JobView["state"][];
  readonly terms: readonly Term[];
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

const retriable: readonly Eligible[] = [
  { states: liveStates, terms: [{ kind: "is", field: "asks", not: false, values: ["true"] }] },
  { states: ["failed", "cancelled"], terms: [] },
];

export async function handleCancelJobs(
  context: ApiContext,
  call: Call<"cancelJobs">,
): Promise<BulkView> {
  const { master } = context;
  const { bearer: actor, body } = call;
  const thisTry = new BulkTry(context, call);
  const cancellable = [{ states: liveStates, terms: [] }];
  const { fitting, note, upTo } = await fittingJobs(context, actor, body, cancellable, thisTry);
  if (body.dryRun) return { ...planned(fitting.map(({ id }) => ({ id, ok: true }))), note, upTo };
  const cancelOne = async ({ number: job }: Match) => {
    const request = { kind: "cancelJob", job, reason: "cancelled", said: body.reason } as const;
    await propose(master, { ...request, actor }).catch((error: unknown) => {
      // The job has ended by itself, and has left the state.
      if (!(error instanceof SkeinError && error.code === "not_found")) throw error;
    });
    return {};
  };
  const view = await thisTry.changeOnce(fitting, undefined, (jobs) =>
    changeAll(jobs, atOnce, cancelOne),
  );
  const now = await fittingJobs(context, actor, { filter: body.filter }, cancellable);
  const [newest] = fitting;
  // The cancel itself has started the undos, and they must not be cancelled in turn.
  const submitted = now.fitting.filter(({ task }) => undoneName(task) === undefined);
  const later = newest ? submitted.filter(({ number }) => number > newest.number) : [];
  return { ...view, note: joined(note, stillComing(later)) };
}

function stillComing([newest, ...others]: readonly Match[]): string | undefined {
  if (!newest) return undefined;
  const more = others.length === 0 ? "1 more job was" : `${others.length + 1} more jobs were`;
  return `${more} submitted in the meantime, most recently by ${whom(newest.by)}. Stop that client, then cancel again.`;
}

export async function handleRetryJobs(
  context: ApiContext,
  call: Call<"retryJobs">,
): Promise<BulkView> {
  const { bearer: actor, body, request } = call;
  const thisTry = new BulkTry(context, call);
  const selected = await fittingJobs(context, actor, body, retriable, thisTry);
  const { fitting, note, upTo, next, after } = selected;
  const oldestFirst = fitting.toSorted((a, b) => a.number - b.number);
  if (body.dryRun) {
    // A client learns from this that it may send `after`, which masters before 0.9.0 reject.
    const start = body.limit !== undefined && body.after === undefined ? 0 : after;
    const items = await changeAll(oldestFirst, atOnce, async ({ number }) => {
      await checkBulkRetry(context, number, body.fromStart);
      return {};
    });
    return { ...planned(items), note, upTo, next, after: start };
  }
  const { traceparent: trace } = request.headers;
  // These jobs have stopped matching since they were listed, and count for the request that retried them.
  const retriedByOthers = new Set<string>();
  const retryOne = async ({ id, number }: Match, place: PlaceInOrder) => {
    const { id: job } = await retry(context, number, {
      actor,
      keyOf: bulkKeyOf(request, id),
      trace,
      fromStart: body.fromStart,
      unlessSuperseded: true,
      place,
      onAlreadyRetried: () => retriedByOthers.add(id),
    }).catch((error: unknown) => {
      // The resend will retry this job, and newer ones must not get ahead of it.
      if (thisTry.causesResend(error)) place.leave(error);
      throw error;
    });
    return { job };
  };
  const all = await retryInOrder(context, oldestFirst, (job, place) =>
    tried(job, () => retryOne(job, place)),
  );
  const items = all.filter(({ id }) => !retriedByOthers.has(id));
  const earlier = thisTry.hasBegun ? await earlierRetries(context, request, items) : [];
  return { ...thisTry.conclude([...earlier, ...items]), note, next, after };
}

export async function fittingJobs(
  context: ApiContext,
  bearer: Bearer,
  { filter, dryRun, upTo: given, after, limit }: Selection,
  eligible: readonly Eligible[],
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
  const byName = { kind: "is", field: "by", not: false, values: [bearer.name] } as const;
  const ofApp = scope && ({ kind: "is", field: "app", not: false, values: [scope.app] } as const);
  const own = isAmong(bearer, may.operate) ? [] : [ofApp ?? byName];
  const inServices = { kind: "is", field: "queue", not: false, values: [servicesQueue] } as const;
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
  const fitting =
    eligible === retriable ? withoutInvoked(all.filter((job) => !job.retriedBy)) : all;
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
  const ofOthers = [byName, inServices].map((term) => ({ ...term, not: true }));
  const others =
    own.length === 0 || scope
      ? 0
      : (await listJobs(context, { filter, limit: 1 }, { states, terms: ofOthers })).total;
  return { ...range, note: joined(leftAlone(versions), leftToOwners(others)) };
}

function restAfter(last: Match | undefined, { upTo, after }: MatchRange) {
  if (!last) return { next: undefined };
  return after === undefined ? { next: last.number - 1 } : { next: upTo, after: last.number };
}

/** The retry of a parent retries its invoked children, and would be refused while their own retries run (Q14). */
function withoutInvoked(jobs: readonly Match[]): Match[] {
  const ids = new Set(jobs.map(({ id }) => id));
  return jobs.filter(({ invokedBy = "" }) => !ids.has(invokedBy));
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

export function planned(items: Item[]): BulkView {
  return { matched: items.length, done: 0, dryRun: true, items };
}

type Item = BulkView["items"][number];

export async function changeAll(
  jobs: readonly Match[],
  lanes: number,
  change: (job: Match) => Promise<{ readonly job?: string }>,
): Promise<Item[]> {
  const items: Item[] = [];
  const rest = jobs.entries();
  const lane = async () => {
    for (const [place, job] of rest) items[place] = await tried(job, change);
  };
  await Promise.all(Array.from({ length: Math.min(lanes, jobs.length) }, lane));
  return items;
}

async function tried(
  job: Match,
  change: (job: Match) => Promise<{ readonly job?: string }>,
): Promise<Item> {
  const { id } = job;
  try {
    return { id, ok: true, ...(await change(job)) };
  } catch (error) {
    if (!(error instanceof SkeinError)) throw error;
    return { id, ok: false, code: error.code, message: error.message };
  }
}
