// Finds a named job by its task and its caller's id, first in the state and then in the archive (I1).

import { appOfJob } from "../../../core/apps/scope.ts";
import { jobStateOf } from "../../../core/explain/job-status.ts";
import { jobOfCaller } from "../../../core/ids/caller-ids.ts";
import { hasUsedOutbox } from "../../../core/ids/outbox.ts";
import type { Job, State } from "../../../core/state.ts";
import { checkCallerId, type CallerRef } from "../../../protocol/apps/caller-id.ts";
import { generatedAt } from "../../../protocol/apps/generated-id.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { isEndState, type JobState } from "../../../protocol/model.ts";
import { addressOf, messageOfJob } from "../../../protocol/model/topics.ts";
import { readState } from "../../deciding/loop/propose.ts";
import type { CallerDetail, CallerJob } from "../../storage/archive/archive.ts";
import type { Master } from "../../wiring/parts.ts";
import type { ApiContext, Call } from "../http/handler.ts";
import { checkNotDeleted, findJob, isNotFound, lackingPart } from "../jobs/lookup.ts";
import { noSuchJob, readJob } from "../jobs/lookup.ts";
import { findOwnJob, requireNamedOwner, type Use } from "../jobs/owner.ts";
import { jobView, specOfRow, viewOfRow } from "../jobs/view.ts";
import type { Bearer } from "../../access/bearer.ts";
import { checkNameScope, isInScope } from "../jobs/app-scope.ts";

/** Only a job that was found in the archive may have a detail. */
export interface FoundJob extends Pick<CallerJob, CallerDetail> {
  readonly number: number;
  /** The id that Skein made. */
  readonly id: string;
  readonly state: JobState;
  readonly callKey?: string | undefined;
  readonly tenant?: string | undefined;
}

/**
 * Returns the number of the job that a route names in either way, if the bearer may change it.
 * @throws SkeinError `not_found`, `forbidden`
 */
export async function findNamedJob(
  context: ApiContext,
  call: Pick<Call<"job">, "bearer"> & { readonly params: CallerRef | { readonly job: string } },
  use?: Use,
): Promise<number> {
  const { bearer, params } = call;
  if ("job" in params) return findOwnJob(context, { bearer, params }, use);
  const { number } = await findByCaller(context, { bearer, params });
  await requireNamedOwner(context, bearer, number, use);
  return number;
}

/** @throws SkeinError `not_found`, `forbidden` */
export async function findByCaller(
  context: ApiContext,
  { bearer, params }: { readonly bearer: Bearer; readonly params: CallerRef },
  detail?: CallerDetail,
): Promise<FoundJob> {
  const caller = { task: params.task, id: checkCallerId(params.id) };
  const find = async () => (await findVisible(context, bearer, [caller], detail))[0];
  const found = await find();
  if (found) return found;
  const outside = checkNameScope(context, bearer.scope, caller.task);
  if (outside) throw outside;
  const message = messageOfJob(caller.id);
  const row = message ? { task: addressOf(message.topic), id: message.id } : caller;
  const committed = await context.master.committedJobs?.find(row, find);
  if (committed) return committed;
  const text = `Task ${caller.task} has no job with the id ${JSON.stringify(caller.id)}.`;
  const hint = "It was never enqueued, was deleted, or has passed its retention period.";
  const partial = lackingPart(context.master.archive);
  if (partial === undefined) throw new SkeinError("not_found", text, { hint });
  throw new SkeinError("not_found", text, { hint: `${hint} Or: ${partial}`, partial });
}

/** Returns the number of a job that has or once had the caller's id. @throws SkeinError `not_found` */
export async function findHolder(
  context: ApiContext,
  { bearer, params }: { readonly bearer: Bearer; readonly params: CallerRef },
  jobId: string,
): Promise<number> {
  const number = await findJob(context, jobId);
  const { task, callerId } = await readJob(context, number, jobView, viewOfRow);
  const isHolder = task === params.task && callerId === params.id;
  if (!isHolder || (bearer.scope && !(await isInScope(context, bearer.scope, number))))
    throw noSuchJob(jobId);
  await checkNotDeleted(context, number);
  return number;
}

