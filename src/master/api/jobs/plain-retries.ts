// The fast path of a bulk retry. After an outage, nearly every failed job is "plain": a named job without relatives, step
// records or marks. None of a retry's checks applies to such a job. So a bulk retry identifies plain jobs with one read,
// and submits consecutive ones together. Any other job gets all checks, which cost several reads each.
//
// A new check that can refuse or warn about such a job needs a condition in `candidatesAmong` or `isPlainFailure`.
// bulk.test.ts compares the two ways.

import { crc32 } from "node:zlib";
import type { Submitted } from "../../../core/jobs/submit.ts";
import { originOfRetry } from "../../../core/steps/origin.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { isReferenceLine, withFiles } from "../../../protocol/lines.ts";
import type { BulkItem } from "../../../protocol/routes/bulk-view.ts";
import { readState, toError } from "../../deciding/loop/propose.ts";
import { plannedSpec } from "../../retries/plan.ts";
import type { PlainFailure } from "../../storage/archive/plain-failure.ts";
import type { Master } from "../../wiring/parts.ts";
import type { ApiContext } from "../http/handler.ts";
import { refusedItem, tried } from "./bulk.ts";
import { requestSubmit } from "./dependencies.ts";
import type { Match } from "./matching-jobs.ts";
import { currentHead } from "./lookup.ts";
import { keyOfRetry, submitOfRetry, type KeyOf, type RetryRequest } from "./retry.ts";
import type { OrderTicket } from "./retrying/submit-retry.ts";
import { piecesOf } from "./submit-body.ts";
import { checkCapacity } from "./submit.ts";

export interface PlainJob extends PlainFailure {
  readonly match: Match;
  /** The term in which its read began. */
  readonly term: number;
}

export interface PlainRequest extends Pick<RetryRequest, "actor" | "trace"> {
  readonly keysOf: (id: string) => KeyOf;
  readonly causesResend: (error: SkeinError) => boolean;
}

/** For a dry run: returns the item of each plain job, at the job's index in `jobs`. */
export async function checkPlain(master: Master, jobs: readonly Match[]) {
  const { mayBe } = await candidatesAmong(master, jobs);
  const arePlain = await Promise.all(
    jobs.map(async ({ number }, i) => mayBe[i] && master.archive.isPlainFailure(number)),
  );
  return jobs.map((job, i) => (arePlain[i] ? itemOf(job, { id: job.id, ok: true }) : undefined));
}

/** Returns each plain job at its index in `jobs`. The caller must hold the jobs' locks. */
export async function loadPlain(master: Master, jobs: readonly Match[]) {
  const { term, mayBe } = await candidatesAmong(master, jobs);
  const found = await Promise.all(
    jobs.map(async ({ number }, i) => (mayBe[i] ? master.archive.plainFailure(number) : undefined)),
  );
  return jobs.map((match, i): PlainJob | undefined => {
    const one = found[i];
    return one && !namesPayloads(one) ? { job: one.job, input: one.input, match, term } : undefined;
  });
}

/** A job that has left the state owes no undo, has no attempt that is still stopping, and is not being deleted. */
function candidatesAmong(master: Master, matches: readonly Match[]) {
  const isComplete = master.archive.lacks.length === 0;
  return readState(master, ({ term, jobs, losses }) => {
    const isKnown = isComplete && losses.known.length === 0;
    const mayBe = matches.map((job) => isKnown && job.stage === "failed" && !jobs.has(job.number));
    return { term, mayBe };
  });
}

/** A payload must be secured before the submit, which takes time. */
function namesPayloads({ job, input }: PlainFailure): boolean {
  return isReferenceLine(input) || withFiles(piecesOf(job.spec), input).length > 0;
}

/** Does for consecutive plain jobs what `retry` does for each. */
export async function retryPlain(
  context: ApiContext,
  jobs: readonly PlainJob[],
  request: PlainRequest,
  ticket: OrderTicket,
): Promise<BulkItem[]> {
  try {
    checkCapacity(context.master, request.actor);
    const blocker = await ticket.reached;
    if (blocker) throw blocker;
  } catch (error) {
    if (!(error instanceof SkeinError)) throw error;
    // The resend will retry these jobs, and newer ones must not get ahead of them.
    if (request.causesResend(error)) ticket.leave(error);
    return jobs.map(({ match }) => itemOf(match, refusedItem(match.id, error)));
  }
  const items = jobs.map((job) => submit(context, job, request, ticket));
  ticket.leave();
  // The locks must outlast all submits.
  await Promise.allSettled(items);
  return Promise.all(items);
}

const onlyTask = Uint32Array.of(0);
const noUpstream = new Map<string, string>();
/** About the size of a submit apart from its input. The settings of a job's kind are not repeated in it. */
const submitBytes = 1_024;

async function submit(
  context: ApiContext,
  { job: source, input, match, term }: PlainJob,
  { actor, trace, keysOf }: PlainRequest,
  { sequence }: OrderTicket,
): Promise<BulkItem> {
  const key = keyOfRetry(source, keysOf(source.id));
  const own = submitOfRetry(context, source, { actor, trace, key }, term);
  const origin = originOfRetry(source, onlyTask);
  const plan = { source, origin, invokes: [], firstRun: undefined, releases: undefined };
  const decision = Object.assign(own, {
    spec: plannedSpec(own.spec, plan),
    replaces: [source.number],
    open: false,
    parts: [{ bytes: input, count: 1, sum: crc32(input), payloads: [] }],
    archived: noUpstream,
  });
  const answer = await new Promise<Submitted>((resolve) =>
    requestSubmit(context, decision, submitBytes + input.length, resolve, sequence),
  );
  const { id } = source;
  if (!answer.ok) return itemOf(match, refusedItem(id, toError(answer)));
  if (answer.isNew) return itemOf(match, { id, ok: true, job: own.id });
  const find = async () => ({ job: (await currentHead(context, answer.job)).id });
  return itemOf(match, await tried(match, find));
}

/** Adds what `withFindings` would report about the job. */
function itemOf(job: Match, item: BulkItem): BulkItem {
  const { number, callerId, tenant, isOrdered, concurrencyKey: heldKey } = job;
  return Object.assign(item, { number, callerId, tenant }, isOrdered && { heldKey });
}
