// POST /v1/jobs:retry: one round of a recovery, for the jobs that match a filter or have the given ids (I21). It retries
// those that can run now, oldest first, as bulk.ts describes, and reports the undos that the others need. Every check is
// made here, so a single request is safe. src/client/recovery.ts only adds the waiting.

import { invalid, SkeinError } from "../../../protocol/errors.ts";
import { fieldIs } from "../../../protocol/filter.ts";
import { removed } from "../../../options/checker/removed-names.ts";
import { behindOlder, cannotRunNow } from "../../../protocol/routes/bulk-order.ts";
import type { BulkItem, BulkView } from "../../../protocol/routes/bulk-view.ts";
import { plural } from "../../../text/format.ts";
import { propose, readState } from "../../deciding/loop/propose.ts";
import { Sequence } from "../../deciding/loop/sequence.ts";
import type { ApiContext, Call } from "../http/handler.ts";
import { BulkTry } from "../resends/bulk-try.ts";
import { findHeadInScope } from "./app-scope.ts";
import { hasRetry, withFindings } from "./bulk-recovery.ts";
import { changeAll, countOwn, filterAll, fittingJobs, isUndo, joined, namesValue } from "./bulk.ts";
import { partJobs, planned, refusedItem, tried, type Eligible } from "./bulk.ts";
import { liveStates } from "./filter-terms.ts";
import { matchOf, type Match } from "./matching-jobs.ts";
import { jobIsGone } from "../../storage/store-error.ts";
import { findHead } from "./lookup.ts";
import { requireOwnJob } from "./owner.ts";
import { checkPlain, loadPlain, retryPlain, type PlainJob } from "./plain-retries.ts";
import { checkRetry, retry } from "./retry.ts";
import { bulkKeyOf, earlierRetries } from "./retrying/bulk-keys.ts";
import { retryInOrder, type Retry } from "./retrying/in-order.ts";
import type { OrderTicket } from "./retrying/submit-retry.ts";

const held: Eligible = { states: liveStates, terms: [fieldIs("asks", "true")] };
const noChild = fieldIs("child", "false");
const noRetry = fieldIs("replaced", "false");

type RetryCall = Call<"retryJobs">;

export async function handleRetryJobs(context: ApiContext, call: RetryCall): Promise<BulkView> {
  const { body, request } = call;
  if (body.overtakenUndos) throw removed("overtakenUndos");
  const thisTry = new BulkTry(context, call);
  const { fitting, refused, note, upTo, next, after } = await select(context, call, thisTry);
  const oldestFirst = fitting.toSorted((a, b) => a.number - b.number);
  if (body.dryRun) {
    const checked = await checkAll(context, call, oldestFirst, thisTry);
    const behind = behindOlder(checked, ({ ok }) => !ok);
    const items = checked.map((item) => behind.get(item.id) ?? item);
    // A client of 0.11.0 sends `after` only once a response has had it.
    const start = body.limit !== undefined && body.after === undefined ? 0 : after;
    return { ...planned([...refused, ...items]), note, upTo, next, after: start };
  }
  const behind = await outOfOrder(context, call, oldestFirst, thisTry);
  const items = await retryAll(context, call, oldestFirst, { thisTry, behind });
  const earlier = thisTry.hasBegun ? await earlierRetries(context, request, items) : [];
  return { ...thisTry.conclude([...refused, ...earlier, ...items]), note, next, after };
}