/** Like `findAll`, but to an app the jobs of other apps are missing. */
export async function findVisible(
  context: ApiContext,
  { scope }: Bearer,
  callers: readonly CallerRef[],
  detail?: CallerDetail,
): Promise<(FoundJob | undefined)[]> {
  const all = await findCommitted(context, callers, detail);
  if (!scope) return all;
  const visible = all.map(async (job) => {
    if (job?.row) return appOfJob(specOfRow(job.row)) === scope.app ? job : undefined;
    try {
      return job && (await isInScope(context, scope, job.number)) ? job : undefined;
    } catch (error) {
      if (isNotFound(error)) return undefined;
      throw error;
    }
  });
  return Promise.all(visible);
}

/**
 * A committed row of the outbox may be about to reuse the id of an ended job. Its sender means the new job, and must
 * not get the earlier one's result, or have its cancel applied to that job.
 *
 * That costs a query. A cluster that has never used the outbox is spared it for generated ids, and does not depend on it.
 */
async function findCommitted(
  { master, clock }: ApiContext,
  callers: readonly CallerRef[],
  detail?: CallerDetail,
) {
  const { committedJobs, loop, archive } = master;
  if (committedJobs) {
    const isInUse = loop.peek(hasUsedOutbox);
    const mayBeReused = (caller: CallerRef) => {
      if (!isInUse && generatedAt(caller.id, clock.wall()) !== undefined) return false;
      const job = loop.peek((state) => jobOfCaller(state, caller.task, caller.id));
      return job ? isEndState(foundOf(job).state) : archive.mayHave(caller);
    };
    const drained = async (caller: CallerRef) => {
      if (isInUse || (await committedJobs.seesReuse(caller))) await committedJobs.drained(caller);
    };
    await Promise.all(callers.filter(mayBeReused).map(drained));
  }
  return findAll(master, callers, detail);
}

/** Returns only what is durable. @throws SkeinError `stalled` if the archive cannot answer */
export async function findAll(
  master: Master,
  callers: readonly CallerRef[],
  detail?: CallerDetail,
): Promise<(FoundJob | undefined)[]> {
  const live = await readState(master, (state) =>
    callers.map(({ task, id }) => {
      const job = jobOfCaller(state, task, id);
      return job && foundOf(job);
    }),
  );
  const rest = callers.filter((caller, i) => !live[i] && master.archive.mayHave(caller));
  if (rest.length === 0) return live;
  const archived = await findArchived(master, rest, detail);
  return callers.map((caller, i) => live[i] ?? archived.get(caller));
}

export function foundOf(job: Job): FoundJob {
  const { callKey, tenant } = job.spec;
  return { number: job.number, id: job.id, state: jobStateOf(job), callKey, tenant };
}

/** @throws SkeinError `stalled` if the archive cannot answer */
export async function findArchived<Caller extends CallerRef>(
  master: Master,
  callers: readonly Caller[],
  detail?: CallerDetail,
): Promise<Map<Caller, FoundJob>> {
  const found = new Map<Caller, FoundJob>();
  if (callers.length === 0) return found;
  master.metrics.lookedUpIds(callers.length);
  const asked = callers.map(({ task, id }) => ({ task, id }));
  // The archive keeps a deleted job until its attempts have stopped, and until the batch that says so is durable.
  const deleting = await readState(master, deletingNow);
  const rows = await master.archive.callerJobs(asked, detail).catch((cause: unknown) => {
    throw new SkeinError(
      "stalled",
      "The archive cannot determine whether a job with this id exists.",
      {
        hint: "Retry the request. If the error persists, check the archive with `skein status`.",
        retryAfter: 1,
        cause,
      },
    );
  });
  for (const [i, caller] of callers.entries()) {
    const row = rows[i];
    if (!row || deleting.has(row.number)) continue;
    found.set(caller, { ...row, state: row.state ?? "waiting" });
  }
  return found;
}

const copies = new WeakMap<State, { readonly index: number; readonly jobs: ReadonlySet<number> }>();

/** A large deletion marks many jobs, so all lookups between two batches share one copy. */
function deletingNow(state: State): ReadonlySet<number> {
  const known = copies.get(state);
  if (known?.index === state.index) return known.jobs;
  const jobs = new Set(state.deleting);
  copies.set(state, { index: state.index, jobs });
  return jobs;
}
