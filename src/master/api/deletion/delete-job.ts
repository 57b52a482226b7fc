// DELETE /v1/jobs/:job: cancels a job, and removes it with its children and retries (A9).
//
// The job itself goes in the last request. So if the leader dies in between, a repeat still finds the rest by it.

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
import type { JobRow } from "../../storage/archive/archive.ts";
import { kinOf, outranks, type Relative } from "../../storage/archive/job-kin.ts";
import type { Master } from "../../wiring/parts.ts";
import type { ApiContext, Call } from "../http/handler.ts";
import { handleJob } from "../jobs/get.ts";
import { wholeId } from "../jobs/list.ts";
import { isNotFound, lackingPart, seeJob } from "../jobs/lookup.ts";
import { findOwnJob } from "../jobs/owner.ts";
import { specOfRow, viewOfRow } from "../jobs/view.ts";
import { holdingIdOf } from "../jobs/retry-named.ts";

export interface FilteredCleanup extends Cleanup {
  /** All jobs that the filter has matched. */
  readonly matched: ReadonlySet<number>;
}

/** A job that a cleanup keeps for as long as a related job. Nothing is wrong, and waiting changes nothing. */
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
function deleteJob(context: ApiContext, asked: number, actor: Bearer): Promise<DeletedView> {
  // A retry that came between the search and the removal would keep the job's input.
  return holdingIdOf(context, asked, () => deleteWithKin(context, asked, actor));
}

/** Like `deleteJob`, for a caller that holds the job's id. A condition that does not hold is a `conflict`. */
export async function deleteWithKin(
  context: ApiContext,
  asked: number,
  actor: Bearer,
  {
    phase,
    cleanup,
  }: Pick<DeleteJobsRequest, "phase"> & { readonly cleanup?: FilteredCleanup } = {},
): Promise<DeletedView> {
  const { master } = context;
  const ask = async (step: "cancel" | "remove", kin: readonly Relative[]) => {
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
        actor,
        phase,
        cleanup,
      } as const;
      // The first request itself changes the phase.
      phase = undefined;
      changed += (await propose(master, request, 256 + 8 * jobs.length)).changed;
    }
    return changed;
  };
  const noteId = (row: JobRow) => context.receipts.noteFormerJob(viewOfRow(row));
  let kin = await findKin(context, asked, noteId);
  if (cleanup) await checkCleanup(master, asked, kin, cleanup);
  // Until a job was cancelled, it may have submitted children that the last search did not see.
  for (let more = kin.some(({ state }) => state === null); more;) {
    const known = kin.length;
    await ask("cancel", kin);
    kin = await findKin(context, asked, noteId);
    more = kin.length > known;
  }
  const jobs = await ask("remove", kin);
  const pending = await readState(
    master,
    ({ deleting }) => kin.filter(({ number }) => deleting.has(number)).length,
  );
  return { id: kin[0]?.id ?? "", jobs, pending };
}

/** For a dry run: makes the checks of `deleteWithKin`, and returns the jobs that it would delete. */
export async function checkWithKin(
  context: ApiContext,
  asked: number,
  cleanup: FilteredCleanup,
): Promise<ReadonlySet<number>> {
  return checkCleanup(context.master, asked, await findKin(context, asked), cleanup);
}

/** Unsettled work is checked first, because it is reported as a failure, and the other reasons are not. */
async function checkCleanup(
  master: Master,
  asked: number,
  kin: readonly Relative[],
  cleanup: FilteredCleanup,
): Promise<ReadonlySet<number>> {
  const own = new Set(kin.map(({ number }) => number));
  const among = { has: (job: number) => own.has(job) || cleanup.gone?.has(job) === true };
  await checkAll(master, kin, { among, cleanup });
  await checkNotNeeded(master, asked);
  checkOtherRuns(master, kin, cleanup);
  return own;
}

/** GET /v1/jobs/:job. The preview is part of a read, because an older master would ignore a dry-run flag on a DELETE. */
export async function handleJobWithPreview(
  context: ApiContext,
  call: Call<"job">,
): Promise<JobView> {
  const view = await handleJob(context, call);
  if (call.query.deletion !== "true") return view;
  return { ...view, deletion: await previewDeletion(context, view.number) };
}

async function previewDeletion(context: ApiContext, asked: number): Promise<DeletionPreview> {
  const kin = await findKin(context, asked);
  const runs = kin.flatMap(({ id, relation, state }) =>
    relation === "original" || relation === "retry" ? [{ id, relation, state }] : [],
  );
  const heldId = kin.find((one) => one.heldId)?.heldId;
  // A job that was enqueued without an id holds its own, or that of its first run.
  const callerId = kin.some(({ id }) => id === heldId) ? undefined : heldId;
  return { jobs: kin.length, runs, callerId };
}

/** A cleanup removes a retry, or an original that outranks the job, only if the filter matches that run too. */
function checkOtherRuns(
  { loop }: Master,
  [job, ...others]: readonly Relative[],
  { matched, gone }: FilteredCleanup,
): void {
  for (const other of others) {
    const { number, id, relation, state } = other;
    const mustMatch =
      relation === "retry" || (relation === "original" && job && outranks(other, job));
    if (!mustMatch || matched.has(number) || gone?.has(number)) continue;
    if (loop.peek(({ deleting }) => deleting.has(number))) continue;
    const run = `the ${relation} ${id} (${state ?? "unfinished"})`;
    const message = `The job was not deleted, because that would also delete ${run}, which the filter does not match. To delete both, delete the job by its id.`;
    throw new KeptWithRelative(message);
  }
}

/** Without such a child, its parent could be retried only from the start, with new keys (Q14). */
async function checkNotNeeded({ archive }: Master, job: number): Promise<void> {
  if ((await archive.neededChildren([job])).length === 0) return;
  const message =
    "The job was not deleted, because its parent or a retry of the parent may need it. Delete the parent instead.";
  throw new KeptWithRelative(message);
}

async function findKin(
  context: ApiContext,
  number: number,
  onRow?: (row: JobRow) => void,
): Promise<Relative[]> {
  const { archive } = context.master;
  const [row] = await archive.job(number);
  if (row) {
    const spec = specOfRow(row);
    if (spec.serves) throw toError(refuseVersion({ id: row.id, spec }));
    onRow?.(row);
    return kinOf(archive, row);
  }
  // An archive that has skipped batches may lack a job of the state.
  const see = ({ id }: { readonly id: string }): Relative[] => [
    { number, id, state: null, relation: "self" },
  ];
  return seeJob(context, number, see, see);
}

/** Each request checks its own slice. That alone could refuse a large family when half of it is gone. */
async function checkAll(
  master: Master,
  kin: readonly Relative[],
  rest: Pick<DeleteJobsRequest, "among" | "cleanup">,
) {
  for (const jobs of slicesOf(kin)) {
    const refusal = await readState(master, (state) => checkDeletion(state, { jobs, ...rest }));
    if (refusal) throw toError(refusal);
  }
}

function* slicesOf(kin: readonly Relative[]): Iterable<readonly Relative[]> {
  for (let from = 0; from < kin.length; from += deletedAtOnce) {
    yield kin.slice(from, from + deletedAtOnce);
  }
}