/** `behind` has the items of the jobs that are refused for their order. */
async function retryAll(
  context: ApiContext,
  { bearer: actor, body, request }: RetryCall,
  oldestFirst: readonly Match[],
  { thisTry, behind }: { thisTry: BulkTry; behind: ReadonlyMap<string, BulkItem> },
): Promise<BulkItem[]> {
  const { traceparent: trace } = request.headers;
  const keysOf = (id: string) => bulkKeyOf(request, id);
  const causesResend = ({ code }: Pick<SkeinError, "code">) => thisTry.causesResend(code);
  // These jobs have stopped matching since they were listed, and count for the request that retried them.
  const retriedByOthers = new Set<string>();
  const retryOne = async (job: Match, ticket: OrderTicket) => {
    const onAlreadyRetried = () => void retriedByOthers.add(job.id);
    if (await hasRetry(context, job)) return onAlreadyRetried() ?? {};
    if (isWaking(job)) {
      await propose(context.master, { kind: "wakeUndo", job: job.number });
      return { job: job.id, isUndo: true } as const;
    }
    const own = { actor, keyOf: keysOf(job.id), trace, ticket, onAlreadyRetried };
    const holdBack = (error: unknown): never => {
      // The resend will retry this job, and newer ones must not get ahead of it.
      if (error instanceof SkeinError && causesResend(error)) ticket.leave(error);
      throw error;
    };
    return withFindings(context, job, body, (how) =>
      retry(context, job.number, { ...how, ...own }).then(
        ({ id, warnings }) => ({ job: id, warnings }),
        holdBack,
      ),
    );
  };
  const prepare = async (jobs: readonly Match[]) => {
    const loaded = await loadPlain(context.master, jobs);
    const retries: Retry<BulkItem>[] = [];
    let run: PlainJob[] | undefined;
    for (const [i, job] of jobs.entries()) {
      const [plain, refusal] = [loaded[i], behind.get(job.id)];
      if (!plain || refusal) {
        run = undefined;
        retries.push(async (ticket) => [
          refusal ?? (await tried(job, () => retryOne(job, ticket))),
        ]);
      } else if (run) run.push(plain);
      else {
        const own = (run = [plain]);
        retries.push((ticket) =>
          retryPlain(context, own, { actor, trace, keysOf, causesResend }, ticket),
        );
      }
    }
    return retries;
  };
  const items = await retryInOrder(context, oldestFirst, new Sequence(causesResend), prepare);
  return items.filter(({ id }) => !retriedByOthers.has(id));
}

/** An unfinished undo is retried by ending its backoff. */
function isWaking(job: Match): boolean {
  return isUndo(job) && !["held", "succeeded", "failed", "cancelled"].includes(job.stage ?? "");
}

async function checkAll(
  context: ApiContext,
  { body }: RetryCall,
  jobs: readonly Match[],
  thisTry: BulkTry,
): Promise<BulkItem[]> {
  const items: BulkItem[] = [];
  const check = (job: Match) =>
    withFindings(context, job, { ...body, dryRun: true }, async (how) => {
      const warnings = await checkRetry(context, job.number, how);
      return warnings.length > 0 ? { warnings } : {};
    });
  for (let from = 0; from < jobs.length; from += partJobs) {
    const part = jobs.slice(from, from + partJobs);
    const plain = await checkPlain(context.master, part);
    const others = (
      await changeAll(
        part.filter((_, i) => !plain[i]),
        check,
      )
    ).values();
    items.push(...plain.flatMap((item) => item ?? others.next().value ?? []));
  }
  // Fail the request after a transient error. The item of that job lacks its undos and its key, so it would seem to have
  // none.
  const failure = thisTry.failureIn(items);
  if (failure) throw failure;
  return items;
}

/**
 * Refuses the jobs that are ordered after a job which this request does not retry, or which is on another page of the
 * request.
 */
async function outOfOrder(
  context: ApiContext,
  call: RetryCall,
  oldestFirst: readonly Match[],
  thisTry: BulkTry,
): Promise<Map<string, BulkItem>> {
  const { filter, limit } = call.body;
  const keyed = oldestFirst.filter(({ concurrencyKey }) => concurrencyKey !== undefined);
  const first = oldestFirst[0]?.number ?? 0;
  let older: readonly Match[] = [];
  if (keyed.length > 0 && filter !== undefined && limit !== undefined) {
    const keys = new Set(keyed.map(({ concurrencyKey }) => concurrencyKey));
    const eligible = [{ states: endedStates(context, filter), terms: [noChild, noRetry] }];
    const range = { filter, upTo: first - 1 };
    const { fitting } = await fittingJobs(context, call.bearer, range, { eligible });
    older = fitting.filter(({ concurrencyKey }) => keys.has(concurrencyKey)).toReversed();
  }
  const checked = await checkAll(context, call, [...older, ...keyed], thisTry);
  return behindOlder(checked, (job) => (job.number ?? 0) < first || cannotRunNow(job));
}

interface Selected extends Pick<BulkView, "note" | "upTo" | "next" | "after"> {
  readonly fitting: readonly Match[];
  /** The ids that name no job of the caller. */
  readonly refused: readonly BulkItem[];
}

