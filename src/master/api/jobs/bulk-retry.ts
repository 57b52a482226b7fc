// POST /v1/jobs:retry: retries the jobs that match a filter or have the given ids, oldest first, as bulk.ts describes.
// With `recover`, it makes one round of a recovery, whose order is in src/client/recovery.ts (I21).

import { invalid, SkeinError } from "../../../protocol/errors.ts";
import { fieldIs } from "../../../protocol/filter.ts";
import type { BulkItem, BulkView } from "../../../protocol/routes/bulk-view.ts";
import { leftToAncestors } from "../../../protocol/routes/bulk-notes.ts";
import { plural } from "../../../protocol/text.ts";
import { Sequence } from "../../deciding/loop/sequence.ts";
import type { ApiContext, Call } from "../http/handler.ts";
import { BulkTry } from "../resends/bulk-try.ts";
import { requireInScope } from "./app-scope.ts";
import { withoutDescendants } from "./bulk-ancestors.ts";
import { hasRetry, withFindings } from "./bulk-recovery.ts";
import { changeAll, countOwn, fittingJobs, joined, namesValue } from "./bulk.ts";
import { planned, refusedItem, selectionTest, tried, type Eligible } from "./bulk.ts";
import { liveStates, matchOf, type Match } from "./list.ts";
import { checkNotDeleted, seeJob } from "./lookup.ts";
import { findOwnJob } from "./owner.ts";
import { checkRetry, retry } from "./retry.ts";
import { bulkKeyOf, earlierRetries } from "./retrying/bulk-keys.ts";
import { retryInOrder } from "./retrying/in-order.ts";
import type { PlaceInOrder } from "./retrying/submit-retry.ts";
import { jobView, viewOfRow } from "./view.ts";

const checksAtOnce = 256;
const held: Eligible = { states: liveStates, terms: [fieldIs("asks", "true")] };

type RetryCall = Call<"retryJobs">;

export async function handleRetryJobs(context: ApiContext, call: RetryCall): Promise<BulkView> {
  const { bearer: actor, body, request } = call;
  if (body.fromStart && (body.recover ?? body.restartUndone)) {
    const message = "fromStart starts every job over, and a recovery only the undone ones.";
    throw invalid(message, "Use only one of them.");
  }
  const thisTry = new BulkTry(context, call);
  const { fitting, refused, note, upTo, next, after } = await select(context, call, thisTry);
  const oldestFirst = fitting.toSorted((a, b) => a.number - b.number);
  if (body.dryRun) {
    // A client of 0.11.0 sends `after` only once a response has had it.
    const start = body.limit !== undefined && body.after === undefined ? 0 : after;
    const items = await changeAll(oldestFirst, checksAtOnce, (job) =>
      withFindings(context, job, body, async (how) => {
        const warnings = await checkRetry(context, job.number, how, { isBulk: true });
        return warnings.length > 0 ? { warnings } : {};
      }),
    );
    // Without its undos, a job would seem to owe none.
    const failure = body.recover && thisTry.failureIn(items);
    if (failure) throw failure;
    return { ...planned([...refused, ...items]), note, upTo, next, after: start };
  }
  const { traceparent: trace } = request.headers;
  // These jobs have stopped matching since they were listed, and count for the request that retried them.
  const retriedByOthers = new Set<string>();
  const retryOne = async (job: Match, place: PlaceInOrder) => {
    const onAlreadyRetried = () => void retriedByOthers.add(job.id);
    if (body.recover && (await hasRetry(context, job))) return onAlreadyRetried() ?? {};
    const keyOf = bulkKeyOf(request, job.id);
    return withFindings(context, job, body, (how) =>
      retry(context, job.number, { ...how, actor, keyOf, trace, place, onAlreadyRetried }).then(
        ({ id, warnings }) => ({ job: id, warnings }),
        (error: unknown) => {
          // The resend will retry this job, and newer ones must not get ahead of it.
          if (error instanceof SkeinError && thisTry.causesResend(error.code)) place.leave(error);
          throw error;
        },
      ),
    );
  };
  const sequence = new Sequence(({ code }) => thisTry.causesResend(code));
  const all = await retryInOrder(context, oldestFirst, sequence, (job, place) =>
    tried(job, () => retryOne(job, place)),
  );
  const items = all.filter(({ id }) => !retriedByOthers.has(id));
  const earlier = thisTry.hasBegun ? await earlierRetries(context, request, items) : [];
  return { ...thisTry.conclude([...refused, ...earlier, ...items]), note, next, after };
}

