// DELETE /v1/jobs/:job: cancels a job, and removes it with its children and retries (A9).
//
// The job itself is removed last. So if the leader dies halfway, a repeated request can still find the remaining
// relatives.

import {
  checkDeletion,
  deletedAtOnce,
  type Cleanup,
  type DeleteJobsRequest,
} from "../../../core/deletion/delete.ts";
import { refuseVersion } from "../../../core/jobs/stop.ts";
import type { DeletedView, DeletionPreview } from "../../../protocol/apps/deleted-view.ts";
import { mayRemain } from "../../../protocol/apps/may-remain.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import type { JobView } from "../../../protocol/views.ts";
import type { Bearer } from "../../access/bearer.ts";
import { propose, readState, toError } from "../../deciding/loop/propose.ts";
import { ancestorsOf, type Member } from "../../lineage/lineage.ts";
import { loadForDeletion } from "../../lineage/load.ts";
import { otherRunsIn, verdict } from "../../lineage/verdict.ts";
import type { JobHead } from "../../storage/archive/job-head.ts";
import type { Master } from "../../wiring/parts.ts";
import type { ApiContext, Call } from "../http/handler.ts";
import { handleJob } from "../jobs/get.ts";
import { wholeId } from "../jobs/filter-terms.ts";
import { currentHead, isNotFound, lackingPart, type CurrentHead } from "../jobs/lookup.ts";
import { findOwnJob } from "../jobs/owner.ts";
import { holdingIdOf } from "../jobs/retry-named.ts";
import { noteDeletion } from "../../lineage/deleted-jobs.ts";

export interface FilteredCleanup extends Omit<Cleanup, "above"> {
  /** All jobs that the filter has matched. */
  readonly matched: ReadonlySet<number>;
}

/**
 * The error for a job that a cleanup keeps for as long as a related job exists. It is not a failure, and retrying does
 * not help.
 */
export class KeptWithRelative extends SkeinError {
  constructor(message: string) {
    super("conflict", message);
  }
}

export async function handleDeleteJob(
  context: ApiContext,
  call: Call<"deleteJob">,
): Promise<DeletedView> {
  try {
    return await deleteJob(context, await findOwnJob(context, call), call.bearer);
  } catch (error) {
    // The answer to an earlier request may have been lost.
    const { job: id } = call.params;
    if (!isNotFound(error) || !wholeId.test(id)) throw error;
    const partial = lackingPart(context.master.archive);
    if (partial === undefined) return { id, jobs: 0, pending: 0 };
    throw mayRemain(`job ${id}`, partial);
  }
}

/** @throws SkeinError `conflict` before anything has changed, or `not_found` */
async function deleteJob(context: ApiContext, asked: number, actor: Bearer): Promise<DeletedView> {
  // Hold the id's lock, because a retry created between the search and the removal would keep the job's input.
  const found = await currentHead(context, asked);
  const { jobs, kin } = await holdingIdOf(context, found, () =>
    deleteWithKin(context, asked, actor),
  );
  const pending = await readState(
    context.master,
    ({ deleting }) => kin.filter(({ number }) => deleting.has(number)).length,
  );
  return { id: found.id, jobs, pending };
}

interface Conditions extends Pick<DeleteJobsRequest, "phase"> {
  readonly filtered?: FilteredCleanup;
  /** Nothing is deleted if this returns true for the job as it is now. */
  readonly spares?: ((job: CurrentHead) => boolean) | undefined;
}