async function select(context: ApiContext, call: RetryCall, thisTry: BulkTry): Promise<Selected> {
  const { bearer, body } = call;
  const { filter, ids } = body;
  if (ids && filter === undefined) return selectByIds(context, call, ids, thisTry);
  if (ids || filter === undefined)
    throw invalid("Pass either filter or ids.", 'For example: {"filter": "state:failed"}.');
  // If the filter asks for children, each child gets a refusal. Otherwise only their number is reported.
  const namesChildren =
    namesValue(context, filter, "child", "true") || namesValue(context, filter, "parent");
  const ended = { states: endedStates(context, filter), terms: namesChildren ? [] : [noChild] };
  const candidates = {
    eligible: [held, ended, ...failingUndos(context)],
    narrow: async (jobs: readonly Match[]) =>
      withoutRetried(context, await withoutHealthyUndos(context, jobs)),
  };
  const selected = await fittingJobs(context, bearer, { ...body, filter }, candidates, thisTry);
  // The dry run has already returned the note that covers all parts.
  const counts = !namesChildren && (body.dryRun || body.limit === undefined);
  const terms = [fieldIs("child", "true"), noRetry];
  const children = counts ? await countOwn(context, bearer, filter, { ...ended, terms }) : 0;
  const left = `Skipped ${plural(children, "child", "children")}, because a bulk retry continues a child only through its parent.`;
  return { ...selected, refused: [], note: joined(selected.note, children > 0 ? left : undefined) };
}

function endedStates(context: ApiContext, filter: string): Eligible["states"] {
  return namesValue(context, filter, "state", "cancelled") ? ["failed", "cancelled"] : ["failed"];
}

/**
 * Selects the undos that keep failing. They are selected separately, because the job that such an undo reverses may be
 * cancelled, or otherwise not match.
 */
function failingUndos({ master }: ApiContext): Eligible[] {
  const tasks = master.loop.peek((state) => [...state.failingUndos.keys()]);
  if (tasks.length === 0) return [];
  return [{ states: liveStates, terms: [fieldIs("task", ...tasks)], endsNow: true }];
}

function withoutHealthyUndos({ master }: ApiContext, matches: readonly Match[]): Promise<Match[]> {
  return readState(master, ({ jobs }) =>
    matches.filter((job) => !isWaking(job) || jobs.get(job.number)?.failingSince !== undefined),
  );
}

async function selectByIds(
  context: ApiContext,
  { bearer, body }: RetryCall,
  ids: readonly string[],
  thisTry: BulkTry,
): Promise<Selected> {
  const refused: BulkItem[] = [];
  const found = new Map<number, Match>();
  // A recovery follows an undo through its retries, so a dry run reports it in any state.
  const watched = new Map<number, Match>();
  const find = async (ref: string) => {
    const { scope } = bearer;
    const job = await (scope ? findHeadInScope(context, scope, ref) : findHead(context, ref));
    const { number, state } = job;
    requireOwnJob(context, bearer, job);
    // Otherwise, a job that is deleted while its undo runs would look like one that owes nothing.
    if (job.isDeleting) throw jobIsGone();
    const isRetriable = state === null ? job.hasHeldTasks || job.undoOf : state !== "succeeded";
    if (job.undoOf && body.dryRun) watched.set(number, matchOf(job));
    else if (isRetriable) found.set(number, matchOf(job));
  };
  const refuse = (id: string) => (error: unknown) => {
    if (!(error instanceof SkeinError) || error.kind.retryable) throw error;
    refused.push(refusedItem(id, error));
  };
  await Promise.all(ids.map((id) => find(id).catch(refuse(id))));
  const fitting = [...(await withoutRetried(context, [...found.values()])), ...watched.values()];
  await thisTry.begin(fitting.length);
  const others = new Set(ids).size - refused.length - fitting.length;
  const note = `Skipped ${plural(others, "job")} with nothing to retry, or with a retry already.`;
  return { fitting, refused, note: others > 0 ? note : undefined };
}

async function withoutRetried(context: ApiContext, jobs: readonly Match[]): Promise<Match[]> {
  const inDoubt = jobs.filter((job) => !job.isUnretried && !job.retriedBy);
  const open = new Set(await filterAll(inDoubt, async (job) => !(await hasRetry(context, job))));
  return jobs.filter((job) => job.isUnretried || open.has(job));
}
