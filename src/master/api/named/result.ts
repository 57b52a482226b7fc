// GET /v1/tasks/:task/jobs/:id/result: the state of a named job, and its result or error as the slot wrote it. A
// stored result is inlined, because a producer may not read payloads. POST /v1/results does this for many jobs,
// and POST /v1/jobs:wait streams their results.

import { jobOfCaller } from "../../../core/ids/caller-ids.ts";
import type { Refusal } from "../../../core/refusal.ts";
import { checkEndlessWait } from "../../../core/settling/endless-waits.ts";
import { timeoutSignal } from "../../../lib/deadline.ts";
import type { CallerRef } from "../../../protocol/apps/caller-id.ts";
import { hasLongDigits, hasTypes, toPlain } from "../../../values/decode.ts";
import { fitsStack, withField } from "../../../text/exact-json.ts";
import { mayHaveTags } from "../../../protocol/data/values.ts";
import { checkParseCost } from "../http/request-memory.ts";
import { unusableResult } from "../../../values/unusable.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import type { NamedResult, NamedWait } from "../../../protocol/wait-records.ts";
import { limits } from "../../../protocol/limits.ts";
import { isEndState, type StoredPayload } from "../../../protocol/model.ts";
import { decodeOutcomes, outcomeItem } from "../../../protocol/outcome-block.ts";
import type { WaiterQuery } from "../../../protocol/routes/waiter-query.ts";
import { sizeText } from "../../../text/format.ts";
import type { JobView } from "../../../protocol/views.ts";
import { toError } from "../../deciding/loop/propose.ts";
import type { Waiter } from "../../deciding/watched-waits.ts";
import type { Master } from "../../wiring/parts.ts";
import { confirmLead, leadProof } from "../http/final-answers.ts";
import { JsonText, type ApiContext, type Call, type LinkedCall } from "../http/handler.ts";
import { notLeading } from "../http/not-leading.ts";
import type { EndStream } from "../jobs/end-stream.ts";
import { viewJob } from "../jobs/get.ts";
import { awaitEnd } from "../jobs/long-poll.ts";
import { outcomeError, storedOf, unusableOf } from "../jobs/outcome-json.ts";
import { waiterOf } from "../jobs/waiter.ts";
import { handleNamedJob } from "./by-id.ts";
import { findHolder, findVisible, type FoundJob } from "./find.ts";
import type { Bearer } from "../../access/bearer.ts";
import { checkTaskScope } from "../jobs/app-scope.ts";
import { parkedNotice } from "../jobs/parked-notice.ts";

/** The master holds the whole answer in memory. */
const storedBytesMax = 16 * 1024 * 1024;
const storedMs = 30_000;

export async function handleNamedResult(
  context: ApiContext,
  call: Call<"namedResult">,
): Promise<JsonText> {
  const { job: jobId } = call.query;
  const isWatched = jobId === undefined && watchWait(context, call);
  const job = await (jobId === undefined
    ? handleNamedJob(context, { ...call })
    : viewJob(context, call, await findHolder(context, call, jobId)));
  if (isWatched && !isEndState(job.state))
    return new JsonText(JSON.stringify({ jobId: job.id, state: job.state, watched: true }));
  const read = (stored: StoredPayload) => readStored(context, job.id, stored);
  return new JsonText(await resultJson(context.master, job, call.query, read));
}

/** GET /v1/tasks/:task/jobs/:id, which can wait too. */
export async function handleNamedView(
  context: ApiContext,
  call: LinkedCall<"namedJob">,
): Promise<JobView> {
  watchWait(context, call);
  return handleNamedJob(context, call);
}

export async function handleNamedResults(
  context: ApiContext,
  { bearer, body, query, reply }: Call<"namedResults">,
): Promise<JsonText> {
  const { master } = context;
  // A standby that lags could still have the job that a retry has replaced.
  await context.reads.ready({ strong: true });
  const { wait: ms = 0 } = query;
  const job = ms > 0 ? ifNoneHasEnded(master, bearer, body.jobs) : [];
  if (job.length > 0) {
    await new Promise((resolve) => awaitEnd(context, { job, ms, response: reply.raw }, resolve));
  }
  // If a retry has taken an id over meanwhile, this finds the retry. So would the next request of the caller.
  const items = (await findVisible(context, bearer, body.jobs)).map(async (found) =>
    // The route for one job says what is wrong with it.
    found ? resultJson(master, found, query).catch(() => "null") : "null",
  );
  return new JsonText(`{"items":[${(await Promise.all(items)).join()}]}`);
}

