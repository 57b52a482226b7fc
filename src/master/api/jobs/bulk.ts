// POST /v1/jobs:cancel and /v1/jobs:retry change all jobs that match a filter. The jobs are listed once,
// checked against the expected count, and then changed one by one. There is no rollback: the response names
// each failure, and the request can be repeated. For a submitter, the filter matches only its own jobs.
// The jobs of services never match, so that a script that cancels everything goes on working beside them.

import { may } from "../../../protocol/access/may.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { parseFilter, type Term } from "../../../protocol/filter.ts";
import { limits } from "../../../protocol/limits.ts";
import { servicesQueue } from "../../../protocol/model.ts";
import type { BulkView, JobView } from "../../../protocol/views.ts";
import { isAmong, type Bearer } from "../../access/bearer.ts";
import { ask } from "../../loop/ask.ts";
import type { ApiContext, Call } from "../http/handler.ts";
import type { ListPage } from "../http/list-query.ts";
import { requestKey } from "./idempotency-key.ts";
import { listJobs, liveStates } from "./list.ts";
import { requireOwner } from "./owner.ts";
import { retry, type KeyOf } from "./retry.ts";

/** The number of concurrent requests to the loop. Concurrent requests share batches. */
const atOnce = 64;
/** Retries run with less concurrency because each one reads its job's inputs. */
const retriesAtOnce = 4;

/** A kind of job that a change applies to. */
interface Eligible {
  readonly states: readonly JobView["state"][];
  readonly terms: readonly Term[];
}

const retriable: readonly Eligible[] = [
  { states: liveStates, terms: [{ kind: "is", field: "asks", not: false, values: ["true"] }] },
  { states: ["failed", "cancelled"], terms: [] },
];

export async function handleCancelJobs(
  context: ApiContext,
  { bearer: asker, body }: Call<"cancelJobs">,
): Promise<BulkView> {
  const { master } = context;
  const { fitting, note } = await fittingJobs(context, asker, body, [
    { states: liveStates, terms: [] },
  ]);
  if (body.dryRun) return { ...planned(fitting), note };
  const changed = await changeAll(fitting, atOnce, async ({ number }) => {
    await ask(master, {
      kind: "cancelJob",
      job: number,
      reason: "cancelled",
      said: body.reason,
      asker,
    });
    return {};
  });
  return { ...changed, note };
}

export async function handleRetryJobs(
  context: ApiContext,
  { bearer: asker, body, request }: Call<"retryJobs">,
): Promise<BulkView> {
  const { fitting, note } = await fittingJobs(context, asker, body, retriable);
  if (body.dryRun) return { ...planned(fitting), note };
  const { traceparent: trace } = request.headers;
  const changed = await changeAll(fitting, retriesAtOnce, async ({ id, number }) => {
    const keyOf: KeyOf = (scope, content) => {
      const key = requestKey({ request, own: undefined, scope, content });
      // One request creates many jobs, so each gets its own key, derived from the request's key.
      if (key === null) return null;
      const text = key.kind === "user" ? key.key : `${key.client}:${key.n}`;
      return { kind: "user", key: `${scope} all/${text}/${id}`, fingerprint: key.fingerprint };
    };
    const { id: job } = await retry(context, number, { asker, keyOf, trace });
    return { job };
  });
  return { ...changed, note };
}

async function fittingJobs(
  context: ApiContext,
  bearer: Bearer,
  {
    filter,
    expectedCount,
  }: { readonly filter: string; readonly expectedCount?: number | undefined },
  eligible: readonly Eligible[],
): Promise<{ readonly fitting: readonly JobView[]; readonly note: string | undefined }> {
  if (filter.trim() === "") {
    throw new SkeinError("invalid", "filter: an empty filter would match all jobs.", {
      hint: "To select all jobs, use state:unfinished or state:failed,cancelled.",
    });
  }
  // "No job matches" would mislead a submitter who asks for the jobs of another name.
  for (const term of parseFilter("jobs", filter, context.clock.wall())) {
    if (term.kind !== "is" || term.field !== "by" || term.not) continue;
    for (const owner of term.values) requireOwner(bearer, owner);
  }
  const byName = { kind: "is", field: "by", not: false, values: [bearer.name] } as const;
  const own = isAmong(bearer, may.operate) ? [] : [byName];
  const inServices = { kind: "is", field: "queue", not: false, values: [servicesQueue] } as const;
  const ordinary = [...own, { ...inServices, not: true }];
  const list = ({ states, terms }: Eligible, limit: number, cursor?: string) =>
    listJobs(context, { filter, limit, cursor }, states, [...ordinary, ...terms]);
  let total = 0;
  for (const kind of eligible) total += (await list(kind, 1)).total;
  checkCount(total, expectedCount);
  // A job that ends between two lists is in both.
  const found = new Map<string, JobView>();
  for (const kind of eligible) {
    let cursor: string | undefined;
    do {
      const page = await list(kind, 1_000, cursor);
      for (const job of page.items) found.set(job.id, job);
      cursor = page.nextCursor ?? undefined;
    } while (cursor !== undefined);
  }
  const fitting = [...found.values()];
  // Some jobs may have ended between two pages.
  checkCount(fitting.length, expectedCount);
  const states = eligible.flatMap((kind) => (kind.terms.length === 0 ? kind.states : []));
  const versions = await listJobs(context, { filter, limit: 1 }, states, [...own, inServices]);
  return { fitting, note: leftAlone(versions) };
}

function leftAlone({ items: [first], total }: ListPage<JobView>): string | undefined {
  if (!first) return undefined;
  const which = total === 1 ? `${first.task} is` : `${first.task} and ${total - 1} more are`;
  return `${which} left alone, because only \`skein service\` changes the versions of services.`;
}

function checkCount(count: number, expected: number | undefined): void {
  if (expected !== undefined && count !== expected) {
    const message = `${count} jobs match, not ${expected}: nothing was done.`;
    const hint = `Check which jobs match now, then expect ${count}.`;
    throw new SkeinError("count_differs", message, { hint });
  }
  if (count <= limits.bulkJobsMax) return;
  const most = limits.bulkJobsMax.toLocaleString("en-US");
  throw new SkeinError(
    "too_large",
    `${count} jobs match; at most ${most} can be changed at once.`,
    {
      hint: "Narrow the filter, for example by created<1h.",
    },
  );
}

function planned(jobs: readonly JobView[]): BulkView {
  const items = jobs.map(({ id }) => ({ id, ok: true }));
  return { matched: jobs.length, done: 0, dryRun: true, items };
}

type Item = BulkView["items"][number];

async function changeAll(
  jobs: readonly JobView[],
  lanes: number,
  change: (job: JobView) => Promise<{ readonly job?: string }>,
): Promise<BulkView> {
  const items: Item[] = [];
  const rest = jobs.entries();
  const lane = async () => {
    for (const [place, job] of rest) items[place] = await tried(job, change);
  };
  await Promise.all(Array.from({ length: Math.min(lanes, jobs.length) }, lane));
  const done = items.filter(({ ok }) => ok).length;
  return { matched: jobs.length, done, dryRun: false, items };
}

async function tried(
  job: JobView,
  change: (job: JobView) => Promise<{ readonly job?: string }>,
): Promise<Item> {
  const { id } = job;
  try {
    return { id, ok: true, ...(await change(job)) };
  } catch (error) {
    if (!(error instanceof SkeinError)) throw error;
    return { id, ok: false, code: error.code, message: error.message };
  }
}
