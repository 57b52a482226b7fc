// POST /v1/jobs:delete: deletes all jobs that match a filter, one by one, as ../jobs/bulk.ts describes.

import { checkDeletion } from "../../../core/deletion/delete.ts";
import { jobStates } from "../../../protocol/model.ts";
import type { BulkView } from "../../../protocol/views.ts";
import { readState, toError } from "../../deciding/loop/propose.ts";
import type { ApiContext, Call } from "../http/handler.ts";
import { changeAll, changed, fittingJobs, joined, planned } from "../jobs/bulk.ts";
import type { Match } from "../jobs/list.ts";
import { isNotFound, lackingPart } from "../jobs/lookup.ts";
import { deleteJob } from "./delete-job.ts";

const atOnce = 256;

export async function handleDeleteJobs(
  context: ApiContext,
  { bearer, body }: Call<"deleteJobs">,
): Promise<BulkView> {
  const { master } = context;
  const tooEarly = await readState(master, (state) =>
    checkDeletion(state, { jobs: [], among: new Set() }),
  );
  if (tooEarly) throw toError(tooEarly);
  const everyState = [{ states: jobStates, terms: [] }];
  const { fitting, note: leftAlone } = await fittingJobs(context, bearer, body, everyState);
  const note = joined(leftAlone, lackingPart(master.archive));
  if (body.dryRun) return { ...planned(fitting), note, upTo: fitting[0]?.number ?? 0 };
  const deleteOne = async ({ number }: Match) => {
    await deleteJob(context, number, bearer).catch((error: unknown) => {
      // It has gone with its parent, or with the job that it retries.
      if (!isNotFound(error)) throw error;
    });
    return {};
  };
  const items = new Map((await changeAll(fitting, atOnce, deleteOne)).map((one) => [one.id, one]));
  // What needed a job may be gone by now. One at a time and newest first, a whole chain goes in one round.
  for (let before = Infinity; ;) {
    const refused = fitting.filter(({ id }) => items.get(id)?.code === "conflict");
    if (refused.length === 0 || refused.length === before) break;
    before = refused.length;
    for (const one of await changeAll(refused, 1, deleteOne)) items.set(one.id, one);
  }
  return { ...changed([...items.values()]), note };
}
