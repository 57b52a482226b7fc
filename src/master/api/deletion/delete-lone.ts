// Nearly every job of a cleanup has left the state, and has no relatives. Its lineage is only the job itself, so the
// cleanup learns that from one read, and needs one decision. Any other job gets the full search.
//
// A new check in the lineage's verdict that can refuse such a job needs a condition in `isLone`. ../jobs/bulk.test.ts
// compares the two ways. The core's checks apply to both.

import { isEndState } from "../../../protocol/model.ts";
import type { Bearer } from "../../access/bearer.ts";
import { propose, readState } from "../../deciding/loop/propose.ts";
import type { ApiContext } from "../http/handler.ts";
import type { Match } from "../jobs/list.ts";
import { noteOfLone } from "../resends/deleted-jobs.ts";

const cleanup = { above: [] };

/** Call this with the lock of the job's id. Returns false, and changes nothing, if the job needs the full search. */
export async function deleteIfLone(
  context: ApiContext,
  job: Match,
  actor: Bearer,
): Promise<boolean> {
  const { master } = context;
  const { id, number, task, callerId, callKey, createdWall, stage: state = "" } = job;
  if (job.mayHaveParent !== false || createdWall === undefined || !isEndState(state)) return false;
  const term = await readState(master, (now) => (now.jobs.has(number) ? undefined : now.term));
  if (term === undefined || !(await master.archive.isLone(number))) return false;
  const request = {
    kind: "deleteJobs",
    step: "remove",
    jobs: [{ number, id }],
    among: { has: (other: number) => other === number },
    asked: number,
    term,
    actor,
    cleanup,
    note: noteOfLone(context, { id, task, callerId, callKey, createdWall, state }),
  } as const;
  await propose(master, request, 512);
  return true;
}
