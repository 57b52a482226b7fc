// Detects a worker that comes from a different fork of this journal. Normally a worker reports the newest batch that it
// has seen (see elections.ts). A worker that started from an older version's spool reports no batch. It is recognized
// by a job, attempt, or recorded report that does not exist here.

import { decodeOutcomes } from "../../protocol/outcome-block.ts";
import { taskState } from "../../protocol/model.ts";
import type { WorkerInfo } from "../../protocol/model/workers.ts";
import { attemptOf, stateOf, workerOf } from "../columns.ts";
import type { ReportedBlock } from "../jobs/report.ts";
import type { HeldRange } from "./reconcile.ts";
import type { State } from "../state.ts";

/** The relevant fields of a registration. */
interface Registration {
  readonly info: Pick<WorkerInfo, "id" | "incarnation">;
  readonly held: readonly HeldRange[];
  readonly recorded: number;
  readonly reports: readonly {
    readonly blocks: readonly ReportedBlock[];
    readonly returned: readonly HeldRange[];
  }[];
}

/** Call this before deciding the registration, because later assignments may reuse the same numbers. */
export function isUnknownToJournal(
  state: State,
  { info, held, recorded, reports }: Registration,
): boolean {
  const worker = state.workers.get(state.workerNumbers.get(info.id) ?? 0);
  if (worker?.info.incarnation === info.incarnation && recorded > worker.reports) return true;
  const number = worker?.number ?? 0;
  const ranges = [...held, ...reports.flatMap(({ returned }) => returned)];
  const blocks = reports.flatMap((report) => report.blocks);
  return (
    ranges.some(({ job, first, count, attempt }) => {
      for (let task = first; task < first + count; task++) {
        if (isNews(state, number, job, task, attempt)) return true;
      }
      return false;
    }) || blocks.some((block) => hasNews(state, number, block))
  );
}

function hasNews(state: State, worker: number, { job, bytes }: ReportedBlock): boolean {
  const { count, tasks, attempts } = decodeOutcomes(bytes);
  for (let i = 0; i < count; i++) {
    if (isNews(state, worker, job, tasks[i] ?? 0, attempts[i] ?? 0)) return true;
  }
  return false;
}

/** Whether the attempt was never created here, or its number belongs to another worker's attempt. */
function isNews(state: State, worker: number, number: number, task: number, attempt: number) {
  const job = state.jobs.get(number);
  if (!job) return number >= state.nextJob;
  const latest = attemptOf(job.tasks, task);
  if (attempt !== latest) return attempt > latest;
  return stateOf(job.tasks, task) === taskState.assigned && workerOf(job.tasks, task) !== worker;
}
