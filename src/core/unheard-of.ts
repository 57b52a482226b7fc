// Whether a worker says what this journal cannot have told it. A worker that names the newest batch it has seen is
// judged by that (elections.ts). One of an older version, or one that found a spool of such a version, does not name any:
// it gives itself away by a job, an attempt or a recorded report that has not come to be here yet.

import { decodeOutcomes } from "../protocol/outcome-block.ts";
import { taskState } from "../protocol/model.ts";
import type { WorkerInfo } from "../protocol/model.ts";
import { attemptOf, stateOf, workerOf } from "./columns.ts";
import type { ReportedBlock } from "./commands/report.ts";
import type { HeldRange } from "./reconcile.ts";
import type { State } from "./state.ts";

/** A registration. */
interface Said {
  readonly info: Pick<WorkerInfo, "id" | "incarnation">;
  readonly held: readonly HeldRange[];
  readonly recorded: number;
  readonly reports: readonly {
    readonly blocks: readonly ReportedBlock[];
    readonly returned: readonly HeldRange[];
  }[];
}

/** To be asked before the registration is decided: what is assigned after it may have the same numbers. */
export function isUnheardOf(state: State, { info, held, recorded, reports }: Said): boolean {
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

/** An attempt that was never made, or that another worker has: its number was given out once more. */
function isNews(state: State, worker: number, number: number, task: number, attempt: number) {
  const job = state.jobs.get(number);
  if (!job) return number >= state.nextJob;
  const latest = attemptOf(job.tasks, task);
  if (attempt !== latest) return attempt > latest;
  return stateOf(job.tasks, task) === taskState.assigned && workerOf(job.tasks, task) !== worker;
}