/** Looks the jobs up on the leader. Returns a function that adds them to the stream of POST /v1/jobs:wait. */
export async function findNamedWaits(
  context: ApiContext,
  bearer: Bearer,
  waits: readonly NamedWait[],
): Promise<(stream: EndStream) => void> {
  const { master } = context;
  const confirming = confirmForWaits(context, bearer, waits);
  // The results of many jobs are read at the pace of their reader instead (E1).
  const finding = findVisible(context, bearer, waits, waits.length === 1 ? "outcome" : undefined);
  // The refusal of a master that no longer leads takes precedence.
  finding.catch(() => {});
  const isConfirmed = await confirming;
  const all = await finding;
  return (stream) => {
    const mayBlock = master.loop.peek(
      (state) => state.orderedKeys.size + state.outstanding.size > 0,
    );
    for (const [i, job] of waits.entries()) {
      const found = all[i];
      // The route for one job reports a refusal. Nothing is recorded, because the attempts of a slot share a stream.
      const mayWait = job.waits !== false && !(mayBlock && waitOf(master, bearer, job)?.refusal);
      const number = mayWait ? found?.number : undefined;
      stream.followResult(job, number, async (ended) => {
        const now = found && { ...found, state: ended ?? found.state };
        // A job that was retired or deleted since the lookup has no known end.
        const isKnown = now && isConfirmed() && (job.waits === false || isEndState(now.state));
        return { kind: "result", job, item: isKnown ? await itemOf(master, now) : undefined };
      });
    }
  };
}

/**
 * A master that no longer leads could still have the job that a retry has replaced, so a result needs a confirmed
 * lead (L5). If all jobs are unfinished, the batch that ends one confirms it, which saves a query of the journal.
 * Returns a function that says whether the lead is confirmed. Until then, the client must use the route for one job.
 */
async function confirmForWaits(
  context: ApiContext,
  bearer: Bearer,
  waits: readonly NamedWait[],
): Promise<() => boolean> {
  const { master } = context;
  // A leader that has lost its journal must fail the request, so that the client tries another master.
  const isHealthy = master.loop.leads && master.leadership.newsAgeMs() <= limits.leaseMs;
  const mayDefer = isHealthy && waits.every((job) => job.waits !== false);
  if (mayDefer && ifNoneHasEnded(master, bearer, waits).length > 0) return leadProof(master);
  // The lookup runs concurrently, so leadership in a later term would not prove that its result is current.
  await confirmLead(
    context,
    master.loop.peek(({ term }) => term),
  );
  return () => true;
}

/** Returns whether the wait could become part of a deadlock. @throws SkeinError `cannot_wait` */
function watchWait(
  { master }: ApiContext,
  { bearer, params, query }: Pick<Call<"namedResult">, "bearer" | "params" | "query">,
): boolean {
  const wait = query.wait ? waitOf(master, bearer, params, query) : undefined;
  if (wait?.refusal) throw toError(wait.refusal);
  const from = wait?.from;
  const verdict = from && master.loop.peek(() => master.waits.report(from, wait.to));
  if (typeof verdict === "object") throw toError(verdict);
  return verdict === "watched";
}

function waitOf(
  { loop }: Master,
  bearer: Bearer,
  { task, id }: CallerRef,
  query: WaiterQuery = {},
): { from: Waiter | undefined; to: number; refusal: Refusal | undefined } | undefined {
  if ((!bearer.taskToken && !query.waiter) || loop.rebuilding) return undefined;
  return loop.peek((state) => {
    const waiter = waiterOf(state, bearer, query);
    const awaited = waiter && jobOfCaller(state, task, id);
    if (!awaited || checkTaskScope(bearer.scope, awaited.spec)) return undefined;
    const refusal = checkEndlessWait(state, waiter.job, awaited);
    return { from: loop.leads ? waiter.attempt : undefined, to: awaited.number, refusal };
  });
}