/** Like `deleteJob`, for a caller that holds the job's id. A condition that does not hold is a `conflict`. */
export async function deleteWithKin(
  context: ApiContext,
  asked: number,
  actor: Bearer,
  { phase, filtered, spares }: Conditions = {},
): Promise<{ readonly jobs: number; readonly kin: readonly Member[] }> {
  const { master } = context;
  const term = master.loop.peek((state) => state.term);
  const job = await currentHead(context, asked);
  if (spares?.(job)) return { jobs: 0, kin: [] };
  const { cleanup, removed } = await checkWithKin(context, job, filtered);
  const note = await noteDeletion(context, job, { defersOwn: filtered !== undefined });
  const ask = async (step: "cancel" | "remove", kin: readonly Member[]) => {
    const among = new Set(kin.map(({ number }) => number));
    if (kin.length > deletedAtOnce) await checkAll(master, kin, { among, cleanup });
    let changed = 0;
    for (const jobs of slicesOf(step === "cancel" ? kin : kin.toReversed())) {
      const request = {
        kind: "deleteJobs",
        step,
        jobs,
        among,
        asked,
        term,
        actor,
        phase,
        cleanup,
        note: step === "remove" && jobs.some(({ number }) => number === asked) ? note : undefined,
      } as const;
      // The first request itself changes the phase.
      phase = undefined;
      changed += (await propose(master, request, 256 + 8 * jobs.length)).changed;
    }
    return changed;
  };
  let kin = removed;
  // Until a job was cancelled, it may have submitted children that the last search did not see.
  for (let more = kin.some(({ state }) => state === null); more;) {
    const known = kin.length;
    await ask("cancel", kin);
    const again = await checkWithKin(context, await currentHead(context, asked));
    kin = again.removed;
    more = kin.length > known;
  }
  return { jobs: await ask("remove", kin), kin };
}

/** Returns the jobs that a deletion would remove, and changes nothing. @throws SkeinError if a cleanup must spare them */
export async function checkWithKin(context: ApiContext, job: JobHead, filtered?: FilteredCleanup) {
  const { master } = context;
  if (job.serves) throw toError(refuseVersion({ id: job.id, spec: job }));
  const lineage = await loadForDeletion(master.archive, job);
  if (!filtered) return { lineage, removed: verdict(lineage, { kind: "delete" }).removed };
  lineage.job.isNeeded =
    job.isInFlow === true && (await master.archive.neededChildren([job.number])).length > 0;
  const isGone = (number: number) => filtered.gone?.has(number) === true;
  const isSelected = (number: number) =>
    filtered.matched.has(number) ||
    isGone(number) ||
    master.loop.peek(({ deleting }) => deleting.has(number));
  const { refusal, removed } = verdict(lineage, { kind: "cleanup", isSelected });
  const above = ancestorsOf(lineage).map((one) => one.job.id);
  const cleanup: Cleanup = { above, cancels: filtered.cancels, gone: filtered.gone };
  // Unsettled work takes precedence, because it is reported as a failure, and the other reasons are not. If nothing else
  // refuses the job, only a dry run needs this check, because the core makes it too.
  if (refusal || filtered.gone) {
    const own = new Set(removed.map(({ number }) => number));
    const among = { has: (one: number) => own.has(one) || isGone(one) };
    await checkAll(master, removed, { among, cleanup });
  }
  if (refusal) throw new KeptWithRelative(refusal.message);
  return { lineage, removed, cleanup };
}

/** GET /v1/jobs/:job. The preview is part of a read, so that no mistake in a flag can delete anything. */
export async function handleJobWithPreview(
  context: ApiContext,
  call: Call<"job">,
): Promise<JobView> {
  const view = await handleJob(context, call);
  if (call.query.deletion !== "true") return view;
  return { ...view, deletion: await previewDeletion(context, view.number) };
}

async function previewDeletion(context: ApiContext, asked: number): Promise<DeletionPreview> {
  const { lineage, removed: kin } = await checkWithKin(context, await currentHead(context, asked));
  const runs = otherRunsIn(lineage, kin).map(({ run: { id, state }, relation }) => ({
    id,
    relation,
    state,
  }));
  const heldId = kin.find((one) => one.heldId)?.heldId;
  // A job that was enqueued without an id holds its own, or that of its first run.
  const callerId = kin.some(({ id }) => id === heldId) ? undefined : heldId;
  return { jobs: kin.length, runs, callerId };
}

/**
 * Checks all slices up front. Each request checks only its own slice, and so could refuse a large family that is already
 * half deleted.
 */
async function checkAll(
  master: Master,
  kin: readonly Member[],
  rest: Pick<DeleteJobsRequest, "among" | "cleanup">,
) {
  for (const jobs of slicesOf(kin)) {
    const refusal = await readState(master, (state) => checkDeletion(state, { jobs, ...rest }));
    if (refusal) throw toError(refusal);
  }
}

function* slicesOf(kin: readonly Member[]): Iterable<readonly Member[]> {
  for (let from = 0; from < kin.length; from += deletedAtOnce) {
    yield kin.slice(from, from + deletedAtOnce);
  }
}
