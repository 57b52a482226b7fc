// POST /v1/jobs:delete: deletes all jobs that match a filter, as ../jobs/bulk.ts describes.
//
// Such a deletion is a cleanup. It spares the ended jobs that are not settled, and abandons no undo that is owed (F11).
// It also spares a job whose retry the filter does not match (A9). Every later cleanup meets that job again,
// so it is reported in the note and not as a failure.

import { checkDeletion } from "../../../core/deletion/delete.ts";
import { endStates, jobPhases, jobStates } from "../../../protocol/model.ts";
import type { BulkView } from "../../../protocol/routes/bulk-view.ts";
import { plural } from "../../../text/format.ts";
import { readState, toError } from "../../deciding/loop/propose.ts";
import type { ApiContext, Call } from "../http/handler.ts";
import { changeAll, fittingJobs, joined, planned, tried } from "../jobs/bulk.ts";
import type { Match } from "../jobs/matching-jobs.ts";
import { currentHead, isNotFound, lackingPart, type CurrentHead } from "../jobs/lookup.ts";
import { holdingIdOf } from "../jobs/retry-named.ts";
import { BulkTry } from "../resends/bulk-try.ts";
import { checkWithKin, deleteWithKin, KeptWithRelative } from "./delete-job.ts";

export async function handleDeleteJobs(
  context: ApiContext,
  call: Call<"deleteJobs">,
): Promise<BulkView> {
  const { master } = context;
  const { bearer, body } = call;
  const thisTry = new BulkTry(context, call);
  const tooEarly = await readState(master, (state) =>
    checkDeletion(state, { jobs: [], among: new Set() }),
  );
  if (tooEarly) throw toError(tooEarly);
  const everyState = [{ states: jobStates, terms: [] }];
  const selected = await fittingJobs(context, bearer, body, { eligible: everyState }, thisTry);
  const { upTo, next } = selected;
  const fitting = selected.fitting.filter(({ retriedBy }) => !(body.onlyUnchanged && retriedBy));
  const note = joined(selected.note, lackingPart(master.archive));
  const matched = new Set(fitting.map(({ number }) => number));
  if (body.dryRun)
    return { ...planned(await predicted(context, fitting, matched)), note, upTo, next };
  const spared = new Set<string>();
  const skipped = new Map<string, string>();
  const deleteOne = async (job: Match) => {
    skipped.delete(job.id);
    await holdingIdOf(context, job, async () => {
      // A job may start after this check. The core then refuses, and the next round spares it.
      const phase = body.onlyUnchanged ? jobPhases.find((one) => one === job.stage) : undefined;
      const filtered = { cancels: !hadEnded(job), matched };
      const spares = body.onlyUnchanged ? (now: CurrentHead) => hasChanged(job, now) : undefined;
      const { kin } = await deleteWithKin(context, job.number, bearer, { phase, filtered, spares });
      if (kin.length === 0) spared.add(job.id);
    }).catch((error: unknown) => {
      // A client that deletes in parts ignores their notes.
      if (error instanceof KeptWithRelative && hadEnded(job) && body.limit === undefined)
        skipped.set(job.id, error.message);
      // The job was already deleted together with its parent, or with the job that it retries.
      if (!isNotFound(error)) throw error;
    });
    return {};
  };
  const view = await thisTry.changeOnce(fitting, next, async (jobs) => {
    const items = await inRounds(jobs, deleteOne);
    return [...items.values()].filter(({ id }) => !spared.has(id) && !skipped.has(id));
  });
  return { ...view, note: joined(note, skippedText(skipped)) };
}

function skippedText(reasons: ReadonlyMap<string, string>): string | undefined {
  const [first] = reasons;
  if (!first) return undefined;
  const [id, reason] = first;
  const others = `A dry run lists ${plural(reasons.size - 1, "more skipped job")}.`;
  return joined(`Skipped job ${id}.`, reason, reasons.size > 1 ? others : undefined);
}

function hadEnded({ stage }: Match): boolean {
  return endStates.some((state) => state === stage);
}

async function predicted(
  context: ApiContext,
  fitting: readonly Match[],
  matched: ReadonlySet<number>,
): Promise<BulkView["items"]> {
  const gone = new Set<number>();
  const items = await inRounds(fitting, async (job) => {
    if (gone.has(job.number)) return {};
    const filtered = { cancels: !hadEnded(job), matched, gone };
    const { removed } = await checkWithKin(
      context,
      await currentHead(context, job.number),
      filtered,
    );
    for (const { number } of removed) gone.add(number);
    return {};
  });
  return [...items.values()];
}

async function inRounds(fitting: readonly Match[], deleteOne: (job: Match) => Promise<object>) {
  const items = new Map((await changeAll(fitting, deleteOne)).map((one) => [one.id, one]));
  // A job that blocked a deletion may be gone by now. Deleting one at a time, newest first, removes an entire chain in
  // one round.
  for (let before = Infinity; ;) {
    const refused = fitting.filter(({ id }) => items.get(id)?.code === "conflict");
    if (refused.length === 0 || refused.length === before) break;
    before = refused.length;
    for (const job of refused) items.set(job.id, await tried(job, deleteOne));
  }
  return items;
}

function hasChanged({ stage }: Match, { phase, state, retriedBy }: CurrentHead): boolean {
  return retriedBy !== undefined || (phase ?? state) !== stage;
}
