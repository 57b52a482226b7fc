// Decides whose results a worker's token may read: only those that the tasks now assigned to it need (D7).

import { tasksOn } from "../../../core/on-worker.ts";
import { inputsOf } from "../../../core/parts.ts";
import type { Job, State, Worker } from "../../../core/state.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { isReferenceLine } from "../../../protocol/lines.ts";
import { readState } from "../../deciding/loop/propose.ts";
import type { Bearer } from "../../access/bearer.ts";
import type { ApiContext } from "../http/handler.ts";
import { idsFor } from "../../../core/tokens/token-table.ts";

/** The refusal is the same whether or not the job exists. @throws SkeinError `forbidden` */
export async function requireNeeded(
  { master }: ApiContext,
  bearer: Bearer,
  id: string,
): Promise<void> {
  if (await readState(master, (state) => isNeeded(state, workersOf(state, bearer), id))) return;
  const message = `${bearer.name} is a worker, and none of its tasks needs the results of job ${id}.`;
  throw new SkeinError("forbidden", message);
}

export function workersOf(state: State, { name, hash, shared }: Bearer): Worker[] {
  const ids = shared ? [...state.workerNumbers.keys()].filter(idsFor(state, hash)) : [name];
  return ids.flatMap((id) => state.workers.get(state.workerNumbers.get(id) ?? 0) ?? []);
}

function isNeeded(state: State, workers: readonly Worker[], id: string): boolean {
  const waitsForIt = (job: number) => state.jobs.get(job)?.spec.after.some((one) => one.job === id);
  if (workers.some(({ active }) => [...active.keys()].some(waitsForIt))) return true;
  if (workers.some(({ ahead }) => ahead.some(({ job }) => waitsForIt(job)))) return true;
  // An input may also refer to a job that is no dependency: a retry drops those of mode `each`.
  const ranges = workers.flatMap((worker) => tasksOn(state, worker));
  return ranges.some(({ job: number, first, count }) => {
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
