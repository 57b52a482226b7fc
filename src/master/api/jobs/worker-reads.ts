// Decides whose results a worker's token may read: only those that the tasks now assigned to it need (D7).

import { tasksOn } from "../../../core/on-worker.ts";
import { inputsOf } from "../../../core/parts.ts";
import type { Job, State } from "../../../core/state.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { isReferenceLine } from "../../../protocol/lines.ts";
import { readState } from "../../deciding/loop/propose.ts";
import type { ApiContext } from "../http/handler.ts";

/** The refusal is the same whether or not the job exists. @throws SkeinError `forbidden` */
export async function requireNeeded(
  { master }: ApiContext,
  name: string,
  id: string,
): Promise<void> {
  if (await readState(master, (state) => isNeeded(state, name, id))) return;
  const message = `${name} is a worker, and none of its tasks needs the results of job ${id}.`;
  throw new SkeinError("forbidden", message);
}

function isNeeded(state: State, name: string, id: string): boolean {
  const worker = state.workers.get(state.workerNumbers.get(name) ?? 0);
  if (!worker) return false;
  const waitsForIt = (job: number) => state.jobs.get(job)?.spec.after.some((one) => one.job === id);
  if ([...worker.active.keys()].some(waitsForIt)) return true;
  if (worker.ahead.some(({ job }) => waitsForIt(job))) return true;
  // An input may also refer to a job that is no dependency: a retry drops those of mode `each`.
  return tasksOn(state, worker).some(({ job: number, first, count }) => {
    const job = state.jobs.get(number);
    if (!job) return false;
    for (let task = first; task < first + count; task++) if (refersTo(job, task, id)) return true;
    return false;
  });
}

function refersTo(job: Job, task: number, id: string): boolean {
  const line = inputsOf(job, task);
  if (!line || !isReferenceLine(line)) return false;
  try {
    // The cast is unchecked, and any other shape ends in the catch.
    const { refs = [] } = JSON.parse(Buffer.from(line).toString("utf8", 1)) as {
      refs?: { job: string }[];
    };
    return refs.some((ref) => ref.job === id);
  } catch {
    // The worker cannot resolve a malformed reference either.
    return false;
  }
}
