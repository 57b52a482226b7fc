// POST /v1/cache:find: looks up cached results for a worker's attempts. It changes nothing. The worker reports a hit like
// any success, so the usual rules apply if the attempt is superseded or a file is deleted meanwhile.

import { isCurrent } from "../../../core/tasks.ts";
import { workerOf } from "../../../core/columns.ts";
import type { JobSettings } from "../../../core/state.ts";
import type { CacheAnswer } from "../../../protocol/compute/cache-routes.ts";
import type { CacheKey, CacheMiss } from "../../../protocol/compute/facts.ts";
import { readState } from "../../deciding/loop/propose.ts";
import type { TaskOutcomes } from "../../storage/archive/archive.ts";
import type { CacheEntry } from "../../storage/archive/attempt-facts.ts";
import type { Master } from "../../wiring/parts.ts";
import type { ApiContext, Call, RouteResponse } from "../http/handler.ts";
import { notLeading } from "../http/not-leading.ts";
import { isReadable } from "../jobs/named-payloads.ts";
import { storedOf } from "../jobs/outcome-json.ts";
import { workersOf } from "../jobs/worker-reads.ts";

export async function handleFindCached(
  context: ApiContext,
  { body: { attempts }, bearer }: Call<"findCached">,
): Promise<RouteResponse<"findCached">> {
  const { master } = context;
  if (!master.loop.leads) throw notLeading(master);
  const specs = await readState(master, (state) => {
    const own = bearer.party === "worker" ? workersOf(state, bearer) : undefined;
    return attempts.map(({ job: number, task, attempt }) => {
      const job = state.jobs.get(number);
      if (!job || task >= job.tasks.count) return undefined;
      const worker = workerOf(job.tasks, task);
      const isOwn = own?.some((one) => one.number === worker) ?? true;
      return isOwn && isCurrent(job, task, attempt, worker) ? job.spec : undefined;
    });
  });
  const found = await Promise.all(attempts.map(({ key }, i) => findEntry(context, specs[i], key)));
  const outcomes = await outcomesOf(
    master,
    found.flatMap((one) => ("miss" in one ? [] : one)),
  );
  const answers = found.map((one) =>
    "miss" in one ? one : answerWith(master, one, outcomes.get(one.job)),
  );
  return { answers };
}

async function findEntry(
  { master, clock }: ApiContext,
  spec: JobSettings | undefined,
  key: CacheKey,
): Promise<CacheEntry | { readonly miss: CacheMiss }> {
  if (!spec?.cache) return { miss: { why: "unanswered" } };
  if (spec.cache.ageMs === 0) return { miss: { why: "asked" } };
  const entry = await master.archive.cached(spec.by, key);
  if (!entry) return { miss: { why: "input" } };
  const { job, wall } = entry.origin;
  if (entry.code !== key.code) return { miss: { why: "code", job } };
  if (clock.wall() - wall > spec.cache.ageMs) return { miss: { why: "age", job } };
  return entry;
}

/** Returns the outcomes of the entries by job, with one read for each job. */
async function outcomesOf({ archive }: Master, entries: readonly CacheEntry[]) {
  const read = async (job: number) => {
    const tasks = entries.flatMap((entry) => (entry.job === job ? entry.task : []));
    return [job, await archive.taskOutcomes(job, tasks)] as const;
  };
  return new Map(await Promise.all([...new Set(entries.map(({ job }) => job))].map(read)));
}

function answerWith(
  master: Master,
  { origin, task, payloads }: CacheEntry,
  outcomes: TaskOutcomes | undefined,
): CacheAnswer {
  const outcome = outcomes?.get(task);
  const needed = payloads.concat((outcome && storedOf(outcome)?.hash) ?? []);
  if (!outcome || !needed.every((hash) => isReadable(master, hash)))
    return { miss: { why: "files", job: origin.job } };
  const value = Buffer.from(outcome.value).toString("base64");
  return { origin, code: outcome.code, value, payloads: [...payloads] };
}
