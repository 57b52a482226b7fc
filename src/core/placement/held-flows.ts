// Lists the jobs of a class that may start while suspended jobs take too much memory (see memory-limits.ts).

import type { JobNumber } from "../../protocol/ids.ts";
import { jobNumbered } from "../invariants.ts";
import { hasJob, numbersIn } from "../wait-queue.ts";
import { isFirstStart, isHeldFlow } from "../memory-limits.ts";
import { isReady } from "../packing/scanned.ts";
import type { TaskClass } from "../state.ts";
import type { Turn } from "../turn.ts";

/** With tenants, a job that has woken is queued behind the backlog. It must still run, because that frees the memory. */
export function* withoutHeldFlows(turn: Turn, { open }: TaskClass): Generator<JobNumber> {
  const { state } = turn;
  for (const number of numbersIn(open)) {
    if (!isHeldFlow(turn, jobNumbered(state, number))) yield number;
    else {
      for (const job of state.underway) {
        if (isReady(job) && !isFirstStart(job) && hasJob(open, job.number, job.ticket))
          yield job.number;
      }
      return;
    }
  }
}