interface Selected extends Pick<BulkView, "note" | "upTo" | "next" | "after"> {
  readonly fitting: readonly Match[];
  /** The ids that name no job of the caller. */
  readonly refused: readonly BulkItem[];
}

async function select(context: ApiContext, call: RetryCall, thisTry: BulkTry): Promise<Selected> {
  const { bearer, body } = call;
  const { filter, ids, recover, skipCancelled } = body;
  if (ids && filter === undefined) return selectByIds(context, call, ids, thisTry);
  if (ids || filter === undefined)
    throw invalid("Pass either filter or ids.", 'For example: {"filter": "state:failed"}.');
  const names = (field: string) => namesValue(context, filter, field);
  const takesChildren = !recover || names("child") || names("parent");
  const ended: Eligible = {
    states: skipCancelled ? ["failed"] : ["failed", "cancelled"],
    terms: takesChildren ? [] : [fieldIs("child", "false")],
  };
  // An ancestor counts even if it has a retry, which an earlier page or try of this request may have created.
  const isSelected = selectionTest(context, bearer, filter, [held, ended]);
  let descendants = 0;
  const narrow = async (jobs: readonly Match[]) => {
    const open = await withoutRetried(context, jobs, body);
    const roots = await withoutDescendants(context, open, isSelected);
    descendants = open.length - roots.length;
    return roots;
  };
  const candidates = { eligible: [held, ended], narrow };
  const selected = await fittingJobs(context, bearer, { ...body, filter }, candidates, thisTry);
  const note = joined(selected.note, leftToAncestors(descendants));
  if (takesChildren || !body.dryRun) return { ...selected, refused: [], note };
  const terms = [fieldIs("child", "true"), fieldIs("replaced", "false")];
  const children = await countOwn(context, bearer, filter, { ...ended, terms });
  const left = `${plural(children, "child", "children")} matched, and a child is left to the retry of its parent. To select children, add child:true.`;
  return { ...selected, refused: [], note: joined(note, children > 0 ? left : undefined) };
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
    if (bearer.scope) await requireInScope(context, bearer.scope, ref);
    const number = await findOwnJob(context, { bearer, params: { job: ref } });
    // Otherwise, a job that is deleted while its undo runs would look like one that owes nothing.
    if (body.recover) await checkNotDeleted(context, number);
    const job = await seeJob(context, number, jobView, viewOfRow);
    const isRetriable = job.ended === null ? job.asks : job.state !== "succeeded";
    if (job.undoOf && body.recover && body.dryRun) watched.set(number, matchOf(job));
    else if (isRetriable) found.set(number, matchOf(job));
  };
  const refuse = (id: string) => (error: unknown) => {
    if (!(error instanceof SkeinError) || error.kind.retryable) throw error;
    refused.push(refusedItem(id, error));
  };
  await Promise.all(ids.map((id) => find(id).catch(refuse(id))));
  const open = await withoutRetried(context, [...found.values()], body);
  const roots = await withoutDescendants(context, open, (job) => found.has(job));
  const descendants = open.length - roots.length;
  const fitting = [...roots, ...watched.values()];
  await thisTry.begin(fitting.length);
  const others = new Set(ids).size - refused.length - fitting.length - descendants;
  const note = `Skipped ${plural(others, "job")} with nothing to retry, or with a retry already.`;
  return {
    fitting,
    refused,
    note: joined(others > 0 ? note : undefined, leftToAncestors(descendants)),
  };
}

async function withoutRetried(
  context: ApiContext,
  jobs: readonly Match[],
  { recover }: RetryCall["body"],
): Promise<Match[]> {
  const open: Match[] = [];
  for (const job of jobs)
    if (!job.retriedBy && !(recover && (await hasRetry(context, job)))) open.push(job);
  return open;
}