async function itemOf(master: Master, job: FoundJob): Promise<NamedResult | undefined> {
  try {
    const json = await resultJson(master, job, { plain: "true", encoded: "too" });
    // Parsing keeps a result with line breaks or invalid JSON from corrupting the other lines.
    return fitsStack(json) ? ((JSON.parse(json) as NamedResult) ?? undefined) : undefined;
  } catch {
    // The route for one job reports the error.
    return undefined;
  }
}

/** Returns the numbers of all jobs, or of none if one has ended or is not in the state. */
function ifNoneHasEnded(
  { loop }: Master,
  { scope }: Bearer,
  callers: readonly CallerRef[],
): number[] {
  if (loop.rebuilding) return [];
  return loop.peek((state) => {
    const numbers: number[] = [];
    for (const { task, id } of callers) {
      const job = jobOfCaller(state, task, id);
      if (job?.ended !== "" || checkTaskScope(scope, job.spec)) return [];
      numbers.push(job.number);
    }
    return numbers;
  });
}

/** Without `read`, a stored result gives "null". */
async function resultJson(
  master: Master,
  { id: jobId, number, state, outcome: found }: FoundJob,
  { plain, encoded }: { plain?: "true" | undefined; encoded?: "true" | "too" | undefined },
  read?: (stored: StoredPayload) => Promise<Buffer>,
): Promise<string> {
  if (!isEndState(state))
    return JSON.stringify({ jobId, state, parked: parkedNotice(master, number) });
  const recent = master.hub.recent(number).at(-1);
  const outcome = recent
    ? outcomeItem(decodeOutcomes(recent.block), 0)
    : (found ?? (await master.archive.task(number, 0)).outcome);
  if (!outcome) throw gone(jobId, "is not in this master's archive");
  if (state !== "succeeded") return JSON.stringify({ jobId, state, error: outcomeError(outcome) });
  const unusable = unusableOf(outcome);
  if (unusable !== undefined) throw unusableResult(unusable, `Job ${jobId}`);
  const stored = storedOf(outcome);
  const value = stored ? await read?.(stored) : Buffer.from(outcome.value);
  if (!value) return "null";
  const written = value.length === 0 ? "null" : value.toString();
  const isEncoded = encoded !== undefined && (hasTypes(written) || hasLongDigits(written));
  const known = { jobId, state, ...(isEncoded && { encoded: written }) };
  // An SDK of 0.11.0 cannot ask for the plain form on the stream of waits, so that has both.
  if (isEncoded && encoded === "true") return JSON.stringify(known);
  if (plain && mayHaveTags(written)) checkParseCost(master.memory, written);
  return withField(known, "result", plain ? toPlain(written) : written);
}

async function readStored(
  { master }: ApiContext,
  job: string,
  { hash, size, encoding }: StoredPayload,
): Promise<Buffer> {
  if (size > storedBytesMax || encoding !== "json") {
    const what = encoding === "json" ? `is larger than ${sizeText(storedBytesMax)}` : "is not JSON";
    throw new SkeinError("too_large", `The result of job ${job} ${what}.`, {
      hint: `Read it with \`skein results ${job}\`, or have the task store it elsewhere and return a reference.`,
    });
  }
  if (!master.loop.peek(({ payloads }) => payloads.has(hash))) throw gone(job, "was freed");
  const { finder } = master.relay;
  const isKnown = (await finder.size(hash)) !== undefined;
  const bytes =
    isKnown && (await finder.bytes({ hash, size }, timeoutSignal(master.clock, storedMs)));
  if (!bytes) {
    // Only the leader knows whether a worker with a copy may return.
    throw (
      (master.loop.leads ? finder.mayReturn(hash) : notLeading(master)) ??
      gone(job, "no longer exists")
    );
  }
  return bytes;
}

function gone(job: string, what: string): SkeinError {
  return new SkeinError("archive_gone", `The result of job ${job} ${what}.`, {
    hint: `To recompute it: \`skein job retry ${job} --again\`.`,
  });
}
