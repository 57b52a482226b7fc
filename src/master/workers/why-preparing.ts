// Explains that an attempt is waiting for its worker to build a layer. This information exists only in the leader's
// memory.

import { stateOf, workerOf } from "../../core/columns.ts";
import type { Reason } from "../../core/explain/explain.ts";
import type { Job, State } from "../../core/state.ts";
import { taskState } from "../../protocol/model.ts";
import { lasting, shortId } from "../../text/format.ts";
import type { Conditions } from "./conditions.ts";

export function preparingReasons(
  conditions: Conditions,
  state: State,
  job: Job,
  task: number,
): Reason[] {
  if (stateOf(job.tasks, task) !== taskState.assigned) return [];
  const worker = state.workers.get(workerOf(job.tasks, task));
  const build = worker?.state === "active" && conditions.preparing(job, worker);
  if (!build) return [];
  const { id } = worker.info;
  const layer = `${build.name}, layer ${build.number} of ${job.spec.environment?.layers.length}`;
  const text = `Worker ${id} has been preparing its environment for ${lasting(build.ms)} (${layer}).`;
  const where = `The output is in \`skein logs ${shortId(job.id)}/${task}\`.`;
  return [{ rule: "preparing", text: `${text} ${where}`, workers: [id] }];
}
